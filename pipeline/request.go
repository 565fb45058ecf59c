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
	policy       policy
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
	req = request{plan: spec, key: key, again: again, policy: policyOf(spec, key)}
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
	if req.sequence().selectsFiles {
		return req, nil, nil
	}
	defer stall.Wait(ctx, "open source", spec.Source.Path)()
	src, found, err := e.Catalog.Sources().Find(ctx, req.plan.Of(req.run))
	if err != nil {
		return req, sourceFailure(err), nil
	}
	req.source = src
	return e.withFingerprint(req, &found), nil, nil
}

// describedRequest returns the request for a source that the caller has already found, or not.
func (e *Engine) describedRequest(p plan.Plan, key string, again int, found *source.Fingerprint) (request, error) {
	digest, err := p.Digest()
	return e.withFingerprint(request{plan: p, digest: digest, key: key, again: again, policy: policyOf(p, key)}, found), err
}

func (req request) sequence() sequence { return req.policy.sequence(req) }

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
func (req request) samePlan(b *runstate.Begun) bool { return samePlan(req.plan, req.digest, b) }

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

func byContent(f source.File) string { return f.Content }

func byPath(f source.File) string { return f.Path }
