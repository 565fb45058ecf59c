package capture

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The log cannot be read twice, so whatever a destination lacks is repaired by a new copy of the
// table. A table that needs such a copy has diverged.
//
// In a job of many tables, each table (member) has a position of its own beside the job's. Its High
// is the place in the log where the table was first copied, or "" once a commit has left the table
// out and so has skipped its changes.

// listTables finds the tables of the current batch.
func (c *Tracker) listTables(ctx context.Context, from position.Start) error {
	if err := c.tables.List(ctx, from.At.Tables, from.Previous); err != nil || len(c.tables.Members()) > 0 {
		return err
	}

	// A single-table job has no members, so its table must be looked up in the batch.
	listing, err := c.batch.List(ctx)
	if err != nil {
		return err
	}
	if len(listing.Tables) != 1 {
		return outcome.Failf(outcome.Usage, nil, "cannot find the table %s; check its name, and add its schema",
			c.tables.Root.Plan.Source.Table).Because(cause.MissingTable)
	}
	if unreadable := listing.Tables[0].Unreadable; unreadable != nil {
		return outcome.Fail(outcome.Usage, nil, unreadable).Because(cause.Privilege)
	}

	only := c.tables.All[0]
	only.Listed = listing.Tables[0]
	only.Joins = c.request.From == nil && !c.request.Restart
	return nil
}

// recordTables updates the members' positions for the current window, which begins after low.
func (c *Tracker) recordTables(tables *request.Tables, low string) {
	for _, t := range tables.Members() {
		if t.Copy.Phase == plan.CopyWaiting {
			skipWindow(&t.Record)
			continue
		}

		// The first run of a copy in place has no rows that would supersede those of earlier runs.
		t.Joins = t.Record.Position == nil
		startsAfresh := t.Joins || t.Copied && t.Copy.InPlace
		if startsAfresh || t.Record.Position.High == "" {
			t.Record.Position = &plan.TablePosition{Cursor: runstate.LogCursor, High: c.window.Text, Run: t.Run}
			t.Plan.OnEmpty = plan.EmptyWrite // write the table's schema even if it has no rows
		}
		t.Range = &runstate.Position{Cursor: runstate.LogCursor, Low: low, High: c.window.Text}
	}

	for i := range tables.Absent {
		skipWindow(&tables.Absent[i])
	}
}

// skipWindow records that a table misses the current window, so that it is copied when it returns.
func skipWindow(r *plan.TableRecord) {
	if r.Position != nil {
		r.Position = &plan.TablePosition{Cursor: runstate.LogCursor}
	}
}

// chooseCopies adds to the request the tables that --resync or an earlier attempt wants copied. It
// checks that the destinations belong to the job, and returns *changes.Diverged if further tables
// need a copy, for example because their destinations lack earlier changes.
func (c *Tracker) chooseCopies(ctx context.Context, j *position.Job, from position.Start) error {
	resynced, err := c.resyncedTables(j)
	if err != nil {
		return err
	}
	c.steps.resume(&c.request, c.tables, from.At.Unfinished, resynced)

	var partial map[string]bool
	if from.Partial {
		partial = j.Ledger.LostTables(ctx, from.Previous.Begun)
	}

	isRefiltered := refilteredSince(j, from.Previous)

	var mu sync.Mutex           // guards gaps, c.foreign and c.freshness
	gaps := map[string]string{} // why a table needs a copy, by Ref
	err = request.Each(ctx, c.tables.All, func(ctx context.Context, t *request.Table) error {
		check := tableCheck{
			Table:    t,
			known:    c.tables.Known[t.Name],
			previous: from.Previous,
			resynced: resynced[t],
			copied:   c.request.Copy[t.Listed.Ref],
			partial:  partial[t.Name],
			owned:    map[string]int{},

			refiltered: isRefiltered(t),
		}
		gap, err := check.run(ctx, j.Ledger)

		mu.Lock()
		defer mu.Unlock()
		if gap != "" {
			gaps[t.Listed.Ref] = gap
		}
		c.freshness.claims[t] = check.owned
		if gap != "" && !check.wasLeftOut() {
			c.freshness.damaged = append(c.freshness.damaged, t)
		}
		if foreign, ok := errors.AsType[*foreignMirror](err); ok {
			c.foreign = append(c.foreign, foreign)
		}
		return err
	})

	// If other jobs own some mirrors, stop a new job as a whole. Postponing those tables is no help,
	// since the remedy changes the names of all its tables.
	if len(c.foreign) > 0 && c.request.From == nil {
		return c.refuseFirstRun(ctx, j)
	}

	if err == nil && len(c.request.Copy) > 0 {
		err = c.addReferrers(ctx, j, gaps)
	}
	if err == nil && len(gaps) > 0 {
		return &changes.Diverged{Tables: gaps}
	}
	return err
}

// refilteredSince returns a function that reports whether a table has another filter than in a commit, which may be nil.
func refilteredSince(j *position.Job, commit *runstate.State) func(*request.Table) bool {
	similar := request.Similarity{SameFilter: true}
	if commit != nil {
		similar = j.Compare(commit.Begun)
	}

	return func(t *request.Table) bool {
		if similar.SameFilter || t.Name == "" {
			return !similar.SameFilter
		}
		return t.Record.Position != nil && request.FiltersDiffer(j.Plan, similar.Plan, t.Listed.Name)
	}
}

// resyncedTables returns the tables that --resync matches.
func (c *Tracker) resyncedTables(j *position.Job) (map[*request.Table]bool, error) {
	patterns, err := tablename.ParseAll(j.Plan.Incremental.Changes.Resync)
	if err != nil {
		return nil, outcome.Fail(outcome.Usage, nil, err).Because(cause.Arguments)
	}

	resynced := map[*request.Table]bool{}
	for _, pattern := range patterns {
		matched := false
		for _, t := range c.tables.All {
			if pattern.Match(t.Listed.Name) {
				resynced[t] = true
				matched = true
			}
		}
		if !matched && len(j.Exceptions.Postponed) == 0 { // the pattern might match a postponed table
			return nil, outcome.Failf(outcome.Usage, nil, "--resync %s matches none of the job's tables", pattern).
				Because(cause.UnmatchedPattern)
		}
	}
	return resynced, nil
}

// planCopies returns request.NeedCopies for the diverged tables, which makes the command start over
// and copy them. If the job may not copy them by itself, it returns a failure that asks for
// --resync.
func (c *Tracker) planCopies(ctx context.Context, j *position.Job, from position.Start, d *changes.Diverged) error {
	// The tables may only seem to have diverged, because another process has committed meanwhile.
	if err := j.CheckOvertaken(ctx, from); err != nil {
		return err
	}
	if err := c.freshness.withdraw(ctx, c.freshness.damaged); err != nil {
		return err
	}
	if err := c.addReferrers(ctx, j, d.Tables); err != nil {
		return err
	}

	var stale request.NeedCopies
	for _, t := range c.tables.All {
		reason := d.Tables[t.Listed.Ref]
		if reason == "" {
			continue
		}
		job := tablechange.JobOf(t.Plan, j.Exceptions.Copies[t.Name]) // a copy that diverges is not repeated
		if tablechange.Plan(tablechange.Input{Job: job, Evidence: reason}).Action != tablechange.Copy {
			return c.divergenceError(j, d)
		}
		stale = append(stale, t.Name)
	}
	if len(stale) == 0 {
		return c.divergenceError(j, d)
	}

	copying := "copying a table again"
	if j.Ledger.ReadOnly {
		copying = "the next run copies a table again"
	}
	for _, table := range slices.Sorted(maps.Keys(d.Tables)) {
		message.Warnf("copying_again", "%s, because %s", copying, d.Tables[table]).Log(j.Log, "table", table)
	}
	return stale
}

// resyncCommand returns the command that copies some tables, along with those that this run copies.
func (c *Tracker) resyncCommand(req *request.Request, tables ...string) shell.Words {
	if !req.Plan.ManyTables() {
		return position.ResyncCommand(req.Env)
	}

	tables = slices.AppendSeq(tables, maps.Keys(c.request.Copy))
	slices.Sort(tables)
	return position.ResyncCommand(req.Env, slices.Compact(tables)...)
}

// divergenceError returns the failure that asks the user to copy the diverged tables again, or all
// tables if the log as a whole is unusable.
func (c *Tracker) divergenceError(j *position.Job, d *changes.Diverged) error {
	next, effect := c.restartCommand(j.Env)
	if d.Log == "" {
		next = c.resyncCommand(&j.Request, slices.Collect(maps.Keys(d.Tables))...)
		effect = position.ResyncEffect
	}
	return outcome.Failf(outcome.NeedsIntervention, next,
		"%w\nNothing was exported, because the changes in the log are not enough to bring the destination up to date. %s%s",
		d, effect, gapAdvice(j.Plan, d)).Because(cause.NeedsCopy)
}

// restartCommand returns the command that starts again after a gap in the log, and says what it replaces.
func (c *Tracker) restartCommand(env *process.Env) (command shell.Words, effect string) {
	command = position.ResyncCommand(env)
	if c.subscription != nil {
		command = slices.Concat(command, c.subscription.RestartFlags())
	}

	effect = position.ResyncEffect
	if len(c.foreign) > 0 {
		effect += ". It also takes over these tables and deletes their rows, unless you exclude them first: " + describeForeign(c.foreign)
	}
	return command, effect
}

// Reserve fails if the destination of a table's first copy has rows that the copy would not replace.
// Otherwise it marks the mirrors that the run is going to replace as incomplete, and takes over those of
// other jobs.
func (c *Tracker) Reserve(ctx context.Context, records *history.Scanner, at position.Placement) (position.Placement, error) {
	if err := c.checkFirstCopies(ctx, records, at.Tables.All); err != nil {
		return at, err
	}
	if err := c.freshness.withdrawCopies(ctx); err != nil {
		return at, err
	}
	return at, request.Each(ctx, at.Tables.All, takeOver)
}

// checkFirstCopies fails if a table that is new to the job has a destination that already has rows,
// or may have. Unlike a copy that was asked for, a first copy does not remove earlier rows.
func (c *Tracker) checkFirstCopies(ctx context.Context, records *history.Scanner, tables []*request.Table) error {
	return request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		if !t.Joins || c.request.Copy[t.Listed.Ref] {
			return nil
		}

		resync := position.ResyncCommand(t.Env, t.Listed.Ref)
		if c.request.From == nil { // in a first run, the other tables are likely to need --resync too
			resync = position.ResyncCommand(t.Env)
		}

		for i, s := range t.Plan.RowSinks() {
			var populated bool
			var err error
			if s.Mirrors() {
				populated, err = t.Open[i].Populated.HasRows(ctx)
			} else if t.Name != "" { // a single-table job's sinks were checked in the search for its position
				var manifests []*publish.Manifest
				manifests, err = records.Manifests(ctx, s)
				populated = slices.ContainsFunc(manifests, func(m *publish.Manifest) bool { return m.Rows > 0 })
			}

			if populated || errors.Is(err, stage.ErrUnverifiable) {
				return outcome.Failf(outcome.Usage, nil,
					"%s already has rows, which the log cannot bring up to date. Choose another destination, or start with `%s`. %s",
					s.To, resync, position.ResyncEffect).Because(cause.NoPosition)
			}
			if err != nil {
				return outcome.DestinationFailure(s.To, err)
			}
		}
		return nil
	})
}
