package export

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// exportID returns the ID of the export that a manifest belongs to, as --owns takes it.
func exportID(m *publish.Manifest) runstate.Token { return cmp.Or(m.Export, m.Run) }

// isKeyless reports whether a manifest's export has neither a key nor a position.
func isKeyless(m *publish.Manifest) bool { return m.Key == "" && m.Position == "" }

// describeRun describes a run's export, together with the parts of the source that it has read.
func describeRun(b *runstate.Begun) ownership.Export {
	x := ownership.Recorded(b)
	for _, split := range b.Splits {
		x.Sources = append(x.Sources, split.Part)
	}
	return x
}

// describeExport describes the export of a manifest at a destination. Of an export that commits each
// checkpoint, only the last manifest lists the source files.
func describeExport(c history.Contents, m *publish.Manifest) ownership.Export {
	for _, link := range slices.Concat(c.Exports, c.Spent) {
		if link.Final && link.Export == m.Export {
			m = link
		}
	}
	return history.Describe(m, c.Sink.To)
}

// overlaps reports whether an export has read any of the request's files, or else the same table, query
// or pipe. An export with other values of the job's variables is taken to have other rows.
func overlaps(req *request.Request, x ownership.Export) bool {
	if (ownership.Job{Plan: &req.Plan}).Classify(x).OtherValue {
		return false
	}

	// The export of a query in DuckDB lists the query as its source, and not the files of its tables.
	files := req.Files()
	if len(files) == 0 || len(x.Sources) == 0 || req.Plan.InDuckDB() {
		return x.Origin == req.Plan.Origin
	}

	paths := slices.Sorted(slices.Values(x.Sources))
	return slices.ContainsFunc(files, func(f source.File) bool {
		_, shared := slices.BinarySearch(paths, f.Path)
		return shared
	})
}

// redoes reports whether --overwrite may replace an export without a key.
func (req guard) redoes(x ownership.Export) bool {
	return req.names(string(x.Run)) || req.isRedoOf(x)
}

// names reports whether --owns has the ID of an export.
func (req guard) names(id string) bool { return slices.Contains(req.Plan.Owns, id) }

// isRedoOf reports whether an export is of the request's source, whatever its settings, or of a job
// that the request's job owns.
func (req guard) isRedoOf(x ownership.Export) bool {
	// Files that are spelled differently are the same source if the request reads all of them.
	unread := map[string]bool{}
	for _, name := range x.Sources {
		unread[name] = true
	}
	for _, f := range req.Files() {
		delete(unread, f.Path)
	}
	readsAll := len(x.Sources) > 0 && len(unread) == 0

	isSameSource := (x.Origin == req.Plan.Origin || readsAll) && overlaps(req.Request, x)
	isClaimed := slices.Contains(req.Plan.Owns, x.Name)
	return (isSameSource || isClaimed) && ownership.Job{Plan: &req.Plan}.Classify(x).Replaceable()
}

// redo is the effect of --overwrite on one directory.
type redo struct {
	replaced []*publish.Manifest
	kept     []*publish.Manifest // they stay beside the new export
	blocking []*publish.Manifest // they would stay too, but may have the same rows
}

// planRedo sorts the exports in a directory. Those of other sources may stay if they already stand beside
// one that is replaced. Otherwise the overwrite would only add rows, which is not what it asks for.
func (req guard) planRedo(c history.Contents) (r redo) {
	isReplaced := func(m *publish.Manifest) bool { return isKeyless(m) && req.redoes(describeExport(c, m)) }
	replacesRows := slices.ContainsFunc(c.Exports, isReplaced)

	for _, m := range c.Exports {
		switch {
		case isReplaced(m):
			r.replaced = append(r.replaced, m)
		case replacesRows && !overlaps(req.Request, describeExport(c, m)):
			r.kept = append(r.kept, m)
		default:
			r.blocking = append(r.blocking, m)
		}
	}

	for _, m := range c.Spent {
		if isReplaced(m) {
			r.replaced = append(r.replaced, m)
		}
	}
	return r
}

// checkReplacedTables fails if the overwrite would empty a table that a job fills by keys or from a
// position. That job would not export its rows again, or would add some of the new ones a second time.
// It also fails if a table has several appended exports, unless --owns names them all.
func (req guard) checkReplacedTables(ctx context.Context, pl *placer, known []*runstate.State) error {
	tables, err := pl.readContents(ctx, pl.Tables.All, history.ContentsQuery{}, plan.Sink.ReplacesAll)
	if err != nil {
		return err
	}

	for _, c := range tables {
		if m := trackedExport(c); m != nil {
			problem := fmt.Sprintf("%s has %s, which --overwrite does not delete because it has a key or a position", c.Sink.To, nameExport(m))
			return occupied(problem, req.offerTracked(m))
		}
	}

	isUnnamed := func(id string) bool { return !req.names(id) }
	if slices.ContainsFunc(req.appendedExports(tables, known), isUnnamed) {
		return req.refuseAppended(tables, known)
	}
	return nil
}

// trackedExport returns a table's latest export if that has a key or a position, and otherwise nil.
func trackedExport(c history.Contents) *publish.Manifest {
	if c.Sink.Records == nil || len(c.Exports) == 0 || isKeyless(c.Exports[len(c.Exports)-1]) {
		return nil
	}
	return c.Exports[len(c.Exports)-1]
}

// overwrite makes the run replace the exports of its source in each directory. A table needs nothing
// here, because the job has given it mode: replace.
func (req guard) overwrite(pl *placer, found []history.Contents, known []*runstate.State) error {
	isBlocked := func(c history.Contents) bool { return len(req.planRedo(c).blocking) > 0 }
	if slices.ContainsFunc(found, isBlocked) {
		return req.refuseOverwrite(found, known)
	}

	// Of several appended exports, only those that --owns names are deleted.
	appended := req.appendedExports(found, known)
	if len(appended) > 0 && !slices.ContainsFunc(appended, req.names) {
		return req.refuseAppended(found, known)
	}

	jobs := map[runstate.Token]string{}
	for _, c := range found {
		r := req.planRedo(c)
		for _, m := range r.replaced {
			if len(appended) > 0 && !req.names(string(exportID(m))) {
				continue
			}
			pl.supersedeAt(c.Sink, c.Identity, m)
			jobs[m.Run] = m.Job
		}
		if len(r.kept) > 0 {
			message.Warnf("not_deleted", "--overwrite keeps the exports of other sources, so the directory will hold them too").
				Log(pl.Log, "destination", c.Sink.To, "runs", outcome.Abbreviate(exportIDs(r.kept)))
		}
	}

	// A commit record lists more than the manifests of rows do, such as the files of rejects.
	for i, old := range pl.Supersedes {
		if j := slices.IndexFunc(known, func(s *runstate.State) bool { return s.Begun.Run == old.Run }); j >= 0 {
			pl.Supersedes[i] = history.FilesOf(known[j])
		}
	}
	pl.preferJournals(jobs)

	req.Plan = replacingFiles(req.Plan)
	for _, t := range pl.Tables.Members() {
		if slices.ContainsFunc(t.Plan.Sinks, func(s plan.Sink) bool { return s.File }) {
			t.Plan = replacingFiles(t.Plan)
		}
	}
	return nil
}

// exportIDs returns the IDs of the exports that some manifests belong to, oldest first.
func exportIDs(manifests []*publish.Manifest) (ids []string) {
	for _, m := range manifests {
		ids = append(ids, string(exportID(m)))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
