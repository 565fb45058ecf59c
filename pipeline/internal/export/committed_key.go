package export

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/shell"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/internal/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// openSinks is those of a request's sinks that exist.
type openSinks struct {
	plans  []plan.Sink
	open   []*features.Sink
	absent []plan.Sink
}

// openExisting opens sinks without creating any. The caller closes the result even after an error.
func (exporter *Exporter) openExisting(ctx context.Context, all []plan.Sink) (at openSinks, _ error) {
	for _, s := range all {
		sink, err := exporter.Sinks.Open(ctx, s.Place(), false)
		if errors.Is(err, fs.ErrNotExist) {
			at.absent = append(at.absent, s)
		} else if err != nil {
			return at, outcome.DestinationFailure(s.To, err)
		} else {
			at.plans, at.open = append(at.plans, s), append(at.open, sink)
		}
	}
	return at, nil
}

func (at openSinks) close() { _ = sinks.CloseAll(at.open) } // nothing was staged

func (at openSinks) key(req Request) publish.Key {
	return publish.Key{Name: req.Key, Again: req.Again, Sinks: features.Sinks(at.open)}
}

// lookup returns the requested key's mark at row sinks, or nil.
func (at openSinks) lookup(ctx context.Context, req Request) (*publish.Mark, error) {
	if len(at.open) == 0 {
		return nil, nil
	}
	mark, err := at.key(req).Lookup(ctx)
	if mark != nil && len(at.absent) > 0 { // it was committed without the absent sinks
		return nil, &publish.KeyTakenError{Key: req.Key, Again: req.Again, Run: mark.Run}
	}
	return mark, err
}

// followKey returns the result for a key that has a mark, and finishes its export if necessary.
func (exporter *Exporter) followKey(ctx context.Context, req Request, mark *publish.Mark) outcome.Result {
	at, err := exporter.openExisting(ctx, req.Plan.RowSinks())
	defer at.close()
	r := outcome.Result{Job: req.Plan.Name, Key: req.Key}
	if err == nil {
		r, err = exporter.followKeyAt(ctx, req, mark, at)
	}
	if err != nil {
		r = outcome.Result{Job: req.Plan.Name, Key: req.Key}
		r.Failed(err)
	}
	return r
}

func (exporter *Exporter) followKeyAt(ctx context.Context, req Request, mark *publish.Mark, at openSinks) (r outcome.Result, err error) {
	b := mark.State().Begun
	here := exporter.locate(ctx, req, b, at)
	if err := exporter.checkSameExport(ctx, req, mark); err != nil {
		return exporter.unlessSuspended(ctx, req, mark, at, err)
	}
	output, err := exporter.outputOf(ctx, at.open, mark.State(), false)
	if err != nil {
		return r, err
	}
	if output.Loss != "" && (output.Loss != history.RolledBack || !mark.State().Final() || output.Interrupted) {
		return r, exporter.lostKey(req, at.plans[output.Sink], output.Loss)
	}
	if err := exporter.checkKeyHome(ctx, req, at, mark); err != nil {
		return r, err
	}
	if !output.Interrupted {
		if err := exporter.checkKeyTables(ctx, req, mark.State()); err != nil {
			return r, err
		}
	}
	here.Interrupted = output.Interrupted
	if r = exporter.Runner.SettleAt(ctx, mark, here); r.Outcome == runstate.Done || r.Outcome == runstate.Partial {
		if err := output.Seal(ctx, at.open, mark.State(), r.Outcome); err != nil { // a chain's next link needs them
			exporter.Log.Debug("could not record the end of the run", "error", err)
		}
	}
	if run.UnfinishedChain(r) && here.Original != "" {
		return r, here.Unfinished()
	}
	r = exporter.Runner.ContinueExport(ctx, r, run.OptionsFor(req.Plan))
	if output.Loss != "" {
		r.Warnings = append(r.Warnings, fmt.Sprintf("this key stays committed, but %s %s to before it; use --overwrite to export it again", at.plans[output.Sink].To, output.Loss))
	}
	if r.Already && r.Outcome == runstate.Done {
		exporter.warnAboutKey(ctx, req, &r, here.Begun, at)
	}
	return r, nil
}

// checkSameExport fails unless the run that committed the request's key exported the same thing.
func (exporter *Exporter) checkSameExport(ctx context.Context, req Request, mark *publish.Mark) error {
	if err := req.checkDatabase(mark.State().Begun); err != nil || req.samePlan(mark.State().Begun) {
		return err
	}
	return req.unlessRefilled(mark.State().Begun, exporter.Runner.MarkMismatch(ctx, req.located(mark.State().Begun), req.Plan))
}

func (req Request) checkDatabase(b *runstate.Begun) error {
	if differs := req.otherDatabase(b); differs != "" {
		return outcome.Failf(outcome.Usage, "", "key %q is already used: %s. Name each database in its URL, and give each its own key or destination", req.Key, differs)
	}
	return nil
}

// checkKeyHome fails if the sink with the key's marks has lost those after last, which may be nil.
func (exporter *Exporter) checkKeyHome(ctx context.Context, req Request, at openSinks, last *publish.Mark) error {
	key := at.key(req)
	if restored, err := history.HomeRestored(ctx, key, at.open, last); err != nil || !restored {
		return err
	}
	return exporter.lostKey(req, at.plans[slices.Index(key.Sinks, key.Home())], history.Restored)
}

// lostKey returns the failure for a committed key whose rows a sink has lost.
func (exporter *Exporter) lostKey(req Request, at plan.Sink, loss history.Loss) error {
	return outcome.Fail(outcome.NeedsIntervention, exporter.exportAgain(req),
		maybeRefilled{fmt.Errorf("key %q was exported, but destination %s %s, so it lacks those rows. Export the key again", req.Key, at.To, loss)})
}

// exportAgain formats the command that replaces the request's key.
func (exporter *Exporter) exportAgain(req Request) string {
	flags := " --overwrite"
	if req.Plan.CommitCheckpoints {
		flags += " --commit run"
	}
	return exporter.Command("run %s --key %s%s", outcome.JobArguments, shell.Quote(req.Key), flags)
}

// warnAboutKey reports what has become of the source and the output of a committed key.
func (exporter *Exporter) warnAboutKey(ctx context.Context, req Request, r *outcome.Result, b *runstate.Begun, at openSinks) {
	if req.Found == nil {
		r.Warnings = append(r.Warnings, "this key was already exported, and the source no longer exists")
	}
	hint := outcome.RedoHint(b)
	if _, tables := req.Plan.Records(); tables && len(at.absent) > 0 {
		hint = "use --overwrite to refill it"
	}
	if missing := exporter.warnMissing(ctx, b, hint); len(missing) > 0 && !slices.Contains(r.Warnings, missing[0]) {
		r.Warnings = append(r.Warnings, missing...)
	}
}

// reloads decides about a key that the state has committed but that has no mark. Directories may have
// been consumed or expired, so their key stays committed. A table without the records was restored or
// recreated, so its key is exported again.
func (exporter *Exporter) reloads(ctx context.Context, req Request, s *runstate.State, at openSinks, readOnly bool) (bool, error) {
	lacking := slices.DeleteFunc(slices.Clone(at.absent), func(s plan.Sink) bool { return s.Records == nil })
	kept, renewed := false, slices.Clone(lacking)
	for i, sink := range at.open {
		trace, err := publish.EndAt(ctx, sink, s.Begun.Run)
		var loss history.Loss
		if rows := history.LastRows(s); err == nil && trace == publish.Finished && rows != "" {
			loss, err = history.LossAt(ctx, sink, rows)
		}
		if err != nil {
			return false, outcome.DestinationFailure(at.plans[i].To, err)
		}
		if loss != "" {
			return false, exporter.lostKey(req, at.plans[i], loss)
		}
		if kept = kept || trace != publish.NoTrace; trace == publish.NoTrace && at.plans[i].Records != nil {
			if lacking = append(lacking, at.plans[i]); !history.Wrote(s.Begun, sink) {
				renewed = append(renewed, at.plans[i])
			}
		}
	}
	switch {
	case len(lacking) > 0 && kept:
		return false, exporter.lostKey(req, lacking[0], "was restored or recreated")
	case len(lacking) > 0 && readOnly:
		return true, nil
	case len(lacking) > 0:
		return true, exporter.checkEmpty(ctx, req, renewed)
	case len(at.absent) == 0 && !slices.ContainsFunc(at.open, func(sink *features.Sink) bool { return !history.Wrote(s.Begun, sink) }):
		if err := exporter.checkKeyHome(ctx, req, at, nil); err != nil {
			return false, err
		}
	}
	if !s.Final() {
		return false, outcome.Failf(outcome.NeedsIntervention, exporter.exportAgain(req), "key %q was exported in part, and its commit records are gone. Export it again", req.Key)
	}
	return false, nil
}

// checkEmpty fails if an appended table with a new ID has rows, since it may have lost only its records.
func (exporter *Exporter) checkEmpty(ctx context.Context, req Request, tables []plan.Sink) error {
	for _, s := range tables {
		if !s.Appends() {
			continue
		}
		table, err := exporter.Sinks.Open(ctx, s.Place(), true)
		if errors.Is(err, stage.ErrRefused) || errors.Is(err, fs.ErrNotExist) {
			continue // it does not exist, and the run creates it or says so
		} else if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		populated := false
		if table.Populated != nil {
			populated, err = table.Populated.HasRows(ctx)
		}
		if err = errors.Join(err, table.Close()); populated || errors.Is(err, stage.ErrUnverifiable) {
			return outcome.Failf(outcome.NeedsIntervention, exporter.exportAgain(req), "key %q was exported to %s, which has lost its commit records but may still have the rows. "+
				"Restore the records or, if the key's rows are not in the table, export it again", req.Key, s.To)
		}
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
	}
	return nil
}
