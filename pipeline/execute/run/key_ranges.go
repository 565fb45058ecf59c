package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/keyranges"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// divideByKey returns the splits of a table that is read in key ranges, and adds their layout to the
// stream's plan.
func divideByKey(ctx context.Context, s *streams.Stream) ([]runstate.Split, error) {
	divider, ok := s.Source.(keyranges.Divider)
	if !ok {
		return nil, fmt.Errorf("source %s cannot be read in ranges", s.Plan.Source.Path)
	}

	division, err := divider.Divide(ctx)
	s.Plan.Source.Layout = division.Layout
	s.RangeKey = division.Key
	return division.Splits, err
}

// rangeStaging stages a run with source.consistency: range; see package keyranges.
type rangeStaging struct {
	run *Active
	db  keyranges.Database // nil until a range has to be read
}

// stageKeyRanges stages the ranges that no checkpoint covers. If a range's snapshot has to give way
// to the source's application, it pauses and continues from the checkpoints.
func stageKeyRanges(ctx context.Context, ar *Active, settler *publish.Settler, opts ResumeOptions) error {
	// The snapshot that has prepared the run would keep all tables locked.
	source.Close(ar.Snapshot)
	ar.Sources = nil

	_, err := process.Guarded(ctx, ar.runner.Env, ar.Plan, func(ctx context.Context) (struct{}, error) {
		ctx, done := yield.Interruptible(ctx)
		defer done()

		staging := &rangeStaging{run: ar}
		defer staging.close()
		openStreams := func() ([]*streams.Stream, error) { return staging.streams(ctx) }
		return struct{}{}, ar.stageResumable(ctx, settler, opts, openStreams)
	})

	// A shutdown cancels the query of the current range.
	if _, isRead := errors.AsType[keyranges.ReadError](err); isRead && ar.runner.Stopped() {
		return publish.ErrStopped
	}
	return err
}

// awaitsCorrection reports whether err is a bad value after which a run in key ranges keeps its
// checkpoints. Once the value is corrected at the source, the run can continue from them.
func (ar *Active) awaitsCorrection(err error) bool {
	data, isBadRow := errors.AsType[*format.DataError](err)
	if !isBadRow || data.Column == "" || !ar.Plan.Source.ByRanges {
		return false
	}

	// No correction takes back the rejects that checkpoints have, and a job that follows its source
	// answers a bad value with a new run.
	needsNewRun := ar.Plan.Rejects() || ar.Plan.Follow
	s := ar.State()
	return !needsNewRun && s.Workflow() == nil && s.Decision == runstate.Undecided && s.Totals().Rows > 0
}

// streams returns the run's streams, with sources for the gaps between its current checkpoints. It
// returns none for a run that is already fully staged, which commits without its database.
func (r *rangeStaging) streams(ctx context.Context) ([]*streams.Stream, error) {
	state := r.run.State()
	all := r.run.streams()
	if r.db == nil {
		if r.run.isFullyStaged(all) {
			return nil, nil
		}
		if err := r.open(ctx, all[0].Plan); err != nil {
			return nil, err
		}
	}

	staged := state.Staged()
	for _, s := range all {
		p, err := r.run.runner.WithEnv(s.Plan)
		if err != nil {
			return nil, err
		}

		s.Source, err = r.db.Table(p, s.OpenRanges(staged))
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// open finds the run's database, given the plan of any of its tables. It does not connect.
func (r *rangeStaging) open(ctx context.Context, table plan.Plan) error {
	runner := r.run.runner
	requested, _ := savedrequest.Decode(r.run.Plan) // without it, there is no URL
	requested = savedrequest.WithURL(runner.Sinks, requested)
	if requested.Source.URL == "" {
		return r.needsJob("the journal does not have the password or route of " + table.Source.Path)
	}

	table.Source.URL = requested.Source.URL
	table.Source.URLEnv = requested.Source.URLEnv
	src, _, err := runner.Catalog.Sources().Find(ctx, table)
	if err != nil {
		return err
	}
	defer source.Close(src)

	began := r.run.Plan.Source.Reached
	if locator, ok := src.(source.Locator); ok && locator.Reached() != began {
		return r.needsJob("this environment does not lead to the database " + began)
	}
	opener, ok := src.(keyranges.Opener)
	if !ok {
		return fmt.Errorf("source %s cannot be read in ranges", table.Source.Path)
	}
	r.db = opener.OpenRanges()
	return nil
}

// needsJob returns the failure of a command that cannot reach the run's database as the job did.
func (r *rangeStaging) needsJob(why string) error {
	next := r.run.Plan.Rerun
	if next != nil {
		next = slices.Concat(next, r.run.runner.Flags)
	}
	return outcome.Failf(outcome.Incomplete, next,
		"run %s cannot continue here, because %s; repeat the job's own command, which keeps the staged rows",
		r.run.ID(), why).Because(cause.NoConnection)
}

func (r *rangeStaging) close() {
	if r.db != nil {
		_ = r.db.Close() // its sessions are idle
	}
}

// An interrupted snapshot has lost much work if it reaches any of these.
const (
	muchRows  = 1_000_000
	muchBytes = 100 << 20
	muchTime  = 10 * time.Minute
)

// suggestKeyRanges names the setting that would have saved the work of a snapshot that has failed.
func suggestKeyRanges(ar *Active, failure error) {
	if _, isBadRow := errors.AsType[*format.DataError](failure); isBadRow || keyranges.Unsupported(ar.Plan) != "" {
		return
	}
	if ar.Plan.SingleUnit() && !ar.Plan.ManyTables() {
		return // there would be no checkpoint to continue from
	}

	staged := ar.State().Totals()
	tookLong := ar.Fresh && ar.runner.Retry.Now().Sub(ar.ID().Began()) >= muchTime
	if staged.Rows >= muchRows || staged.Bytes >= muchBytes || tookLong {
		message.Warnf("starting_over", "an interrupted snapshot must be read again from its start; "+
			"if the export need not be one snapshot, add --set source.consistency=range to make it resumable").
			Log(ar.runner.Log, "run", ar.ID(), "discarded_rows", staged.Rows)
	}
}
