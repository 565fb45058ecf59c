package export

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// The refusals of on_existing: fail. Each offer is a line of advice, or "" if it does not fit the job.

// refuse returns the failure of a run that would add to the destinations in found, which all have rows.
func (req plain) refuse(found []history.Contents, known []*runstate.State) error {
	problem := found[0].Sink.To + " already has rows"
	if exports := found[0].Exports; len(exports) > 0 {
		problem = found[0].Sink.To + " already has " + nameExport(exports[len(exports)-1])
	}
	if others := int64(len(found) - 1); others > 0 {
		problem += ", and " + outcome.Count(others, "more destination has", "more destinations have") + " rows"
	}

	offers := req.offerOverwrite(found, known) + req.offerNewFiles(known) + req.offerCursor(found) + req.offerKey(found) + offerAppend(req.Request)
	return occupied(problem, offers)
}

// refuseOverwrite returns the failure of an overwrite that some exports in found are blocking.
func (req plain) refuseOverwrite(found []history.Contents, known []*runstate.State) error {
	var problem string
	for _, c := range slices.Backward(found) {
		for _, m := range req.planRedo(c).blocking {
			why := "is of another source or job"
			if !m.IsPlain() {
				why = "has a key or a position"
			}
			problem = fmt.Sprintf("%s has %s, which --overwrite does not delete because it %s", c.Sink.To, nameExport(m), why)
		}
	}
	return occupied(problem, req.offerOverwrite(found, known)+offerAppend(req.Request))
}

// refuseUnfinished returns the failure of a run that comes after a commit which it cannot finish.
func (req plain) refuseUnfinished(b *runstate.Begun) error {
	problem := fmt.Sprintf("%s is receiving the rows of run %s, which has another state", b.Sinks[0].To, b.Export())
	offers := "\n  to keep those rows: let that run end or, if it has stopped, resume it where it began"
	return occupied(problem, offers+req.offerOverwrite(nil, nil)+offerAppend(req.Request))
}

// occupied returns a refusal with its offers.
func occupied(problem, offers string) error {
	return outcome.Failf(outcome.Usage, nil, "%s. Nothing was written, because rows could be duplicated. Choose what to do:%s", problem, offers).
		Because(cause.ExistingRows)
}

// nameExport names the export of a manifest in a sentence.
func nameExport(m *publish.Manifest) string {
	switch {
	case m.Key != "":
		return fmt.Sprintf("the export of key %q (run %s)", m.Key, m.ExportID())
	case m.Position != "":
		return fmt.Sprintf("the rows of an incremental job (run %s)", m.ExportID())
	}
	return fmt.Sprintf("an earlier export (run %s)", m.ExportID())
}

// canOverwrite reports whether --overwrite can replace the contents of every destination.
func (req plain) canOverwrite() bool {
	return !anyTableSink(req.Plan, func(s plan.Sink) bool {
		backend, err := req.Catalog.Backend(s.To)
		onlyAppends := s.Appends() && !slices.Contains(backend.Modes(), "replace")
		keepsFile := s.File && backend.Keeps != ""
		return err != nil || onlyAppends || keepsFile
	})
}

// offerOverwrite offers to replace what the destinations have, and claims the exports that are in the way.
func (req plain) offerOverwrite(found []history.Contents, known []*runstate.State) string {
	p := req.Plan
	if !req.canOverwrite() {
		return ""
	}

	var blocking []*publish.Manifest
	for _, c := range found {
		if m := trackedExport(c); m != nil {
			return req.offerTracked(m)
		}
		if c.Sink.Records == nil {
			blocking = append(blocking, req.planRedo(c).blocking...)
		}
	}
	if slices.ContainsFunc(blocking, func(m *publish.Manifest) bool { return !m.IsPlain() }) {
		return ""
	}

	appended := req.appendedExports(found, known)
	claims := shell.Each("--owns %s", append(exportIDs(blocking), appended...))

	var deleted []string
	if p.AppendsRows() || p.Overwrite && anyTableSink(p, plan.Sink.ReplacesAll) {
		deleted = append(deleted, "all rows of "+req.nameTables())
	}
	if len(blocking) > 0 {
		deleted = append(deleted, "the earlier files, although they are of another source or job")
	} else if anyTableSink(p, func(s plan.Sink) bool { return s.Records == nil }) {
		deleted = append(deleted, "this source's earlier files")
	}
	if len(appended) > 0 {
		deleted[len(deleted)-1] += fmt.Sprintf(" (%d exports)", len(appended))
	}
	return fmt.Sprintf("\n  to replace, which deletes %s: `%s`", strings.Join(deleted, " and "), req.OverwriteCommand(p, nil, claims))
}

// offerTracked takes the place of offerOverwrite for a table whose latest export has a key or a position.
func (req plain) offerTracked(m *publish.Manifest) string {
	offer := "\n  to continue that job: repeat its command, with its --key or --keys"
	effect := "deletes the rows of every key"
	if m.Key == "" {
		offer = "\n  to continue that job: repeat its command, with its --cursor or --incremental"
		effect = "deletes all rows, and after which that job must not run again"
	}

	if len(req.Plan.RowSinks()) > 1 || req.Plan.CommitCheckpoints {
		return offer
	}
	return fmt.Sprintf("%s\n  to replace the table, which %s: `%s`", offer, effect, req.RunCommand([]string{"sinks.0.mode"}, "--mode replace"))
}

// nameTables names the tables whose rows an overwrite would delete.
func (req plain) nameTables() string {
	if req.Plan.ManyTables() || len(req.Plan.RowSinks()) > 1 {
		return "the job's tables"
	}
	return "the table"
}

// canBeIncremental reports whether the job's destinations can take an incremental export.
func (req plain) canBeIncremental() bool {
	p := req.Plan
	p.Incremental = &plan.Incremental{}
	p.CommitCheckpoints = false
	if !p.Source.Traits().Files {
		p.Source.Cursor = &plan.Cursor{}
	}
	return p.CheckModes("", 0) == nil
}

// offerNewFiles offers an incremental job if files were only added since the last export. Its first run
// counts that export's files as exported.
func (req plain) offerNewFiles(known []*runstate.State) string {
	if len(known) == 0 || !req.Plan.Source.Traits().Files || !req.canBeIncremental() {
		return ""
	}

	last := known[len(known)-1]
	unchanged, others := req.CompareFiles(last.Begun, byVersion)
	samePath, _ := req.CompareFiles(last.Begun, request.ByPath)
	onlyAdded := len(others) > 0 && len(unchanged) == len(samePath)
	continues := last.Begun.Position != nil && req.Compare(last.Begun).SameSource || last.Final() && req.sameSettings(last.Begun)
	if !onlyAdded || !continues {
		return ""
	}
	return fmt.Sprintf("\n  to export only new files, from now on: `%s`", req.RunCommand(nil, "--incremental files"))
}

// byVersion identifies a file as an incremental job does if it has no digest of it.
func byVersion(f source.File) string {
	return fmt.Sprint(f.Content, f.ModTime.UnixNano(), f.Version)
}

// hasOverlap reports whether any of the destinations has an export of the request's source.
func (req plain) hasOverlap(found []history.Contents) bool {
	return slices.ContainsFunc(found, func(c history.Contents) bool {
		return slices.ContainsFunc(c.Exports, func(m *publish.Manifest) bool { return overlaps(req.Request, describeExport(c, m)) })
	})
}

// readsDatabase reports whether the source is one table or query of a database.
func (req plain) readsDatabase() bool {
	src := req.Plan.Source
	return (src.Table != "" || src.Query != "") && !req.Plan.InDuckDB() && !req.Plan.ManyTables()
}

// offerCursor offers an incremental job for a table that was exported whole. A cursor cannot tell which
// rows that export had, so its first run must replace them or be told where they end.
func (req plain) offerCursor(found []history.Contents) string {
	if !req.readsDatabase() || !req.canBeIncremental() || !req.hasOverlap(found) {
		return ""
	}

	const purpose = "\n  to export only new rows, from now on: "
	exports := found[0].Exports
	if len(exports) > 0 && exports[len(exports)-1].Position != "" {
		return purpose + "add the --cursor that the job had before"
	}
	if _, toTables := req.Plan.Records(); toTables {
		return purpose + "add --cursor COLUMN, and once --start-from with the highest value that is already exported"
	}
	return purpose + "add --cursor COLUMN, and once --overwrite"
}

// offerKey offers to add a file that the destinations have not received yet, under a key that makes
// repeating the command safe.
func (req plain) offerKey(found []history.Contents) string {
	files := req.Files()
	isAtomic := slices.ContainsFunc(req.Plan.Sinks, func(s plan.Sink) bool { return s.File || s.Layout == plan.LayoutDir })
	if len(files) != 1 || isAtomic || req.hasOverlap(found) {
		return ""
	}

	command := req.RunCommand(nil, "--key %s", path.Base(files[0].Path))
	return fmt.Sprintf("\n  to add this file once, if its rows are new: `%s`", command)
}

// offerAppend offers to add the rows regardless. --mode applies only to the first destination.
func offerAppend(req *request.Request) string {
	if slices.ContainsFunc(req.Plan.Sinks, func(s plan.Sink) bool { return s.Layout == plan.LayoutDir }) {
		return "\n  to keep both: choose another directory"
	}

	flags := shell.Format("--mode append")
	without := []string{"on_existing", "sinks.0.mode"}
	if len(req.Plan.RowSinks()) > 1 {
		flags = shell.Format("--set on_existing=add")
		without = without[:1]
	}
	if req.Key != "" {
		flags = shell.Format("--key %s %s", req.Key, flags)
	}
	return fmt.Sprintf("\n  to add the rows anyway, which duplicates any that are already there: `%s`", req.RunCommand(without, "%s", flags))
}
