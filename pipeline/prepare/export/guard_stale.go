package export

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// With on_existing: fail, an export also stands in the way of what does not compete for its slot: a new
// key, and a run that was interrupted before the export was made.

// checkKeyAfterKeyless fails if a new key would repeat the rows of an export without a key, which the
// key's own commit records cannot show.
func (exporter *Exporter) checkKeyAfterKeyless(ctx context.Context, req *request.Request) error {
	p := req.Plan
	if !p.FailExisting || req.Key == "" || req.Again > 0 || !anyTableSink(p, addsRows) {
		return nil
	}

	b, to, err := exporter.findKeyless(ctx, req, func(b *runstate.Begun) bool { return overlaps(req, describeRun(b)) })
	if b == nil || err != nil {
		return err
	}

	var offers string
	if !p.AppendsRows() {
		if p.Overwrite && slices.Contains(p.Owns, string(b.Export())) {
			return nil
		}
		command := req.OverwriteKeyCommand(p, req.Key, shell.Format("--owns %s", b.Export()))
		offers = fmt.Sprintf("\n  to replace, which deletes that export's files: `%s`", command)
	}
	problem := fmt.Sprintf("%s already has an export of this source without a key (run %s)", to, b.Export())
	return occupied(problem, offers+offerAppend(req))
}

// findKeyless returns the last guarded export at the request's destinations, and a destination that still
// has its rows. It returns nil if there is none, or the export does not match.
func (exporter *Exporter) findKeyless(ctx context.Context, req *request.Request, match func(*runstate.Begun) bool) (_ *runstate.Begun, to string, _ error) {
	ledger, err := exporter.OpenLedger(ctx, req.Expanded().RowSinks(), true)
	defer ledger.Release()
	if err != nil {
		return nil, "", err
	}

	mark, err := ledger.LastGuarded(ctx, req.Plan)
	if mark == nil || err != nil || !match(mark.State().Begun) {
		return nil, "", err
	}

	s := mark.State()
	presence, err := ledger.Presence(ctx, s)
	if err != nil {
		return nil, "", outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	if presence.Interrupted && len(presence.Losses) == 0 { // its rows are about to appear
		return s.Begun, ledger.Plans[0].To, nil
	}

	to, err = exporter.findContents(ctx, req, s, "", func(c history.Contents) bool {
		return slices.ContainsFunc(c.Exports, func(m *publish.Manifest) bool { return exportID(m) == s.Begun.Export() })
	})
	if to == "" {
		return nil, "", err
	}
	return s.Begun, to, nil
}

// findContents returns the first destination of a run whose contents match, or "". It skips those to
// which the request does not add rows. after is as in history.ContentsQuery.
func (exporter *Exporter) findContents(ctx context.Context, req *request.Request, s *runstate.State, after runstate.Token, match func(history.Contents) bool) (string, error) {
	b := s.Begun
	destinations := req.Plan.Of(b.Export()).RowSinks()
	if req.Plan.ManyTables() {
		destinations = nil
		for _, id := range b.Sinks[len(b.OwnSinks()):] {
			member, err := sinks.SinkOf(b, id)
			if err != nil {
				return "", err
			}
			destinations = append(destinations, member)
		}
	}

	query := history.ContentsQuery{After: after}
	if s.Decision == runstate.Commit {
		query.Known = []*runstate.State{s}
	}
	for _, sink := range destinations {
		// The overwrite that has filled a member does not tell how the request writes to it.
		isAppended := sink.ReplacesAll() && req.Plan.AppendsRows() && req.Plan.ManyTables()
		if !addsRows(sink) && !isAppended {
			continue
		}
		c, err := exporter.ReadContents(ctx, sink, query)
		if err != nil {
			return "", err
		}
		if match(c) {
			return sink.To, nil
		}
	}
	return "", nil
}

// laterExport is what makes an interrupted run unwanted if its destination was filled after it began.
const laterExport = "another export has reached its destination"

// isPreempted reports whether finishing an interrupted run could duplicate rows that its destinations
// have received since it began.
func (c *command) isPreempted(ctx context.Context, s *runstate.State) (bool, error) {
	req, b := c.req, s.Begun
	then, err := plan.Decode(b.Plan)
	isOpen := s.Decision == runstate.Undecided && s.Ended == nil && b.Export() != req.Run
	isChecked := req.Plan.FailExisting && then.FailExisting && b.Again == 0 && anyTableSink(then, addsRows)
	if err != nil || !isOpen || !isChecked {
		return false, nil // finishing the run reports an unreadable plan
	}

	if b.Key != "" || b.Position != nil {
		ofRun := req.WithSinks(req.Plan.ForKey(b.Key).Sinks)
		later, _, err := c.findKeyless(ctx, ofRun, func(o *runstate.Begun) bool { return o.Run > b.Export() && shareSource(req, b, o) })
		if later != nil || err != nil || b.Position == nil {
			return later != nil, err
		}

		to, err := c.findContents(ctx, req, s, b.Run, func(at history.Contents) bool {
			return slices.ContainsFunc(at.Exports, func(m *publish.Manifest) bool { return overtakes(at, m, b) })
		})
		return to != "", err
	}
	if b.Continues() { // the destination has its own earlier checkpoints, and its slot protects it
		return false, nil
	}

	// An overwrite has accepted the rows that were there before it.
	to, err := c.findContents(ctx, req, s, "", func(at history.Contents) bool {
		isLater := func(m *publish.Manifest) bool { return m.Run > b.Run }
		return slices.ContainsFunc(at.Exports, isLater) || at.HasRows && len(b.Supersedes) == 0
	})
	return to != "", err
}

// overtakes reports whether a manifest is that of a later export which may have the rows of an incremental
// run. The job's own incremental runs do not count, because they compete with the run for its slot.
func overtakes(at history.Contents, m *publish.Manifest, b *runstate.Begun) bool {
	isOwn := m.Job == b.Job && m.Origin == b.Origin && m.Position != ""
	if m.Run <= b.Run || isOwn {
		return false
	}

	// Once a cursor has a position, a new run would read the same rows whatever else was exported.
	if b.Position.Cursor != "" {
		return b.Follows == "" && m.Origin == b.Origin
	}

	paths := slices.Sorted(slices.Values(describeExport(at, m).Sources))
	return slices.ContainsFunc(describeRun(b).Sources, func(path string) bool {
		_, shared := slices.BinarySearch(paths, path)
		return shared
	})
}

// shareSource reports whether two runs have read the same source, or one of the same files.
func shareSource(req *request.Request, a, b *runstate.Begun) bool {
	paths := map[string]bool{}
	if files := req.Inventory(); files != nil {
		for _, f := range files.Files(a.Source) {
			paths[f.Path] = true
		}
	}

	if len(paths) == 0 {
		return a.Origin == b.Origin
	}
	return slices.ContainsFunc(req.Inventory().Files(b.Source), func(f source.File) bool { return paths[f.Path] })
}

// withoutPreempted marks the run of an acquisition as unwanted if it is preempted.
func (c *command) withoutPreempted(ctx context.Context, next acquisition) (acquisition, error) {
	ar := next.own
	if ar == nil {
		ar = next.other
	}
	if ar == nil || ar.Fresh {
		return next, nil
	}

	// The run may have a commit record that its journal lacks, and then the rows are its own.
	preempted, err := c.isPreempted(ctx, ar.State())
	if preempted && err == nil {
		err = run.FindDecision(ctx, ar)
	}
	switch {
	case err != nil:
		_ = ar.Close() // nothing was written
		return acquisition{}, err
	case preempted && ar.State().Decision == runstate.Undecided:
		return acquisition{unwanted: ar, differences: []string{laterExport}}, nil
	}
	return next, nil
}
