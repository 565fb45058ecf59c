package export

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// lookUpKey returns the commit record (mark) of a request's key, or nil. It also returns the ledger
// that it has opened to read the destinations, which the caller releases even after an error.
func (exporter *Exporter) lookUpKey(ctx context.Context, req *request.Request, readOnly bool) (*history.Ledger, *publish.Mark, error) {
	ledger, err := exporter.OpenLedger(ctx, req.Plan.RowSinks(), readOnly)
	if err != nil {
		return ledger, nil, err
	}
	mark, err := ledger.Lookup(ctx, req.Key, req.Again)
	return ledger, mark, err
}

// findMark returns the commit record of a request's key, or nil. It modifies nothing.
func (exporter *Exporter) findMark(ctx context.Context, req *request.Request) (*publish.Mark, error) {
	ledger, mark, err := exporter.lookUpKey(ctx, req, true)
	defer ledger.Release()
	return mark, err
}

// committedMark returns the commit record that already satisfies the request. It returns nil if
// there is none, if it cannot be read, or if the mode does not commit once per key.
func (exporter *Exporter) committedMark(ctx context.Context, req *request.Request) *publish.Mark {
	if wantsKeyOnce(req) {
		if mark, err := exporter.findMark(ctx, req); err == nil {
			return mark
		}
	}
	return nil
}

// followKey returns the result for a key that has a mark, and finishes its export if necessary.
func (c *command) followKey(ctx context.Context, mark *publish.Mark) (r outcome.Result) {
	ledger, err := c.OpenLedger(ctx, c.req.Plan.RowSinks(), false)
	defer ledger.Release()
	if err == nil {
		r, err = c.followKeyAt(ctx, ledger, mark)
	}
	if err != nil {
		return outcome.FailedExport(c.spec.Name, c.req.Key, err)
	}
	return r
}

// followKeyAt does the work of followKey with an open ledger. It checks that the committed run is
// the requested export and that the destinations still have it, and then finishes that run.
func (c *command) followKeyAt(ctx context.Context, ledger *history.Ledger, mark *publish.Mark) (r outcome.Result, _ error) {
	req, b := c.req, mark.State().Begun
	here := c.locate(ctx, req, b, ledger)
	if c.redoesEmpty(mark.State()) {
		return r, errRedoEmpty
	}
	if err := c.checkSameExport(ctx, b); err != nil {
		return c.adoptIfSuspended(ctx, ledger, mark, err)
	}
	presence, err := c.checkKey(ctx, ledger, mark)
	if err != nil {
		return r, err
	}

	// Finish the run if necessary, and make sure that the destinations have notes of its end. In a
	// chain (an export that commits each checkpoint as a run), the next run needs those notes.
	here.Interrupted = presence.Interrupted
	r = c.Runner.SettleAt(ctx, mark, here)
	if r.Outcome == runstate.Done || r.Outcome == runstate.Partial {
		if err := ledger.Seal(ctx, presence, b, r.Outcome); err != nil {
			c.Log.Debug("could not record the end of the run", "error", err)
		}
	}

	// Export the rest of a chain, unless the destination is a copy of the one where it began.
	if run.UnfinishedChain(r) && here.Original != "" {
		return r, here.Unfinished()
	}
	r = c.Runner.ContinueExport(ctx, r, run.OptionsFor(req.Plan))

	for _, loss := range presence.Losses {
		remedy := fmt.Sprintf("This key stays committed, but %s %s to before it; use --overwrite to export it again",
			loss.Sink.To, loss.State)
		r.Findings = append(r.Findings, lostKeysFinding(remedy, req.Key))
	}
	if r.Already && r.Outcome == runstate.Done {
		c.warnAboutKey(ctx, ledger, here.Begun, &r, true)
		return r, c.reportEmptied(ctx, mark.State(), &r)
	}
	return r, nil
}

// checkKey returns what the destinations still have of a committed key, and fails if that is too little.
func (c *command) checkKey(ctx context.Context, ledger *history.Ledger, mark *publish.Mark) (history.Presence, error) {
	presence, err := ledger.OfKey(ctx, ledger.Key(c.req.Key, c.req.Again), mark)
	if err != nil {
		return presence, err
	}
	return presence, refuseKey(c.req, presence.Losses)
}

// checkSameExport fails unless the run that committed the request's key exported the same thing.
func (c *command) checkSameExport(ctx context.Context, b *runstate.Begun) error {
	if err := checkDatabase(c.req, b); err != nil || c.req.SamePlan(b) {
		return err
	}
	return planMismatch(c.req, b, c.Runner.MarkMismatch(ctx, c.req.Located(b), c.req.Plan))
}

// checkDatabase fails if the key's run b read another database through the same URL, or read as
// another user who may see other rows.
func checkDatabase(req *request.Request, b *runstate.Begun) error {
	if differs := req.OtherDatabase(b); differs != "" {
		return outcome.Failf(outcome.Usage, nil,
			"key %q is already used: %s. Name each database in its URL, and give each its own key or destination",
			req.Key, differs).Because(cause.OtherDatabase)
	}
	return req.CheckUser(b)
}

// refuseKey returns the failure for the losses that history.Decide does not accept for a key, or
// nil. In a job of many tables, the failure names every affected table. Otherwise it names only the
// first destination, because the suggested command is the same for the others.
func refuseKey(req *request.Request, losses history.Losses) error {
	var errs []error
	for _, loss := range losses {
		if loss.Action(history.Keyed) != history.Refuse {
			continue
		}
		if loss.Sink.Under == "" { // not a table of many
			return lostKeyError(req, loss)
		}
		errs = append(errs, lostKeyError(req, loss))
	}
	return outcome.Combine(errs)
}

// lostKeyError returns the failure for a committed key whose rows or records a destination has lost.
func lostKeyError(req *request.Request, loss history.Loss) error {
	if loss.State == history.UnrecordedWithRows {
		return outcome.Failf(outcome.NeedsIntervention, overwriteCommand(req), "key %q was exported to %s, which %s. "+
			"Restore the records or, if the key's rows are not in the table, export it again", req.Key, loss.Sink.To, loss.State).Because(cause.LostRows)
	}
	return outcome.Fail(outcome.NeedsIntervention, overwriteCommand(req),
		unlessPresent{fmt.Errorf("key %q was exported, but %s, so it lacks those rows. Export the key again", req.Key, loss)}).Because(cause.LostRows)
}

// overwriteCommand formats the command that replaces the request's key.
func overwriteCommand(req *request.Request) shell.Words {
	return req.OverwriteKeyCommand(req.Plan, req.Key, nil)
}

// warnAboutKey reports in r if the source or the manifests of a committed key are gone. A consumer
// may take manifests, so a missing one is only a warning. It becomes a finding if a whole
// destination is gone too, or the key's commit record is (hasMark is false).
func (c *command) warnAboutKey(ctx context.Context, ledger *history.Ledger, b *runstate.Begun, r *outcome.Result, hasMark bool) {
	if c.req.Found == nil && !errors.Is(c.missing, stage.ErrRefused) {
		r.Warn(message.Notef("source_gone", "this key was already exported, and the source no longer exists"))
	}

	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()
	var missing []string
	isTaken := hasMark && len(ledger.Absent) == 0
	for _, loss := range ledger.MissingManifests(ctx, b) {
		if loss.Action(history.Keyed) == history.Warn {
			missing = append(missing, loss.Sink.To)
			isTaken = isTaken && loss.State != history.Replaced
		}
	}
	if len(missing) == 0 {
		return
	}

	// Nothing is lost if clinkctl itself has deleted the output, as forget does.
	if c.Forgotten(ctx, b) {
		gone := c.Runner.WarnGone(ctx, b)
		if !r.Reports(run.DeletedOutput) {
			r.Warn(gone...)
		}
		return
	}

	hint := outcome.RedoHint(b)
	if _, tables := c.req.Plan.Records(); tables && len(ledger.Absent) > 0 {
		hint = "use --overwrite to refill it"
	} else if outcome.OverwriteRedoes(b) {
		hint = "to export it again, run `" + overwriteCommand(c.req).String() + "`"
	}
	f := lostKeysFinding(fmt.Sprintf("Check with `%s`; %s", c.Command("verify %s", b.Job), hint), c.req.Key)
	f.Cause = "it was already exported, but its manifest is gone from " + outcome.Abbreviate(missing) + ", and the data may be too"
	if isTaken {
		r.Warn(message.Warnf("taken_output", "%s", f.String()))
	} else {
		r.Findings = append(r.Findings, f)
	}
}
