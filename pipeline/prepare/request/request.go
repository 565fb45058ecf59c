package request

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Request is the export that a command asks for.
type Request struct {
	*process.Env
	Plan         plan.Plan           // with {run} and {date} unexpanded
	Run          runstate.Token      // the ID to use if a new run is needed
	Key          string              // the idempotency key, or ""
	Again        int                 // the value of --again, which numbers a re-export
	Digest       string              // the digest of the plan
	ExportDigest string              // the digest of the plan without tuning options
	Settings     plan.Request        // identifies the plan as the command has given it
	Source       source.Source       // nil until the source is opened
	Found        *source.Fingerprint // nil if the source is missing
	Exceptions   Exceptions
	KeyWarnings  []message.Message // warnings about OpenPGP keys that expire soon
	*Findings

	given plan.Plan                // Plan, before a run is prepared
	ctx   context.Context          // the context that Source was opened with; it also bounds CheckUser
	users map[runstate.Token]error // caches the results of CheckUser
}

// Findings collects what is learned while a request is served. All copies of the request share it.
type Findings struct {
	// Relocated holds the first journal records of earlier runs, rewritten to have the request's
	// addresses for their sinks. A run is added where the IDs of the sinks were compared.
	Relocated map[runstate.Token]*runstate.Begun
	Cursors   map[string]CursorFindings // by Table.Name
	Missing   []string                  // the tables that have disappeared
}

// CursorFindings is what the result of a request reports about a cursor.
type CursorFindings struct {
	Losses []cursorcheck.Loss // the ranges in which the job may have missed rows
	Held   *cursorcheck.Hold  // committed rows that cannot be exported yet, or nil
}

// Described returns a request without opening the source or creating a run ID. found is the
// source's fingerprint if the caller has one, and otherwise nil.
func Described(env *process.Env, p plan.Plan, key string, again int, found *source.Fingerprint) (*Request, error) {
	digest, err := p.Digest()
	findings := &Findings{Relocated: map[runstate.Token]*runstate.Begun{}, Cursors: map[string]CursorFindings{}}
	return &Request{
		Env:      env,
		Plan:     p,
		Digest:   digest,
		Settings: plan.NewRequest(p),
		given:    p,
		Key:      key,
		Again:    again,
		Found:    found,
		Findings: findings,
		ctx:      context.Background(),
		users:    map[runstate.Token]error{},
	}, err
}

// New checks a plan and opens its source, which the caller closes. The source stays unopened if the
// request SelectsFiles.
//
// An error of the source or of an OpenPGP key is returned as missing, beside a valid request,
// because it matters only if the request turns out to need a new run.
func New(ctx context.Context, env *process.Env, spec plan.Plan, key string, again int) (req *Request, missing, err error) {
	if spec, err = WithUpsertKeys(ctx, env, spec); err != nil {
		return nil, nil, err
	}

	req, err = Described(env, spec, key, again, nil)
	if err != nil {
		return nil, nil, err
	}
	req.ctx = ctx
	req.Run, err = runstate.NewToken(env.Retry.Now(), env.Random)
	if err != nil {
		return nil, nil, err
	}

	if err := cmp.Or(spec.CheckModes(key, again), spec.CheckValues(key, req.Run)); err != nil {
		return nil, nil, outcome.Fail(outcome.Usage, nil, err).Because(cause.ExclusiveSettings)
	}
	req.ExportDigest, err = spec.ExportDigest()
	if err != nil {
		return nil, nil, err
	}

	req.Plan.Vars = spec.RunVars(key, req.Run)
	req.Plan, req.KeyWarnings, missing = env.WithKeys(req.Plan)
	if missing != nil || req.SelectsFiles() {
		return req, missing, nil
	}

	defer stall.Wait(ctx, "open source", spec.Source.Path)()
	if missing = req.OpenSource(ctx); missing != nil {
		return req, missing, nil
	}
	if locator, ok := req.Source.(source.Locator); ok {
		req.Plan.Source.Reached = locator.Reached()
	}

	return req, nil, nil
}

// OpenSource opens the plan's source, and sets Source and Found.
func (req *Request) OpenSource(ctx context.Context) error {
	src, found, err := req.Catalog.Sources().Find(ctx, req.Expanded())
	if err != nil {
		return outcome.SourceFailure(err)
	}
	req.Source, req.Found = src, &found
	return nil
}

// IsPlain reports whether the request has neither a key nor a position.
func (req *Request) IsPlain() bool { return req.Key == "" && req.Plan.Incremental == nil }

// ChangedSettings names the settings in which the request differs from that of a run.
func (req *Request) ChangedSettings(b *runstate.Begun) []string {
	then, err := outline.Plan(b)
	if err != nil {
		return nil // locking the run reports an unreadable plan
	}

	// A destination that has moved is the same one.
	now := req.given
	if moved := req.Located(b); moved != b {
		now.Sinks = slices.Clone(now.Sinks)
		for i, id := range moved.OwnSinks()[:min(len(moved.OwnSinks()), len(now.Sinks))] {
			if id.To != b.Sinks[i].To {
				now.Sinks[i].To = then.Sinks[i].To
				now.Sinks[i].Template = then.Sinks[i].Template
			}
		}
	}
	return now.ChangedSettings(then, b)
}

// SameDates reports whether a run has the values that {date} has for the request.
func (req *Request) SameDates(b *runstate.Begun) bool {
	return req.given.SameDates(b.Export(), cmp.Or(req.Run, plan.NextRun(req.Retry.Now())))
}

// Expanded returns the plan with the {run} and {date} of a new run.
func (req *Request) Expanded() plan.Plan { return req.Plan.Of(req.Run) }

// SelectsFiles reports whether the job is incremental and reads files. Its position then decides
// which files are read, so the source is opened only once the position is known.
func (req *Request) SelectsFiles() bool {
	return req.Plan.Incremental != nil && req.Plan.Source.Traits().Files
}

// WithSinks returns a copy of the request with other sinks.
func (req Request) WithSinks(sinks []plan.Sink) *Request {
	req.Plan.Sinks = sinks
	return &req
}

// Inventory lists and hashes source files. It is nil if the binary has no source of files.
func (req *Request) Inventory() source.Inventory { return source.InventoryOf(req.Catalog.Sources()) }

// Files returns the source's files. They are decoded on each call, since there may be very many.
func (req *Request) Files() []source.File {
	if req.Found == nil || req.Inventory() == nil {
		return nil
	}
	return req.Inventory().Files(req.Found.Own)
}

// Located returns a run's first journal record with the request's addresses for its sinks, if
// Relocated has such a version. Otherwise it returns b.
func (req *Request) Located(b *runstate.Begun) *runstate.Begun {
	return cmp.Or(req.Relocated[b.Run], b)
}

// WarnAboutSource logs what the source may have left out.
func (req *Request) WarnAboutSource() {
	if reviewer, ok := req.Source.(features.SourceReviewer); ok {
		for _, w := range reviewer.Review() {
			message.Warnf("source_columns", "%s; %s", w.Detail, w.Fix).Log(req.Log)
		}
	}
}
