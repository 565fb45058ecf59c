package export

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/runindex"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// overlap is a published export that has read some of a new run's source files.
type overlap struct {
	run      runstate.Token
	job, key string
	files    []string // those that both have read

	// replaceable means that the export is at the new run's destination, and has read no other files.
	replaceable bool
}

// overlapSearch finds the exports whose rows a new run would duplicate.
type overlapSearch struct{ *opened }

// find returns the overlaps. runs are the job's recent runs, oldest first.
func (o overlapSearch) find(ctx context.Context, runs []runstore.Entry) []overlap {
	if len(o.req.Files()) == 0 {
		return nil
	}

	found := o.inPreviousRun(ctx, runs)
	for _, x := range o.atDestinations(ctx, runs) {
		if !slices.ContainsFunc(found, func(known overlap) bool { return known.run == x.run }) {
			found = append(found, x)
		}
	}
	return found
}

// warn logs one warning for all overlaps.
func (o overlapSearch) warn(found []overlap) {
	if len(found) == 0 {
		return
	}

	first := found[0]
	subject := "an earlier export"
	if first.job != o.req.Plan.Name {
		subject += ", of job " + first.job + ","
	}

	remedy, overwrites := o.remedy(found)
	warning := message.Warnf("duplicate_rows", "%s already included some of these source files, so their rows will be duplicated. %s", subject, remedy)
	warning.OfOutput = !overwrites // otherwise it says itself how to replace the output
	warning.Log(o.Log, "previous_run", first.run, "files", outcome.Abbreviate(first.files))
}

// warnOfGrownFiles warns if the job's previous export to the same destination has read the beginning of
// some source files. To be sure, it reads that part again.
func (o overlapSearch) warnOfGrownFiles(ctx context.Context, runs []runstore.Entry) {
	files := o.req.Files()
	if len(files) == 0 || o.req.Plan.Overwrite {
		return
	}

	for _, r := range slices.Backward(runs) {
		b := r.Begun()
		if !r.Committed() || r.View.State.Totals().Rows == 0 || o.keySelectsOtherRows(b.Key) || !o.req.SharesSink(b) {
			continue
		}

		sizes := map[string]int64{}
		for _, f := range o.req.Inventory().Files(b.Source) {
			sizes[f.Path] = f.Bytes
		}
		var grown []string
		for _, f := range files {
			if before := sizes[f.Path]; before > 0 && f.Bytes > before {
				grown = append(grown, f.Path)
			}
		}
		if len(grown) == 0 {
			return
		}

		recorded, err := o.Outcome(ctx, b)
		isGone := recorded == "" && err == nil && !r.Open()
		if !isGone && o.sourceIntact(ctx, r.View.State) {
			message.Warnf("duplicate_rows", "these source files have grown since an earlier export, so the rows that they had then will be duplicated").
				Log(o.Log, "previous_run", b.Export(), "files", outcome.Abbreviate(grown))
		}
		return
	}
}

// inPreviousRun returns the job's previous export, at whatever destination, if that overlaps.
func (o overlapSearch) inPreviousRun(ctx context.Context, runs []runstore.Entry) []overlap {
	if o.req.Plan.Overwrite {
		return nil
	}

	for _, r := range slices.Backward(runs) {
		if !r.Committed() || r.View.State.Totals().Rows == 0 || o.keySelectsOtherRows(r.Begun().Key) {
			continue
		}
		b := r.Begun()
		if b.Key != "" && b.Key == o.req.Key && !o.req.SharesSink(b) {
			continue // a key belongs to its destinations
		}

		files, all := o.compareJournal(b)
		if len(files) == 0 {
			return nil
		}

		// The rows count as published if the manifests exist or cannot be read, or may yet be written.
		if recorded, err := o.Outcome(ctx, b); recorded == "" && err == nil && !r.Open() {
			return nil
		}
		replaceable := all && b.Position == nil && o.req.SharesSink(b)
		return []overlap{{run: b.Export(), job: b.Job, key: b.Key, files: files, replaceable: replaceable}}
	}
	return nil
}

// atDestinations returns the overlaps among the latest exports of any job at the run's destinations.
//
// That takes a listing of the manifests, which grows with every run. A job therefore stops asking once
// it has a history, except in a directory that only its key writes to. An option that changes the
// generated name starts a job without a history.
func (o overlapSearch) atDestinations(ctx context.Context, runs []runstore.Entry) (found []overlap) {
	isEstablished := o.index.Last.Number > runindex.Threshold || o.Store.HasManyRuns(o.req.Plan.Name)

	// The journals of the job's own runs save reading their manifests.
	mayOverlap := func(run runstate.Token) bool {
		i := slices.IndexFunc(runs, func(r runstore.Entry) bool { return r.Run == run && r.Committed() })
		if i < 0 {
			return true
		}
		files, _ := o.req.CompareFiles(runs[i].Begun(), request.ByContent)
		return len(files) > 0
	}

	ledger := o.ledgerOf(o.root)
	for i, s := range ledger.Plans {
		isOfKey := s.ManifestTo == nil && template.UsesKey(s.Template) && !template.SharedByKeys(s.Template, o.req.Key)
		affordable := !isEstablished || isOfKey
		if !affordable || s.File || !o.keepsRows(s) {
			continue
		}

		manifests, err := ledger.LatestManifests(ctx, i, mayOverlap)
		if err != nil { // only a warning depends on them
			o.Log.Debug("could not compare the source with earlier exports", "destination", s.To, "error", err)
		}
		for _, m := range manifests {
			if !o.mayHaveSameRows(m, s) {
				continue
			}
			files, all := o.compareManifest(m)
			if len(files) > 0 && ledger.MayHold(ctx, i, m) {
				replaceable := all && m.Position == ""
				found = append(found, overlap{run: exportID(m), job: m.Job, key: m.Key, files: files, replaceable: replaceable})
			}
		}
	}
	return found
}

// mayHaveSameRows reports whether an export that has read the same files would leave duplicates.
func (o overlapSearch) mayHaveSameRows(m *publish.Manifest, at plan.Sink) bool {
	isReplaced := slices.ContainsFunc(o.Supersedes, func(old runstate.Superseded) bool { return old.Run == m.Run })
	isOwnIncrement := m.Position != "" && m.Job == o.req.Plan.Name // warnIncremental reports it
	if isReplaced || isOwnIncrement || o.keySelectsOtherRows(m.Key) {
		return false
	}

	// Two named jobs with a filter each divide the source on purpose. Generated names cannot tell that
	// from an edited filter.
	verdict := ownership.Job{Plan: &o.req.Plan}.Classify(history.Describe(m, at.To))
	bothFilter := m.Identity != nil && m.Identity.Filter != "" && o.req.Plan.FilterDigest() != ""
	isSibling := verdict.OtherFilter && !verdict.Unnamed && m.Job != o.req.Plan.Name
	dividesSource := bothFilter && (isSibling || verdict.OtherValue)
	return !dividesSource
}

// keySelectsOtherRows reports whether the job's filter differs between the request's key and another.
func (o overlapSearch) keySelectsOtherRows(key string) bool {
	where := o.req.Plan.Where
	return key != "" && template.ExpandKey(where, key) != template.ExpandKey(where, o.req.Key)
}

// compareJournal returns the request's files that a run has read with the same content, and reports
// whether they are all that it has read.
func (o overlapSearch) compareJournal(b *runstate.Begun) (files []string, all bool) {
	files, _ = o.req.CompareFiles(b, request.ByContent)
	read := 0
	for _, f := range o.req.Inventory().Files(b.Source) {
		if f.Bytes > 0 {
			read++
		}
	}
	return files, len(files) == read
}

// compareManifest is compareJournal for a run that the state may not have. A manifest has only the
// paths of the files, and one fingerprint for all of them.
func (o overlapSearch) compareManifest(m *publish.Manifest) (files []string, all bool) {
	paths := slices.Sorted(slices.Values(m.Sources))
	var shared, older []string
	for _, f := range o.req.Files() {
		if _, found := slices.BinarySearch(paths, f.Path); !found {
			continue
		}
		shared = append(shared, f.Path)
		if f.ModTime.Before(m.Run.Began()) {
			older = append(older, f.Path)
		}
	}

	if len(shared) == 0 || m.Fingerprint == o.req.Found.Digest {
		return shared, true
	}
	if b := o.Store.Entry(m.Job, m.Run).Begun(); b != nil {
		return o.compareJournal(b)
	}
	if len(paths) == 1 && len(o.req.Files()) == 1 {
		return nil, false // the fingerprint shows that this file has changed
	}

	// A file that was last modified before the run is likely unchanged, but that is no ground to delete.
	return older, false
}

// remedy says how to get rid of the duplicates, or else how to avoid more. Its command works whether
// or not the new run commits. overwrites reports whether that command has --overwrite.
func (o overlapSearch) remedy(found []overlap) (_ advice.Text, overwrites bool) {
	req := o.req
	avoid := advice.Textf("To export each file once, use %s, or put {key} in the source path", advice.Flags("--incremental files"))
	if req.Plan.AppendsRows() {
		return advice.Textf("Appended rows cannot be overwritten, so delete the duplicates at the destination. %s", avoid), false
	}

	var claims shell.Words
	for _, x := range found {
		if x.replaceable && x.key == "" {
			claims = claims.With("--owns %s", x.run)
		}
	}

	// An overwrite can claim only exports without a key. With a key, it cannot redo every table.
	first := found[0]
	canOverwrite := req.Key == "" || req.Plan.OnlyScopedTables()
	switch {
	case len(claims) > 0 && canOverwrite:
		without, flags := advice.Overwriting(req.Plan.CommitCheckpoints)
		if req.Key != "" {
			flags = shell.Format("--key %s %s", req.Key, flags)
		}
		if req.Key == "" { // appended exports are deleted only by name, and the new run is one of them
			claims = claims.With("--owns %s", req.Run)
		}
		command := req.RunCommand(without, "%s %s", flags, claims)
		return advice.Textf("If this export is meant to replace it, run `%s`, which deletes the earlier output. %s", advice.Verbatim(command.String()), avoid), true
	case first.replaceable && first.key != "" && first.key != req.Key && o.Store.Entry(first.job, first.run).Committed():
		command := req.Command("forget %s --key %s", first.job, first.key)
		return advice.Textf("If this export is meant to replace it, delete the earlier output with `%s`. %s", advice.Verbatim(command.String()), avoid), false
	}
	return avoid, false
}
