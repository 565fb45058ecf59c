package pipeline

import (
	"cmp"
	"context"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// request is the export that a command asks for.
type request struct {
	plan         plan.Plan      // with {run} and {date} unexpanded
	run          runstate.Token // the ID to use if a new run is needed
	digest       string         // of the plan
	exportDigest string         // of the plan without tuning options
	key          string
	sequence     string // of an incremental job
	again        int
	source       source.Source
	found        *source.Fingerprint // nil if the source is missing
	inventory    source.Inventory    // nil if the source has no files
}

// newRequest resolves the source. A source error is returned as missing, because it matters only if
// the key turns out to need a new run.
func (e *Engine) newRequest(ctx context.Context, spec plan.Plan, key string, again int) (req request, missing, err error) {
	e.UseCredentials(spec)
	trackExport(ctx, spec, "")
	req = request{plan: spec, key: key, again: again}
	if req.run, err = runstate.NewToken(e.Patience.Now(), e.Random); err != nil {
		return req, nil, err
	}
	if err := cmp.Or(spec.CheckModes(key, again), spec.CheckValues(key, req.run)); err != nil {
		return req, nil, fail(Usage, "", err)
	}
	if req.digest, err = spec.Digest(); err != nil {
		return req, nil, err
	}
	if req.exportDigest, err = spec.ExportDigest(); err != nil {
		return req, nil, err
	}
	req.plan.Vars = spec.RunVars(key, req.run)
	if spec.Incremental != nil {
		if req.sequence = incrementalSequence(spec); spec.Source.Traits().Files {
			return req, nil, nil // which files to open depends on the position
		}
	}
	defer stall.Wait(ctx, "open source", spec.Source.Path)()
	src, found, err := e.Catalog.Sources().Find(ctx, req.plan.Of(req.run))
	if err != nil {
		return req, sourceFailure(err), nil
	}
	req.source = src
	return e.withFingerprint(req, &found), nil, nil
}

// withFingerprint returns req with the source's fingerprint, which may be nil.
func (e *Engine) withFingerprint(req request, found *source.Fingerprint) request {
	req.found, req.inventory = found, source.InventoryOf(e.Catalog.Sources())
	return req
}

// files returns the source's files. They are decoded on each call, since there may be very many.
func (req request) files() []source.File {
	if req.inventory == nil || req.found == nil {
		return nil
	}
	return req.inventory.Files(req.found.Own)
}

// samePlan reports whether a run has the requested plan, apart from tuning options.
func (req request) samePlan(b *runstate.Begun) bool {
	if b.PlanDigest == req.digest || b.Position != nil && req.plan.Incremental != nil {
		return true
	}
	then, err := plan.Decode(b.Plan)
	return err == nil && req.plan.Of(b.Export()).SameExport(then)
}

// compareFiles divides the request's non-empty source files into those that a run also read and
// the others. Files are compared by id.
func (req request) compareFiles(b *runstate.Begun, id func(source.File) string) (shared, others []string) {
	files := req.files()
	if len(files) == 0 {
		return nil, nil
	}
	read := map[string]bool{}
	for _, f := range req.inventory.Files(b.Source) {
		read[id(f)] = true
	}
	for _, f := range files {
		switch {
		case f.Bytes == 0:
		case read[id(f)]:
			shared = append(shared, f.Path)
		default:
			others = append(others, f.Path)
		}
	}
	return shared, others
}

// is reports whether a run is the requested export.
func (req request) is(b *runstate.Begun) bool {
	if req.key != "" {
		return b.Key == req.key && b.Again == req.again
	}
	return b.Key == "" && b.Again == req.again && req.found != nil && b.Fingerprint == req.found.Digest && req.samePlan(b)
}

// finishes reports whether the request is a retry of an incomplete run. Without a key, that is a
// run of the same plan that shares a source file: a new run would export that file twice.
// Modification times are ignored, because resuming compares the content.
func (req request) finishes(b *runstate.Begun) bool {
	if req.sequence != "" {
		return b.Sequence == req.sequence && b.Again == req.again
	}
	if req.key != "" || b.Key != "" {
		return req.is(b)
	}
	if b.Again != req.again || req.found == nil || !req.samePlan(b) {
		return false
	}
	shared, _ := req.compareFiles(b, byContent)
	if b.Continues() { // the source may have been corrected
		shared, _ = req.compareFiles(b, byPath)
	}
	return b.Content == req.found.Content || len(shared) > 0
}

// sequel reports whether the request adds a commit to its sequence even if that already has one.
func (req request) sequel() bool { return req.plan.Overwrite || req.plan.Incremental != nil }

// needsOwnRun reports whether the request is still unmet after an earlier run has ended. An
// overwrite is met by an interrupted overwrite of the same data.
func (req request) needsOwnRun(b *runstate.Begun) bool {
	repeats := len(b.Supersedes) > 0 && req.found != nil && b.Fingerprint == req.found.Digest && b.PlanDigest == req.digest
	return req.sequel() && b.Export() != req.run && !repeats
}

func byContent(f source.File) string { return f.Content }

func byPath(f source.File) string { return f.Path }

// wants reports whether a run satisfies the request, or will once it is finished.
func (req request) wants(s *runstate.State) bool {
	if s.Ended == nil {
		return req.finishes(s.Begun)
	}
	return !req.sequel() && req.is(s.Begun) && s.Ended.Outcome != runstate.Aborted
}

// resumeOptions returns the options for continuing an existing run of the request.
func (req request) resumeOptions() ResumeOptions {
	opts := ResumeOptions{Subtasks: req.plan.Subtasks, requested: &req.plan}
	if req.plan.Rejects() {
		opts.MaxRejects = &req.plan.MaxRejects
	}
	return opts
}
