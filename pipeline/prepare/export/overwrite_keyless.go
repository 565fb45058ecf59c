package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// keylessOverwrite is the policy of --overwrite without a key. It exports a source again, and
// deletes (supersedes) the earlier export. If a destination accumulates rows, guard finds that export.
// Otherwise each run has replaced the one before, so it is the latest.
type keylessOverwrite struct{ overwrite }

func (keylessOverwrite) commits() commits { return commits{} }

func (req keylessOverwrite) is(b *runstate.Begun) bool { return keyless{req.Request}.is(b) }

// resumes accepts the runs that a keyless export would resume, and also those that the overwrite
// would replace: the job's keyless exports of the same source to one of its destinations.
func (req keylessOverwrite) resumes(b *runstate.Begun) bool {
	x := describeRun(b)
	isRedone := req.ofSource(x) || isGuarded(req.Request) && guard{req.Request}.redoes(x)
	replaceable := b.Key == "" && b.Position == nil && req.SharesSink(req.Located(b)) && isRedone
	return replaceable || keyless{req.Request}.resumes(b)
}

func (req keylessOverwrite) compare(ctx context.Context, exporter *Exporter, r *outcome.Result) {
	keyless{req.Request}.compare(ctx, exporter, r)
}

// ofSource reports whether an export belongs to the job and has read the request's source, or is
// claimed with --owns.
func (req keylessOverwrite) ofSource(x ownership.Export) bool {
	if slices.Contains(req.Plan.Owns, string(x.Run)) {
		return true
	}

	// With a generated job name, an edited filter cannot be told from another job's filter.
	verdict := ownership.Job{Plan: &req.Plan}.Classify(x)
	mayBeSibling := verdict.Unnamed && verdict.OtherFilter
	if verdict.Relation != ownership.Own || mayBeSibling {
		return false
	}
	if !req.Plan.Source.Traits().Files || len(x.Sources) == 0 {
		return x.Origin == req.Plan.Origin
	}

	// The export must share a file with the request. A glob whose files are all new is another
	// delivery.
	paths := slices.Sorted(slices.Values(x.Sources))
	return slices.ContainsFunc(req.Files(), func(f source.File) bool {
		_, shared := slices.BinarySearch(paths, f.Path)
		return shared
	})
}

// place finds the export to replace. Unless the request is guarded, there is no commit record to compete
// for, so only the state can show a concurrent export. place notes which runs have ended so far. The new
// run is overtaken if any other matching run has committed by the time it begins.
func (req keylessOverwrite) place(ctx context.Context, pl *placer, tracker position.Tracker) (*publish.Mark, error) {
	if isGuarded(req.Request) {
		return guard{req.Request}.place(ctx, pl, tracker)
	}

	known, err := pl.Store.WorkingSet(req.Plan.Name)
	if err != nil {
		return nil, err
	}
	pl.overtakenBy = func(r runstore.Entry) bool {
		seen := slices.ContainsFunc(known, func(o runstore.Entry) bool { return o.Run == r.Run && !o.Open() })
		return r.Committed() && !seen && req.resumes(r.Begun())
	}

	err = pl.withLedger(ctx, func() error {
		pl.ledger.Plans = req.Expanded().RowSinks()
		return req.supersedeLatest(ctx, pl)
	})
	req.Plan = replacingFiles(req.Plan)
	return nil, err
}

func (req keylessOverwrite) reserve(ctx context.Context, o *opened, tracker position.Tracker) (*publish.Mark, error) {
	if isGuarded(req.Request) {
		if _, err := (guard{req.Request}).reserve(ctx, o, tracker); err != nil {
			return nil, err
		}
	}
	return req.overwrite.reserve(ctx, o, tracker)
}

// supersedeLatest makes the run replace the source's latest export, and those that it claims.
func (req keylessOverwrite) supersedeLatest(ctx context.Context, pl *placer) error {
	bySink, err := pl.keylessManifests(ctx)
	if err != nil {
		return err
	}

	var latest runstate.Token
	for _, m := range slices.Concat(bySink...) {
		if x := history.Describe(m, req.Plan.Sinks[0].To); req.ofSource(x) {
			latest = max(latest, x.Run)
		}
	}
	pl.supersedeKeyless(bySink, append([]string{string(latest)}, req.Plan.Owns...))
	return nil
}

// supersedeClaimed makes the overwrite of a key also replace the exports without a key that --owns
// names by their run IDs.
func (pl *placer) supersedeClaimed(ctx context.Context) error {
	claimsRun := slices.ContainsFunc(pl.req.Plan.Owns, func(claim string) bool {
		_, err := runstate.ParseToken(claim)
		return err == nil
	})
	if !claimsRun || pl.req.Plan.AppendsRows() {
		return nil
	}

	bySink, err := pl.keylessManifests(ctx)
	if err != nil {
		return err
	}
	pl.supersedeKeyless(bySink, pl.req.Plan.Owns)
	return nil
}

// keylessManifests returns the manifests of the exports without a key, for each open sink.
func (pl *placer) keylessManifests(ctx context.Context) (bySink [][]*publish.Manifest, _ error) {
	for i := range pl.ledger.Open {
		manifests, err := pl.ledger.KeylessManifests(ctx, i, pl.req.Plan.Name)
		if err != nil {
			return nil, err
		}
		bySink = append(bySink, manifests)
	}
	return bySink, nil
}

// supersedeKeyless makes the run replace every checkpoint of the exports with the given IDs.
func (pl *placer) supersedeKeyless(bySink [][]*publish.Manifest, exports []string) {
	jobs := map[runstate.Token]string{}
	for i, manifests := range bySink {
		for _, m := range manifests {
			if slices.Contains(exports, string(exportID(m))) {
				pl.supersedeManifest(i, m)
				jobs[m.Run] = m.Job
			}
		}
	}
	pl.preferJournals(jobs)
}

// preferJournals lists the files of replaced runs from their journals instead of their manifests, because
// a journal also has the files of rejects. jobs has the job of each run to look for.
func (pl *placer) preferJournals(jobs map[runstate.Token]string) {
	for i, old := range pl.Supersedes {
		job, added := jobs[old.Run]
		if !added {
			continue
		}
		if known := pl.Store.Entry(job, old.Run); known.Committed() {
			s := known.View.State
			pl.Supersedes[i] = history.FilesOf(s)
			if len(s.Lost()) > 0 { // a run with lost files has kept the output that it was to replace
				pl.Supersedes = append(pl.Supersedes, s.Begun.Supersedes...)
			}
		}
	}
}
