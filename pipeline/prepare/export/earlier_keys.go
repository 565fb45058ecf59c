package export

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// maxLostKeys limits the search for lost keys. verify lists them all.
const maxLostKeys = 500

// reviewEarlierKeys adds a finding for the keys that the state has committed and a destination has
// lost. Restoring a backup loses the latest keys, so the older journals are read only if the
// previous commit is gone.
func (pl *placer) reviewEarlierKeys(ctx context.Context) {
	req := pl.req
	runs, _ := pl.Store.WorkingSet(req.Plan.Name) // beginning the run reports the error
	keys, cause := pl.findLostKeys(ctx, runs, 1)
	if len(keys) == 0 {
		return
	}

	if all, err := pl.Store.Runs(req.Plan.Name); err == nil {
		keys, _ = pl.findLostKeys(ctx, all, maxLostKeys)
	}
	if len(keys) == 0 { // another process has exported them again meanwhile
		return
	}
	pl.findings = append(pl.findings, lostEarlierKeys(req, cause.String(), keys))
}

// droppedKeys returns a finding for the earlier keys whose rows were in a table that the run has
// found missing. It returns nil if reviewEarlierKeys has already made a finding, or if each key of
// the job makes the earlier ones unnecessary.
func (o *opened) droppedKeys(ctx context.Context) ([]health.Finding, error) {
	var dropped []string
	for _, t := range o.all() {
		dropped = append(dropped, t.dropped...)
	}
	if dropped == nil || o.findings != nil || o.req.Key == "" || history.CatchesUp(o.req.Plan) {
		return nil, nil
	}

	exports, err := o.Exports(ctx, history.Scope{Job: o.req.Plan.Name, Plan: &o.req.Plan}, &history.Activity{})
	if err != nil {
		return nil, fmt.Errorf("list the keys of the missing table: %w", err)
	}

	lost := map[string]bool{}
	for _, x := range exports {
		lost[x.Key] = x.State == history.StateLost && x.Rows > 0
	}
	maps.DeleteFunc(lost, func(key string, isLost bool) bool { return !isLost || key == "" || key == o.req.Key })
	if len(lost) == 0 {
		return nil, nil
	}

	keys := slices.Sorted(maps.Keys(lost))
	return []health.Finding{lostEarlierKeys(o.req, outcome.Abbreviate(dropped)+" was dropped", keys[max(0, len(keys)-maxLostKeys):])}, nil
}

// lostEarlierKeys returns the finding for lost keys, with the command that exports them again.
// event is a clause that says what has happened, such as "orders was dropped".
func lostEarlierKeys(req *request.Request, event string, keys []string) health.Finding {
	remedy := fmt.Sprintf("In detail, %s, so it lacks earlier keys. If the source still has their rows, run `%s`", event, reloadCommand(req, keys))
	if slices.ContainsFunc(req.Plan.Sinks, lastRowWins) {
		remedy += ", which reverts newer values, and then apply the later keys again with --again"
	}
	return lostKeysFinding(remedy, keys...)
}

// findLostKeys goes back through runs and collects up to limit keys that a destination has lost,
// stopping at the first key that is intact. It returns them oldest first, with the oldest one's
// loss.
func (pl *placer) findLostKeys(ctx context.Context, runs []runstore.Entry, limit int) (keys []string, cause history.Loss) {
	for _, r := range slices.Backward(runs) {
		if !r.Committed() || r.Open() {
			continue
		}

		s, b := r.View.State, r.Begun()
		otherKey := b.Key != "" && b.Key != pl.req.Key && !slices.Contains(keys, b.Key)
		hasRows := s.Final() && !s.Undone() && s.Totals().Rows > 0
		if !otherKey || !hasRows || b.Again > 0 {
			continue
		}
		then := pl.req.WithSinks(pl.req.Plan.ForKey(b.Key).Sinks)
		if !then.SharesSink(b) || pl.req.Compare(b).OtherValue {
			continue
		}

		action, loss := pl.lossesOf(ctx, then.Plan, s).Decide(history.EarlierKey)
		if action == history.Proceed {
			break
		}
		keys = slices.Insert(keys, 0, b.Key)
		cause = loss
		if len(keys) == limit {
			break
		}
	}
	return keys, cause
}

// lossesOf returns what the destinations have lost of s, the run of an earlier key, unless the new
// run makes up for it. p is the job's plan with the sinks of that key.
func (pl *placer) lossesOf(ctx context.Context, p plan.Plan, s *runstate.State) history.Losses {
	// The job's index is a series of numbered notes at its first destination. If it now ends before
	// the note that the run recorded, that destination was restored.
	h := plan.HistoryOf(s.Begun)
	last := pl.index.Last.Number
	indexWentBack := h != nil && last > 0 && last < h.Index
	if _, tables := p.Records(); !tables && !indexWentBack {
		return nil
	}

	ledger, err := pl.OpenLedger(ctx, p.RowSinks(), false)
	defer ledger.Release()
	var losses history.Losses
	if err == nil {
		losses, err = ledger.OfEarlierKey(ctx, s)
	}
	if err != nil { // the run reports a destination that it cannot use
		pl.Log.Debug("could not check an earlier key", "key", s.Begun.Key, "error", err)
	}

	return slices.DeleteFunc(losses, func(loss history.Loss) bool {
		// Consumers and retention rules may delete a key's files or its own table, but not the newest
		// index notes. Such output therefore counts as lost only after a restore.
		mayBeConsumed := loss.Kind != history.Table || loss.Sink.Template != ""
		restored := indexWentBack && loss.Sink.To == p.Sinks[0].To
		if mayBeConsumed && !restored {
			return true
		}
		return !request.HasAddress(s.Begun, loss.Sink) || history.MakesUpFor(pl.req.Plan, s.Begun, loss.Sink.To)
	})
}

// canListKeys reports whether --keys can name some keys: the source is no pipe, and none has ".." or a comma.
func canListKeys(req *request.Request, keys []string) bool {
	list := strings.Join(keys, ",")
	hasSeparator := strings.Contains(list, "..") || strings.Count(list, ",") >= len(keys)
	return !req.Plan.Source.Capabilities().Piped && !hasSeparator
}

// reloadCommand formats the command that exports keys again. It covers only the first key if --keys
// cannot be used.
func reloadCommand(req *request.Request, keys []string) shell.Words {
	if !canListKeys(req, keys) {
		return req.OverwriteKeyCommand(req.Plan, keys[0], nil)
	}

	without, flags := advice.Overwriting(req.Plan.CommitCheckpoints)
	return req.RunCommand(without, "--keys="+health.KeyList+" %s", flags)
}
