package position

import (
	"cmp"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// cursors is the Tracker for a database source. Each table's position is the highest exported value
// of its cursor column. In a job of many tables, the tables are called members, and a member
// without a cursor is exported whole by every run.
type cursors struct {
	singleRun
	notices []message.Message // about the rows that the latest step leaves for a later run
}

// cursor is the state of one table while its position advances.
type cursor struct {
	*request.Table
	last    *committedRange   // the range that ends at the position, or nil
	chosen  bool              // the position is a starting point that the user has chosen
	held    *cursorcheck.Hold // the rows that cannot be exported yet, or nil
	recent  int64             // the number of rows that are younger than the lag
	changed bool              // the position must be committed even without new rows
	idle    bool              // the run leaves the table out
}

// Advance takes a snapshot of the source, and returns the step that reads each table's new rows.
func (t *cursors) Advance(ctx context.Context, j *Job, from Start) (Step, error) {
	step := j.Stay(from)
	err := t.advance(ctx, j, &step, from)
	return step, err
}

// Close reports the rows that are left for a later run.
func (t *cursors) Close(_ context.Context, _ *request.Request, r *outcome.Result) {
	if r.Code == outcome.Done {
		r.Warn(t.notices...)
	}
}

// advance takes a snapshot of the source, finds each table's range of new rows, and stores
// the new positions in step. It leaves the tables that have nothing to do out of the run.
func (t *cursors) advance(ctx context.Context, j *Job, step *Step, from Start) error {
	ctx = cursorcheck.WithStop(ctx, j.Stop)
	tables := step.Tables
	if err := j.ListTables(ctx, tables, from); err != nil {
		return err
	}
	if err := tables.TakeSnapshot(ctx); err != nil {
		return err
	}

	var all []*cursor
	for _, table := range tables.All {
		all = append(all, loadCursor(table, from))
	}
	if err := request.Each(ctx, all, func(ctx context.Context, c *cursor) error { return c.advance(ctx) }); err != nil {
		return err
	}

	step.Changed = step.Changed || len(j.Missing) > 0
	for _, c := range all {
		c.store(step)
	}
	t.notices = heldNotices(all)

	// Leave out the tables without new rows, unless they are new to the job or have been altered.
	if err := request.Each(ctx, all, func(ctx context.Context, c *cursor) error { return c.checkIdle(ctx, j, from) }); err != nil {
		return err
	}
	idle := map[*request.Table]bool{}
	for _, c := range all {
		idle[c.Table] = c.idle
	}
	tables.LeaveOut(func(table *request.Table) bool { return idle[table] })
	for _, table := range tables.Left {
		table.WarnAboutSource()
	}

	step.To.Tables = tables.Records()
	step.Found = len(tables.All) > 0
	return nil
}

// checkIdle decides whether the run copies a table that has advanced, and whether it leaves it out.
func (c *cursor) checkIdle(ctx context.Context, j *Job, from Start) error {
	readsFromBeginning := c.Range != nil && c.Range.Low == ""
	c.Copied = j.Exceptions.Copies[c.Name] || readsFromBeginning

	hasEmptyRange := c.Range != nil && c.Range.Low == c.Range.High
	if !hasEmptyRange || c.Joins {
		return nil
	}
	altered, err := mayBeStale(ctx, c.Table, from.Previous)
	if err != nil {
		return err
	}
	c.idle = !altered

	// An altered table stays in the run. Record the run's empty range, because the next run compares
	// the rows in the recorded range with the number that this run has read.
	if altered {
		c.Record.Position.Low, c.Record.Position.Run = c.Range.Low, j.Run
	}
	return nil
}

// loadCursor returns the cursor of a table at the position from.
//
// A member's position is already in t.Record. The position of a job's only table, whose name is "",
// is stored as the job's own. loadCursor copies it to t.Record, so that both advance alike.
func loadCursor(t *request.Table, from Start) *cursor {
	if t.Name == "" {
		at := from.At
		t.Record.Position = &plan.TablePosition{Cursor: at.Cursor, High: at.High, Accepted: at.Accepted, Losses: at.Losses}
		if at.Last != nil {
			last := cmp.Or(plan.HistoryOf(at.Last.Begun), &plan.History{})
			t.Record.Position.Highest, t.Record.Position.Lowest = last.Highest, last.Lowest
			t.Record.Position.Identity = last.Identity
		}
		return &cursor{Table: t, last: rangeOf(at.Last), chosen: from.Previous == nil || t.Exceptions.Copies[""] || t.Plan.Overwrite}
	}

	c := &cursor{Table: t, chosen: t.Joins, changed: t.HasNewLoss}
	if p := t.Record.Position; p != nil && !t.Joins {
		c.last = &committedRange{run: p.Run, low: p.Low, high: p.High, from: p.Low, read: p.Read}
	}
	return c
}

// store adds the cursor's findings to a step. For a job's only table, it also copies the advanced
// position back from the table's record, reversing loadCursor.
func (c *cursor) store(step *Step) {
	p := c.Record.Position
	if p == nil {
		return
	}

	step.Changed = step.Changed || c.changed
	step.Cursors[c.Name] = request.CursorFindings{Losses: p.Losses, Held: c.held}
	if c.Name == "" {
		h := &step.History
		step.Low, step.To.High = c.Range.Low, c.Range.High
		h.Losses = p.Losses
		h.Accepted = p.Accepted
		h.Highest, h.Lowest = p.Highest, p.Lowest
		h.Identity = p.Identity
	}
}

// advance restricts the table's snapshot to the rows after its position, and moves the position in
// the table's record past those rows. It does nothing for a table without a cursor.
func (c *cursor) advance(ctx context.Context) error {
	at := c.Record.Position
	if at == nil {
		return nil
	}

	same, err := CheckReturned(ctx, c.Table)
	if err != nil {
		return err
	}
	windowed, ok := c.Source.(source.Windowed)
	if !ok {
		return outcome.Failf(outcome.Usage, nil, "%s needs a database source", advice.Value("incremental", "cursor")).
			Because(cause.UnsupportedMode)
	}

	low := at.High
	high, err := c.window(ctx, windowed)
	if err == nil {
		err = c.checkIdentity(ctx, windowed, high)
	}
	if err != nil {
		return outcome.SourceFailure(err)
	}

	c.Range = &runstate.Position{Cursor: at.Cursor, Low: low, High: high}
	found := high != low
	if found {
		// These fields describe a source that is behind the position, which no longer applies.
		at.Accepted, at.Highest = "", ""
	}
	if found || c.Joins || c.changed {
		at.Low, at.High = low, high
		at.Run = c.Run
		at.Read = 0
	}

	// A table that was missing counts as back once it has the exported rows or new ones. An empty
	// table may yet be filled below its position, so later runs must check it again.
	canContinue := same || found
	if c.Record.Missing != "" && canContinue {
		message.Warnf("returned_table", "the table is back in the source, and continues after its position").
			Log(c.Log, "cursor", at.Cursor, "position", low)
		c.Record.Missing = ""
		c.changed = true
	}
	return nil
}

// CursorRefusal returns the failure of a single-table job whose cursor column is missing, has an
// unusable type or needs a time zone. It returns nil for any other job or problem.
func CursorRefusal(ctx context.Context, req *request.Request) error {
	checker, checks := req.Source.(cursorcheck.Checker)
	if !checks || req.Plan.Source.Cursor == nil {
		return nil
	}

	_, err := checker.CheckPosition(ctx, cursorcheck.Position{})
	if !errors.Is(err, stage.ErrRefused) {
		return nil
	}
	return outcome.SourceFailure(err)
}

// ListTables lists the job's tables, and checks that each member can continue from its position. A
// member that has a cursor but no position yet gets its starting position.
func (j *Job) ListTables(ctx context.Context, tables *request.Tables, from Start) error {
	if err := tables.List(ctx, from.At.Tables, from.Previous); err != nil {
		return err
	}
	return request.Each(ctx, tables.Members(), func(ctx context.Context, t *request.Table) error {
		switch at, column := t.Record.Position, t.Plan.Source.Cursor; {
		case column == nil:
			t.Record.Position = nil
			return nil
		case j.Plan.Overwrite:
			t.Record.Missing = ""
			startMember(t)
			return nil
		case at == nil:
			return j.join(ctx, t)
		case at.Cursor != column.Column:
			return outcome.Failf(outcome.Usage, nil,
				"it is exported by cursor %q, which cannot change to %q; restore the old cursor, or give the new cursor a starting value with `%s`%s",
				at.Cursor, column.Column, t.MoveCommand(t.Name, "VALUE"), j.orOverwrite()).
				Because(cause.OtherCursor)
		}

		if j.Exceptions.Copies[t.Name] {
			rewindMember(t)
		}

		// Check that the destinations still have the rows that the position has passed.
		at := t.Record.Position
		rows, err := j.checkMember(ctx, t, at)
		t.Populated = rows.Populated
		if !j.Exceptions.Copies[t.Name] {
			at.Losses, t.HasNewLoss = addEmptied(at.Losses, rows.RowCheck)
		}
		if rows.lost == nil {
			return err
		}
		return outcome.Failf(outcome.NeedsIntervention, t.MoveCommand(t.Name, plan.StartBeginning),
			"%s, so it lacks rows that this job has already exported. None of its rows were exported. "+
				"To continue without them, run `%s`. Otherwise empty the table's destinations, unless they are upserted, and move its position back",
			rows.lost, t.MoveCommand(t.Name, plan.CurrentPosition)).Because(cause.LostRows)
	})
}

// startMember sets a member's position to its start_from.
func startMember(t *request.Table) {
	start := cursorValue(t.Plan.Incremental.Start)
	t.Record.Position = &plan.TablePosition{Cursor: t.Plan.Source.Cursor.Column, Low: start, High: start}
	t.Joins = true
}

// join gives a member its first position, which is its start_from. Without a start_from, the whole
// table is exported, so join fails if that would duplicate earlier exports at a destination.
func (j *Job) join(ctx context.Context, t *request.Table) error {
	column, start := t.Plan.Source.Cursor.Column, t.Plan.Incremental.Start
	startMember(t)

	// Find the last export with rows at each destination. ahead is the newest of those exports, and
	// behind is the oldest. Only another job's position matters to an upsert.
	type lastExport struct {
		to    string // the destination
		value string // the cursor value that the export reached
		run   runstate.Token
		job   string
	}
	var ahead, behind lastExport
	for _, s := range t.Plan.RowSinks() {
		if start != "" {
			continue
		}

		manifests, err := j.Ledger.Manifests(ctx, s)
		if err != nil {
			return err
		}
		last := lastExport{to: s.To}
		for _, m := range manifests {
			matters := !s.Upserts() || m.Position != "" && m.Job != j.Plan.Name
			if m.Rows > 0 && m.Run > last.run && matters {
				last = lastExport{s.To, history.CursorValue(m, column, "VALUE"), m.Run, m.Job}
			}
		}
		if last.run > ahead.run {
			ahead = last
		}
		if !s.Upserts() && (behind.to == "" || last.run < behind.run) {
			behind = last
		}
	}
	if ahead.run == "" {
		return j.checkFirstExport(ctx, t)
	}

	gap := ""
	if behind.to != "" && behind.run != ahead.run {
		gap = ", which may leave " + behind.to + " without the earlier rows"
	}
	return outcome.Failf(outcome.Usage, nil,
		"it has no position, but %s has earlier exports, such as run %s of job %s. To continue after their last cursor value%s, run `%s`. "+
			"To export everything, which duplicates the rows that are there, run `%s`%s",
		ahead.to, ahead.run, ahead.job, gap, t.MoveCommand(t.Name, ahead.value), t.MoveCommand(t.Name, plan.StartBeginning), j.orOverwrite()).
		Because(cause.NoPosition)
}

// checkFirstExport fails if a member without a start_from would be appended to a table that has rows.
func (j *Job) checkFirstExport(ctx context.Context, t *request.Table) error {
	if t.Plan.Incremental.Start != "" || !t.Plan.AppendsRows() {
		return nil
	}

	to, err := j.findOccupied(ctx, t.Plan, nil)
	if to == "" || err != nil {
		return err
	}
	return outcome.Failf(outcome.Usage, nil,
		"it has no position, but %s already has rows. To continue after their last cursor value, run `%s`. "+
			"To export everything, which duplicates any that are there, run `%s`",
		to, t.MoveCommand(t.Name, "VALUE"), t.MoveCommand(t.Name, plan.StartBeginning)).Because(cause.NoPosition)
}

// CheckReturned checks a table that is back in the source after it was missing. It fails if the
// table has rows up to its position that may not be the exported ones, since the cursor would skip
// them. same is true if it has recognized the exported rows.
func CheckReturned(ctx context.Context, t *request.Table) (same bool, _ error) {
	windowed, ok := t.Source.(source.Windowed)
	if t.Record.Missing == "" || !ok {
		return false, nil
	}

	defer stall.Wait(ctx, "count the exported rows of source", t.Plan.Source.Path)()
	at := t.Record.Position
	behind, err := windowed.Count(ctx, "", at.High)
	if err != nil {
		return false, outcome.SourceFailure(err)
	}
	if behind == 0 {
		return false, nil
	}

	// Recognize the table by the number of rows in its last range. That is evidence only for a time
	// cursor, because a new table numbers its rows as the old one did.
	if !isInteger(at.High) && at.Read > 0 {
		rows, err := windowed.Count(ctx, at.Low, at.High)
		if err != nil {
			return false, outcome.SourceFailure(err)
		}
		if rows == at.Read {
			return true, nil
		}
	}
	return false, outcome.Failf(outcome.NeedsIntervention, nil,
		"it was missing from the source in run %s, and is back with %s up to its position, %s <= %s, which may not be the exported ones. None of its rows were exported. "+
			"To export all its rows, which duplicates those that a destination has unless they are upserted, run `%s`. To continue after the position, if it is the same table, run `%s`",
		t.Record.Missing, outcome.Count(behind, "row", "rows"), at.Cursor, at.High, t.MoveCommand(t.Name, plan.StartBeginning), t.MoveCommand(t.Name, plan.CurrentPosition)).Because(cause.Returned)
}
