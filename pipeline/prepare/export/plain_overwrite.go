package export

import (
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
	return history.Describe(m)
}

// overlaps reports whether an export has read any of the request's files, or else the same table, query
// or pipe. An export of another sheet, or with other values of the job's variables, has other rows.
func overlaps(req *request.Request, x ownership.Export) bool {
	verdict := ownership.Job{Plan: &req.Plan}.Classify(x)
	if verdict.OtherValue || verdict.OtherPart {
		return false
	}

	// The export of a query in DuckDB lists the query as its source, and not the files of its tables.
	files := req.Files()
	if len(files) == 0 || len(x.Sources) == 0 || req.Plan.InDuckDB() {
		return verdict.SameSource
	}

	paths := slices.Sorted(slices.Values(x.Sources))
	return slices.ContainsFunc(files, func(f source.File) bool {
		_, shared := slices.BinarySearch(paths, f.Path)
		return shared
	})
}

// redoes reports whether --overwrite may replace an export without a key.
func (req plain) redoes(x ownership.Export) bool {
	return req.names(string(x.Run)) || req.isRedoOf(x)
}

// names reports whether --owns has the ID of an export.
func (req plain) names(id string) bool { return slices.Contains(req.Plan.Owns, id) }

// isRedoOf reports whether an export is the job's, or else of the same source while one of the two jobs
// has no name.
func (req plain) isRedoOf(x ownership.Export) bool {
	// Files that are spelled differently are the same source if the request reads all of them.
	unread := map[string]bool{}
	for _, name := range x.Sources {
		unread[name] = true
	}
	for _, f := range req.Files() {
		delete(unread, f.Path)
	}
	readsAll := len(x.Sources) > 0 && len(unread) == 0

	// A glob whose files are all new is another delivery.
	verdict := ownership.Job{Plan: &req.Plan}.Classify(x)
	isSameSource := (verdict.SameSource || readsAll) && overlaps(req.Request, x)
	isClaimed := slices.Contains(req.Plan.Owns, x.Name) || len(x.Sources) == 0
	return isSameSource && verdict.Replaceable() || isClaimed && verdict.Relation == ownership.Own
}

// redo is the effect of --overwrite on one directory.
type redo struct {
	replaced []*publish.Manifest
	kept     []*publish.Manifest // they stay beside the new export
	blocking []*publish.Manifest // they would stay too, but may have the same rows
}

// planRedo sorts the exports in a directory. Those of other sources may stay if they already stand beside
// one that is replaced. Otherwise the overwrite would only add rows, which is not what it asks for.
func (req plain) planRedo(c history.Contents) (r redo) {
	isReplaced := func(m *publish.Manifest) bool { return m.IsPlain() && req.redoes(describeExport(c, m)) }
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
func (req plain) checkReplacedTables(ctx context.Context, pl *placer, known []*runstate.State) error {
	tables, err := pl.readContents(ctx, pl.Tables.All, nil, plan.Sink.ReplacesAll)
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
	if c.Sink.Records == nil || len(c.Exports) == 0 || c.Exports[len(c.Exports)-1].IsPlain() {
		return nil
	}
	return c.Exports[len(c.Exports)-1]
}

// overwrite makes the run replace the exports of its source in each directory. A table needs nothing
// here, because the job has given it mode: replace.
func (req plain) overwrite(pl *placer, found []history.Contents, known []*runstate.State) error {
	isBlocked := func(c history.Contents) bool { return len(req.planRedo(c).blocking) > 0 }
	if slices.ContainsFunc(found, isBlocked) {
		return req.refuseOverwrite(found, known)
	}

	// Of several appended exports, only those that --owns names are deleted.
	appended := req.appendedExports(found, known)
	if len(appended) > 0 && !slices.ContainsFunc(appended, req.names) {
		return req.refuseAppended(found, known)
	}

	for _, c := range found {
		r := req.planRedo(c)
		for _, m := range r.replaced {
			if len(appended) > 0 && !req.names(string(m.ExportID())) {
				continue
			}
			pl.supersedeAt(c.Sink, c.Identity, m)
		}
		if len(r.kept) > 0 {
			message.Warnf("not_deleted", "--overwrite keeps the exports of other sources, so the directory will hold them too").
				Log(pl.Log, "destination", c.Sink.To, "runs", outcome.Abbreviate(exportIDs(r.kept)))
		}
	}

	pl.preferCommits(known)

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
		ids = append(ids, string(m.ExportID()))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// supersedeLatest makes an overwrite of single files and upserted tables replace the source's latest
// export, whose rejects would otherwise stay.
func (req plain) supersedeLatest(pl *placer, known []*runstate.State) {
	req.Plan = replacingFiles(req.Plan)

	for _, s := range slices.Backward(known) {
		b := s.Begun
		if b.IsPlain() && req.SharesSink(req.Located(b)) && req.redoes(describeRun(b)) {
			pl.Supersedes = append(pl.Supersedes, history.FilesOf(s))
			pl.overwritten = append(pl.overwritten, history.Views(s))
			return
		}
	}
}

// supersedeClaimed makes the overwrite of a key also replace the plain exports that --owns names by their IDs.
func (pl *placer) supersedeClaimed(ctx context.Context) error {
	p := pl.req.Plan
	if len(p.Owns) == 0 || p.AppendsRows() {
		return nil
	}

	for i, s := range pl.ledger.Plans {
		manifests, err := pl.ledger.Manifests(ctx, s)
		if err != nil {
			return err
		}
		for _, m := range manifests {
			if m.IsPlain() && !m.Rejects && slices.Contains(p.Owns, string(m.ExportID())) {
				pl.supersedeManifest(i, m)
			}
		}
	}
	pl.preferCommits(nil)
	return nil
}

// preferCommits lists the files of the replaced runs from their journals or known commit records instead
// of their manifests, because those also have the files of rejects.
func (pl *placer) preferCommits(known []*runstate.State) {
	for _, m := range pl.replacedFiles {
		if r := pl.Store.Entry(m.Job, m.Run); r.Committed() {
			known = append(slices.Clip(known), r.View.State)
		}
	}

	for i, old := range pl.Supersedes {
		for _, s := range slices.Backward(known) {
			if s.Begun.Run != old.Run {
				continue
			}
			pl.Supersedes[i] = history.FilesOf(s)
			if len(s.Lost()) > 0 { // a run with lost files has kept the output that it was to replace
				pl.Supersedes = append(pl.Supersedes, s.Begun.Supersedes...)
			}
			break
		}
	}
}
