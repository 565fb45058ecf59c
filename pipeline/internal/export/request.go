package export

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/process"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// runsFor returns the working set and the ended runs that could satisfy a request.
func (exporter *Exporter) runsFor(req Request) ([]runstore.Entry, error) {
	return exporter.Store.WorkingSet(req.Plan.Name, req.sequence().indexed...)
}

// Request is the export that a command asks for.
type Request struct {
	Plan         plan.Plan      // with {run} and {date} unexpanded
	Run          runstate.Token // the ID to use if a new run is needed
	digest       string         // of the plan
	exportDigest string         // of the plan without tuning options
	Key          string
	policy       policy
	Again        int
	Source       source.Source
	Found        *source.Fingerprint // nil if the source is missing
	inventory    source.Inventory    // nil if the source has no files
	found        *findings
}

// findings is what a request has learned while it was served. Its copies share it.
type findings struct {
	located    map[runstate.Token]*runstate.Begun // runs with the request's addresses for their sinks
	remainders bool                               // the new run exports the rest of partial files
	reloading  bool                               // a table has lost the key
	cursor     cursorFindings

	cursors map[string]cursorFindings // of each of many tables
	missing []string                  // the tables that have disappeared
}

func newFindings() *findings { return &findings{located: map[runstate.Token]*runstate.Begun{}} }

// located returns a run's begun record with the request's addresses, as far as Exporter.locate has
// compared their IDs.
func (req Request) located(b *runstate.Begun) *runstate.Begun {
	return cmp.Or(req.found.located[b.Run], b)
}

// NewRequest resolves the source. A source error is returned as missing, because it matters only if
// the key turns out to need a new run.
func (exporter *Exporter) NewRequest(ctx context.Context, spec plan.Plan, key string, again int) (req Request, missing, err error) {
	exporter.Sinks.UseCredentials(spec)
	process.TrackExport(ctx, spec, "")
	req = Request{Plan: spec, Key: key, Again: again, policy: policyOf(spec, key), found: newFindings()}
	if req.Run, err = runstate.NewToken(exporter.Retry.Now(), exporter.Random); err != nil {
		return req, nil, err
	}
	if err := cmp.Or(spec.CheckModes(key, again), spec.CheckValues(key, req.Run)); err != nil {
		return req, nil, outcome.Fail(outcome.Usage, "", err)
	}
	if req.digest, err = spec.Digest(); err != nil {
		return req, nil, err
	}
	if req.exportDigest, err = spec.ExportDigest(); err != nil {
		return req, nil, err
	}
	req.Plan.Vars = spec.RunVars(key, req.Run)
	if req.sequence().selectsFiles {
		return req, nil, nil
	}
	defer stall.Wait(ctx, "open source", spec.Source.Path)()
	src, found, err := exporter.Catalog.Sources().Find(ctx, req.Plan.Of(req.Run))
	if err != nil {
		return req, outcome.SourceFailure(err), nil
	}
	if locator, ok := src.(source.Locator); ok {
		req.Plan.Source.Reached = locator.Reached()
	}
	req.Source = src
	return exporter.withFingerprint(req, &found), nil, nil
}

// describedRequest returns the request for a source that the caller has already found, or not.
func (exporter *Exporter) describedRequest(p plan.Plan, key string, again int, found *source.Fingerprint) (Request, error) {
	digest, err := p.Digest()
	return exporter.withFingerprint(Request{Plan: p, digest: digest, Key: key, Again: again, policy: policyOf(p, key), found: newFindings()}, found), err
}

func (req Request) sequence() sequence { return req.policy.sequence(req) }

// withFingerprint returns req with the source's fingerprint, which may be nil.
func (exporter *Exporter) withFingerprint(req Request, found *source.Fingerprint) Request {
	req.Found, req.inventory = found, source.InventoryOf(exporter.Catalog.Sources())
	return req
}

// files returns the source's files. They are decoded on each call, since there may be very many.
func (req Request) files() []source.File {
	if req.inventory == nil || req.Found == nil {
		return nil
	}
	return req.inventory.Files(req.Found.Own)
}

// samePlan reports whether a run has the requested plan, apart from tuning options.
func (req Request) samePlan(b *runstate.Begun) bool {
	b = req.located(b)
	return run.SamePlan(req.Plan, req.digest, b) || req.Key != "" && req.sameExport(b)
}

// sharesSink reports whether the request has the address of one of a run's row sinks.
func (req Request) sharesSink(b *runstate.Begun) bool {
	return slices.ContainsFunc(req.Plan.RowSinks(), func(s plan.Sink) bool {
		return slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool { return id.To == s.To })
	})
}

// compareFiles divides the request's non-empty source files into those that a run also read and
// the others. Files are compared by id.
func (req Request) compareFiles(b *runstate.Begun, id func(source.File) string) (shared, others []string) {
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
