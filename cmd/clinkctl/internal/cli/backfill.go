package cli

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/runstate"
)

// backfill is run with --keys. Each key takes the same path as run with --key.
type backfill struct {
	app     *app
	cmd     *cobra.Command
	first   request
	keys    []keyRequest
	began   time.Time
	signals chan os.Signal // also receives the signals that arrive between two keys
	bar     *ui.KeysBar    // nil if progress is not a bar

	results []outcome.Result          // the latest of each run, including interrupted runs of other keys
	own     map[string]outcome.Result // of each key that was started
	stopped string                    // why the remaining keys are not started
}

func runBackfill(a *app, cmd *cobra.Command, opts runFlags, s *config.Settings, w session) (err error) {
	b := &backfill{
		app:     a,
		cmd:     cmd,
		began:   a.wiring.Now(),
		signals: make(chan os.Signal, 1),
		own:     map[string]outcome.Result{},
	}
	b.first, b.keys, err = a.parseBackfill(cmd, opts, s, w)
	if err != nil {
		return err
	}

	if opts.dryRun {
		b.assignInterrupted()
		return b.printPlans()
	}

	if b.first.temporal == nil {
		if err := b.first.session.state.probe(outcome.Unavailable); err != nil {
			return err
		}
	}

	signal.Notify(b.signals, stopSignals()...)
	defer signal.Stop(b.signals)
	b.bar = ui.NewKeysBar(a.err, b.first.session.progress, b.first.job.Plan.Name, len(b.keys), a.wiring.Now)

	b.assignInterrupted()
	done := b.announce()
	b.runKeys()
	done()

	results := b.results
	if len(b.own) < len(b.keys) {
		// This result goes first, because the last result supplies the number of rows.
		rest := outcome.Result{Job: b.first.job.Plan.Name, Code: outcome.Unavailable, Reason: "some keys were not started: " + b.stopped}
		results = append([]outcome.Result{rest}, results...)
	}
	a.conclude(b.first.session, results, a.wiring.Now().Sub(b.began))
	return b.printSummary()
}

// announce records the keys in the state, so that an interruption leaves a finding. Call done after the last.
func (b *backfill) announce() (done func()) {
	var keys []string
	for _, o := range b.keys {
		keys = append(keys, o.key)
	}

	p := b.first.job.Plan
	given := b.app.jobArguments(b.cmd, p, "again", "overwrite", ownsFlag)
	command := given.Run().With("--keys=" + health.KeyList).In(given.Dir)
	request := attempts.Request{Plan: p, Key: b.first.key, Again: b.first.again}
	return b.app.engine(b.first.session.state).Attempts().Announce(request, keys, command.String())
}

func (b *backfill) runKeys() {
	var previous outcome.Result // of the last key that was not skipped
	for _, o := range b.keys {
		if b.interrupted() {
			return
		}
		results := b.runKey(o)
		if len(results) == 0 {
			return
		}
		b.add(o.key, results)
		b.printKey(results)

		r := results[len(results)-1]
		// If two keys fail with the same text, the error is not about either key, and every
		// remaining key would fail in the same way.
		if r.Code == outcome.Usage && r.Error == previous.Error && !strings.Contains(r.Error, o.key) {
			b.stopped = "two keys failed with the same configuration error"
		}
		if !r.Already && r.LaterKey == "" {
			previous = r
		}
	}
}

// interrupted reports whether no further key may start, and notes why.
func (b *backfill) interrupted() bool {
	deadline := b.first.session.deadline
	switch {
	case len(b.signals) > 0:
		b.stopped = "interrupted by a signal"
	case !deadline.IsZero() && !b.app.wiring.Now().Before(deadline):
		b.stopped = "--timeout expired"
	}
	return b.stopped != ""
}

// runKey returns a key's results, of which the last is its own, or none if it was not started.
func (b *backfill) runKey(o keyRequest) (results []outcome.Result) {
	a := b.app
	o.session.backfill = b
	if b.bar != nil {
		o.session.progress = ui.ProgressNone
		hideBar := b.bar.Show(o.key, len(b.own), len(b.outcomes().Failed))
		defer hideBar()
	}

	// Collect the workflow's results instead of printing them. If it cannot be started, the code
	// below records the error as the key's failure.
	if o.temporal != nil && o.err == nil {
		a.collect = func(r []outcome.Result) { results = r }
		defer func() { a.collect = nil }()
		o.err = runOnTemporal(a, b.cmd, o.request, false)
		if o.err == nil {
			return results
		}
		b.stopped = "the workflow could not be started"
	}

	return a.execute(b.cmd, o.session, func(ctx context.Context, e *pipeline.Engine) []outcome.Result {
		if o.err != nil {
			return []outcome.Result{b.failure(e, o)}
		}
		if b.interrupted() { // a signal may have arrived just before execute began to listen
			return nil
		}
		b.bar.Follow(e.Progress)
		return e.Run(ctx, a.withRerun(b.cmd, o.request), o.key, o.again)
	})
}

// failure records a key that has failed before it could ask for its export, and returns its result.
func (b *backfill) failure(e *pipeline.Engine, o keyRequest) outcome.Result {
	p := b.first.job.Plan
	r := failedCommand(p.Name, o.err)
	r.Key = o.key

	if err := e.Attempts().RecordUnplanned(attempts.Unplanned{Result: r, Keys: []string{o.key}, Plan: &p, Again: b.first.again}); err != nil {
		message.Warnf("not_recorded", "cannot record this attempt for status").Log(b.app.log, "error", err)
	}
	return r
}

// add records the results of one key. Each key first finishes the job's interrupted runs, so it can
// change the outcome of an earlier key, or finish or abort the run of a later one.
func (b *backfill) add(key string, results []outcome.Result) {
	for i, r := range results {
		// A later result of a run replaces the earlier one.
		isSameRun := func(o outcome.Result) bool { return r.Run != "" && o.Run == r.Run }
		if j := slices.IndexFunc(b.results, isSameRun); j >= 0 {
			r.Already = r.Already && b.results[j].Outcome != runstate.Done
			b.results = slices.Delete(b.results, j, j+1)
		}

		isOwn := i == len(results)-1
		isOfEarlierKey := isSameRun(b.own[r.Key])
		failedOrCommitted := r.Code != outcome.Done || r.Outcome == runstate.Done
		if isOwn {
			b.results = slices.DeleteFunc(b.results, func(o outcome.Result) bool { return o.Key == key && o.Outcome == runstate.Aborted })
			b.own[key] = r
		} else if isOfEarlierKey && failedOrCommitted {
			b.own[r.Key] = r
		}
		b.results = append(b.results, r)
	}
}
