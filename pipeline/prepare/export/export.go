package export

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/keepopen"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/capture"
	"github.com/clinkctl/clinkctl/pipeline/prepare/indexes"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Exporter runs the exports that commands request, or reports what running them would do.
type Exporter struct {
	*history.Scanner
	Schema *schema.Resolver
	Runner *run.Runner
}

// NewRequest makes the credentials of a plan available, and creates a request for it with
// request.New. missing says why the source or an OpenPGP key is unavailable. The request is still
// usable then, because an existing run may satisfy it.
func (exporter *Exporter) NewRequest(ctx context.Context, spec plan.Plan, key string, again int) (req *request.Request, missing, err error) {
	exporter.Sinks.UseCredentials(spec)
	process.TrackExport(ctx, spec, "")
	return request.New(ctx, exporter.Env, spec, key, again)
}

// Run exports a plan under an idempotency key. Without a key, the plan and the source's fingerprint
// identify the export. The job's interrupted runs are finished first, or set aside if the plan no
// longer describes them. The last result is that of the requested export.
func (exporter *Exporter) Run(ctx context.Context, spec plan.Plan, key string, again int) []outcome.Result {
	c := exporter.newCommand(spec)
	return c.run(ctx, key, again, c.finishInterrupted)
}

func (exporter *Exporter) newCommand(spec plan.Plan) *command {
	resyncs := spec.CapturesChanges() && spec.Incremental.Changes.Resync != nil
	return &command{
		Exporter:   exporter,
		requested:  spec,
		resyncs:    resyncs,
		tracker:    position.TrackerOf(spec),
		log:        newWarningFilter(exporter.Log.Handler()),
		exceptions: request.Exceptions{BacksOff: spec.PostponeTables && !resyncs},
		sampling:   schema.TrySample,
		tried:      map[runstate.Token]error{},
		copied:     indexes.Copied{},
	}
}

// run opens the request, takes the given first step, and then loops until the request has its result.
func (c *command) run(ctx context.Context, key string, again int, first func(context.Context) ending) []outcome.Result {
	spec := c.requested
	ctx, c.guard = yield.New(ctx, c.Log, time.Duration(spec.YieldAfter))

	ctx, connections := keepopen.New(ctx)
	defer connections.Close()

	if spec.CapturesChanges() && spec.Amendment == nil {
		tracker := &capture.Tracker{}
		defer tracker.Release()
		tracker.Protect(ctx, c.Env, spec)
		c.tracker = tracker
	}

	defer c.Store.ShareListing(spec.Name)()

	var err error
	c.spec, err = c.followMoves(ctx, spec, key, again)
	if err == nil {
		c.req, c.missing, err = c.NewRequest(ctx, c.spec, key, again)
	}
	if err != nil {
		return []outcome.Result{outcome.FailedExport(spec.Name, key, err)}
	}
	defer func() { source.Close(c.req.Source) }() // the loop may replace c.req
	c.Warn(c.req.KeyWarnings...)

	last := c.loop(ctx, first(ctx))
	if last.result != nil && last.result.Code == outcome.Done {
		c.recordPaths(ctx, spec)
	}
	return c.results(ctx, last)
}

// command is one call of Run or Continue. It may take several attempts, each with a request of its own.
type command struct {
	*Exporter
	requested  plan.Plan // as the caller gave it
	spec       plan.Plan // with the former paths of its destinations
	tracker    position.Tracker
	guard      *yield.Guard  // releases the source's locks for its application; nil if readOnly
	log        warningFilter // keeps later attempts from repeating warnings
	readOnly   bool          // the command only reports what Run would do
	resyncs    bool          // it has --resync, which only its first commit applies
	ownRunOnly bool          // the job's other interrupted runs are left to the caller

	// The current attempt, which renew replaces.
	req     *request.Request
	missing error           // why the source cannot be opened, or nil
	tables  *request.Tables // nil until a new run has been prepared

	// What earlier attempts mean for the next one.
	exceptions  request.Exceptions // tables to copy again or to leave out
	sampling    schema.Sampling    // whether a sample is enough to infer types
	exceeded    []plan.Exceeded    // the columns that a value has shown to be too narrow
	restarts    int                // the number of restarts since the last commit of a part
	drainedPipe bool               // the source is a pipe, and an attempt may have read it

	// tried has the runs not to work on again. The value says why a run is unreadable, or is nil.
	tried map[runstate.Token]error

	copied indexes.Copied

	// What the command reports besides the result of its last attempt.
	others    []outcome.Result  // the job's other runs that it has worked on
	warnings  []message.Message // about the runs that it has left unfinished
	total     *outcome.Result   // the sum of the earlier parts, if the export takes several commits
	compared  []schema.Change   // schema changes that the latest preparation has found
	findings  []health.Finding  // missing or stale data that the latest preparation has found
	reloading bool              // a warning has said that a committed key is exported again
}
