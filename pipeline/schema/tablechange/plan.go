// Package tablechange decides what a job does about a table whose source has changed. The rules start in
// plan.go. They do no I/O: the caller collects the facts, tries the verdict's edits in a dry run, and plans
// again with what the server has refused.
//
// [Plan] maps the facts to a verdict (keep, alter, copy or refuse) and its edits. Its test generates the
// table in docs/guides/schema-changes.md. [Recover] chooses what follows a table's failure: a copy, a
// wait for a lock, a postponement or a stop. views.go defers the widenings that views block.
//
// Other packages supply the facts and act on the verdict:
//
//   - tableset first chooses each table's key and fallback.
//   - schema/fit.go compares the columns and makes the dry run. A connector only says how two types
//     relate, as a features.Redefiner, and attributes a failure to its table with tablename.Error.
//   - capture/copies.go and schema/written.go find evidence that earlier rows are stale, in a log or
//     for a cursor.
//   - schema/verdict.go turns a verdict into edits, warnings and errors.
//   - The step replan of export's loop begins again, with request.Exceptions that copy or postpone
//     tables. export/locks.go waits for a lock.
//
// # Following a source
//
// Under follow, a replaced table or a mirror changes in three steps, so that readers see the old
// rows until the new ones commit. Suppose that the source has changed code from text to integer,
// and has dropped NOT NULL from note:
//
//   - Verdict.Before loosens the table, so that it can hold both the old and the new rows. note
//     loses NOT NULL, and code stays text. A narrow column is widened here, and a primary key that
//     the source has lost is dropped. If the run fails, only a mirror keeps these edits. If the
//     server refuses them, so does the job.
//   - The run replaces the rows, in one transaction.
//   - Verdict.After tightens the table to the source's definition: code becomes an integer. If the
//     server refuses that, the rows are still correct, so each run only warns.
//
// Under evolve, a refused widening is only a warning, and a value that does not fit fails the run.
// From CSV or NDJSON, follow acts like evolve, except that an inferred column of a replaced table
// becomes text if its new values need that.
package tablechange

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// Plan returns the verdict on one table. Facts that the caller has not collected count as no change.
func Plan(in Input) Verdict {
	p := &planner{Input: in}
	p.deferWidenings()

	rules := []func() Refusal{p.continueColumns, p.renameColumns, p.redefine, p.addColumns, p.fillColumns, p.widenColumns, p.relaxColumns}
	for _, rule := range rules {
		p.Refusal = rule()
		if p.Refusal.Cause != None {
			p.Action = Refuse
			return p.Verdict
		}
	}

	if p.altersTable() {
		p.Action = Alter
	}
	if !in.Job.Copies {
		p.Stale = cmp.Or(p.Stale, in.Evidence)
	}
	p.repairRows(p.Stale)
	return p.Verdict
}

// planner is the state of one call of Plan.
type planner struct {
	Input
	Verdict
}

// repairRows handles the rows behind a position that no longer match their source.
func (p *planner) repairRows(reason string) {
	p.Stale = ""
	replacesRows := p.Job.Copies && !p.Job.InPlace
	if reason == "" || p.Job.Position == NoPosition || replacesRows {
		return
	}

	p.Stale = reason
	switch {
	case p.Job.MayCopy():
		p.Action = Copy
	case p.Job.Position == Log: // its changes would be applied to the wrong rows
		p.Action = Refuse
		p.Refusal = Refusal{Cause: NeedsCopy}
	}
}

// MayCopy reports whether a run may read a table's earlier rows again without being asked. That duplicates
// no row in a mirror or an upserted table. Other destinations of a log get a truncate first, which their
// readers must expect.
func (j Job) MayCopy() bool {
	switch j.Position {
	case Log:
		return j.onlyMirrors || j.Policy == Follow
	case Cursor:
		return j.onlyUpserts
	}
	return false
}

// AllowsAbsent reports whether the source may lack a nullable column of the job's earlier exports.
func (p Policy) AllowsAbsent(wasAdded bool) bool { return p >= Evolve || p == Add && wasAdded }

// continueColumns handles columns that cannot continue those of the job's earlier exports.
func (p *planner) continueColumns() Refusal {
	startsOver := p.Job.Policy == Follow && p.Job.Position == Log && !p.Job.Copies
	if p.Conflict != "" && !startsOver {
		return Refusal{Cause: OtherColumns}
	}
	p.Stale = p.Conflict
	return Refusal{}
}

// redefine handles the differences between the table and the one that the run would create.
func (p *planner) redefine() (refusal Refusal) {
	if p.Table.Fit == nil || p.Source == nil {
		return refusal
	}

	d := findDrift(p.Input)
	p.Types = d.types
	p.Former = d.former
	p.NewKey = d.addKey != nil

	switch {
	case p.Job.Policy != Follow:
		refusal = p.loadWhatFits(d)
	case p.Job.TakesDefinition(p.Table.Sink):
		p.takeDefinition(d)
	default:
		refusal = p.holdOldAndNewRows(d)
	}

	if refusal.Cause != None || !p.Refused.Before || p.BeforeIsOptional {
		return refusal
	}
	if len(d.fixed) > 0 && !p.Job.setsAside(p.Table.Sink) {
		return Refusal{Cause: FixedType, Columns: d.fixed}
	}
	return Refusal{Cause: ServerRefuses}
}

// loadWhatFits is the rule of fail, add and evolve: the table keeps its types, apart from the limits that
// evolve raises, and a value that does not fit fails the run.
func (p *planner) loadWhatFits(d drift) Refusal {
	lacked := p.Table.missingColumn(d.addKey)
	if lacked != "" && p.Table.Sink.Upserts() {
		return lacksKeyColumn(lacked)
	}

	if p.Job.Policy == Evolve {
		p.Before.Widen = slices.Concat(d.longer, p.typedWhileEmpty(d))
		p.BeforeIsOptional = true
		p.Redefined = p.Before.Widen
	}

	p.Pending = features.Edits{Widen: without(d.unfit, p.Before.Widen), DropKey: d.dropKey}
	if lacked == "" {
		p.Pending.AddKey = d.addKey
	} else { // the table's rows have no value for that key
		p.Pending.Relax = d.strict
	}

	p.Misfits = p.Pending.Widen
	for _, name := range d.unfit {
		if IsRetyped(p.Written, d.types[name].Source) {
			p.Retyped = append(p.Retyped, name)
		}
	}
	return Refusal{}
}

// typedWhileEmpty returns the columns that the job created before they had values, and that must be widened
// for their first ones. A timestamp need not, since it takes an instant as UTC.
func (p *planner) typedWhileEmpty(d drift) (names []string) {
	for _, name := range without(d.unfit, slices.Concat(d.fixed, d.longer)) {
		t := d.types[name]
		converts := t.Stored.Kind == columnar.Timestamp && t.Source.Type.Kind == columnar.TimestampTZ
		if p.Table.created() && slices.Contains(p.Guessed, name) && !converts {
			names = append(names, name)
		}
	}
	return names
}

// loosen returns the edits of follow after which the table holds both its rows and any new ones.
func (p *planner) loosen(d drift) features.Edits {
	edits := features.Edits{Widen: slices.Clone(d.unfit), Relax: d.strict, DropKey: d.dropKey}
	for _, name := range d.former {
		if _, justLost := p.Written.Types[name]; justLost && p.Table.created() {
			edits.Release = append(edits.Release, name)
		}
	}
	for _, c := range p.Narrow { // numbers, also in a table of the user's
		if !c.Text && !slices.Contains(d.other, c.Name) {
			edits.Widen = append(edits.Widen, c.Name)
		}
	}
	return edits
}

// takeDefinition is the rule of follow for a run that replaces every row: the table is loosened before the
// load, and then gets the source's definition.
func (p *planner) takeDefinition(d drift) {
	convert := slices.Concat(d.other, d.addKey) // a key may need another type than other columns
	slices.Sort(convert)

	p.Before = p.loosen(d)
	p.Redefined = d.other
	p.Replaces = true
	p.After = features.Edits{Convert: slices.Compact(convert), Require: d.lax, AddKey: d.addKey}
	if p.Table.created() {
		p.After.Drop = d.former
	}
}

// holdOldAndNewRows is the rule of follow for a table that keeps its rows: it is only loosened. Its rows are
// stale if their values or their key may have changed.
func (p *planner) holdOldAndNewRows(d drift) Refusal {
	sink := p.Table.Sink
	if sink.Upserts() && !sink.Mirrors() {
		if refusal := p.checkKey(d); refusal.Cause != None {
			return refusal
		}
	}

	p.Before = p.loosen(d)
	p.Redefined = p.Before.Widen
	for _, name := range without(d.unfit, d.longer) {
		t := d.types[name]
		keepsValues := IsWidening(t.Stored, t.Source.Type) && !slices.Contains(d.fixed, name)
		updatesRows := sink.Upserts() || p.Job.Position == Log
		if !keepsValues && updatesRows {
			p.Stale = cmp.Or(p.Stale, fmt.Sprintf("column %s is now %s, but its destination has %s", name, t.To, t.From))
		}
	}

	if d.dropKey || d.addKey != nil {
		p.Before.DropKey = false
		p.Pending = features.Edits{DropKey: d.dropKey, AddKey: d.addKey}
		p.Before.Relax = slices.DeleteFunc(p.Before.Relax, p.Table.isKey)
		if sink.Mirrors() {
			p.Stale = cmp.Or(p.Stale, "its key differs from its destination's")
		}
	}

	if p.Job.setsAside(sink) {
		p.Before.Widen = without(p.Before.Widen, d.fixed)
		p.Before.SetAside = d.fixed
	}
	if sink.Mirrors() && p.Table.created() {
		p.dropFromMirror(d)
	}

	// After the last step of a copy, no earlier row is left. Iceberg could be converted only by the commit
	// of all its rows.
	if p.Job.InPlace && p.Job.Completes && !sink.Records.WholeRows {
		p.After.Convert = d.other
		p.After.Require = d.lax
	}
	return Refusal{}
}

// dropFromMirror removes the columns that the source has lost, since the source may have dropped them
// to get rid of their values. If other destinations keep them as NULL, the mirror would go on receiving
// them, so all destinations are copied again.
func (p *planner) dropFromMirror(d drift) {
	switch {
	case p.Job.DropsAtOnce():
		p.After.Drop = d.former
	case len(p.Before.Release) > 0:
		p.Stale = cmp.Or(p.Stale, "column "+p.Before.Release[0]+" was dropped")
	}
}

// DropsAtOnce reports whether a column leaves the job's mirrors without a copy.
func (j Job) DropsAtOnce() bool { return j.Policy == Follow && j.onlyMirrors }

// checkKey refuses to upsert by a key that is new, or whose values may have changed with its type, since
// the table would keep each row under both.
func (p *planner) checkKey(d drift) Refusal {
	records := p.Table.Sink.Records
	for _, name := range d.other {
		t := d.types[name]
		was, now := t.Stored.Kind, t.Source.Type.Kind
		sameValues := was == now || spelling.IsNumber(was) && spelling.IsNumber(now)
		converted := IsRetyped(p.Written, t.Source) && !sameValues
		if slices.Contains(records.PrimaryKey, name) && (converted || slices.Contains(d.fixed, name)) {
			return Refusal{Cause: UnmatchedKey, Detail: fmt.Sprintf("the key column %s is now %s, but the table has %s", name, t.To, t.From)}
		}
	}

	if d.dropKey && records.WholeRows { // unlike a SQL table, it would accept any key
		return Refusal{Cause: OtherIdentifiers}
	}
	if lacked := p.Table.missingColumn(d.addKey); lacked != "" {
		return lacksKeyColumn(lacked)
	}
	return Refusal{}
}

func lacksKeyColumn(name string) Refusal {
	return Refusal{Cause: UnmatchedKey, Detail: "the table lacks the key column " + name}
}

// addColumns handles the columns that the table lacks.
func (p *planner) addColumns() Refusal {
	switch {
	case len(p.New) == 0:
	case p.Unrelated: // it is the wrong source, or has lost its header
		return Refusal{Cause: NoCommonColumn}
	case p.Job.Policy == Fail, p.Doubtful:
		return Refusal{Cause: NewColumns}
	}
	p.Add = p.New
	return Refusal{}
}

// widenColumns handles the columns that are too narrow for the source, and that redefine has left. The sink
// judges those that stay value by value, unless the sample already shows that the run would fail.
func (p *planner) widenColumns() (refusal Refusal) {
	p.Widths = map[string]Width{}
	evolves := p.Job.Policy >= Evolve
	edited := p.Edited()

	for _, c := range p.Narrow {
		refused := slices.Contains(p.Refused.Widen, c.Name)
		switch {
		case slices.Contains(edited, c.Name), !c.Sampled && !evolves:
		case !refused && evolves:
			p.Widths[c.Name] = Widens
		case !refused:
			p.Widths[c.Name] = CouldWiden
		case !c.Sampled:
			p.Widths[c.Name] = MayOverflow
		case !evolves:
			p.Widths[c.Name] = Overflows
		case c.CanReject:
			p.Widths[c.Name] = RejectsRows
		default:
			p.Widths[c.Name] = Overflows
			refusal = Refusal{Cause: TooNarrow, Columns: append(refusal.Columns, c.Name)}
		}
	}
	return refusal
}

// relaxColumns handles the NOT NULL constraints that one of many tables has lost at its source.
func (p *planner) relaxColumns() Refusal {
	t := p.Table
	redefined := p.Job.Policy == Follow && t.Fit != nil && t.created() && !t.Sink.Appends()
	switch {
	case len(p.Nullable) == 0, t.Sink.Under == "", redefined:
	case !t.created():
		return Refusal{Cause: OwnersNotNull}
	case p.Job.Policy < Evolve:
		return Refusal{Cause: NotNull}
	default:
		p.Relax = p.Nullable
	}
	return Refusal{}
}

// Recover returns the action for a table whose failure has left nothing behind: Copy, Pause, Wait, Postpone or Refuse.
func Recover(job Job, f Failure) Action {
	followsLog := job.Policy == Follow && job.Position == Log
	switch {
	case f.Unfinished && f.Locked: // any other action would discard the copy's progress
		return Refuse
	case f.Locked && f.Wait.continues():
		return Wait
	case f.Unfinished && !f.Paused:
		return Pause
	case followsLog && f.BadChange && !job.Copies: // the source may have corrected the value since
		return Copy
	case f.Alone:
		return Refuse
	case job.postpones, followsLog && f.New: // a later run copies a new table anyway
		return Postpone
	}
	return Refuse
}

// Backoff returns how long runs leave a postponed table alone, after an attempt that has spent some time on
// reading all of it.
func Backoff(spent time.Duration) time.Duration {
	if spent < time.Minute {
		return 0
	}
	return min(10*spent, 12*time.Hour) // so that a nightly job tries every night
}
