package capture

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// With on_log_gap: copy, a mirror whose source has discarded its log copies all tables again. Unlike
// --resync '*', that takes over no table of another job, and replaces no rows that were there before the job.
//
// Nothing is stored until the first commit after the gap. An interrupted attempt leaves a gap too, so every
// attempt checks the server and decides afresh.

// restoreCaveat is the risk of a copy after a gap.
const restoreCaveat = "Some restores of the source look the same, and the copy then erases the rows that only the mirror has"

// mayBridge reports whether the command may get past a divergence by copying all tables. After a commit of
// its own it may not, because a server that discards its log so soon would have it copy for ever.
func (c *Tracker) mayBridge(p plan.Plan, d *changes.Diverged) bool {
	return d.Discarded && p.Incremental.Changes.CopyOnLogGap && !c.steps.hasCommitted()
}

// planBridge returns request.NeedCopies until the attempt is planned with a copy of every table that the
// job has exported before. It then returns nil, and the log can be restarted.
func (c *Tracker) planBridge(ctx context.Context, j *position.Job, from position.Start, d *changes.Diverged) error {
	// The log may only seem to have a gap, because another process has committed meanwhile.
	if err := j.CheckOvertaken(ctx, from); err != nil {
		return err
	}

	if !c.warnedGap {
		c.warnedGap = true
		copying := "copying all tables again"
		if j.Ledger.ReadOnly {
			copying = "the next run copies all tables again"
		}
		message.Warnf("copying_again", "%s, because %s. %s", copying, d.Log, restoreCaveat).Log(j.Log)
	}

	var stale request.NeedCopies
	for _, t := range c.tables.All {
		if wasExported(t) && !j.Exceptions.Copies[t.Name] {
			stale = append(stale, t.Name)
		}
	}
	if len(stale) > 0 {
		return stale
	}
	return nil
}

// wasExported reports whether a job with a position has exported the table, as it always has its only one.
func wasExported(t *request.Table) bool { return t.Name == "" || t.Record.Position != nil }

// gapAdvice returns the line that an error adds if on_log_gap applies to its divergence.
func gapAdvice(p plan.Plan, d *changes.Diverged) advice.Text {
	switch {
	case !d.Discarded || !history.HasOnlyMirrors(p):
		return advice.Plain("")
	case p.Incremental.Changes.CopyOnLogGap:
		return advice.Plain("\nThe next run copies all tables by itself. The log was lost during this one, so first make the server keep it longer")
	}
	return advice.Textf("\nTo let the job copy by itself after such a gap, add %s. %s", advice.Value("on_log_gap", "copy"), restoreCaveat)
}
