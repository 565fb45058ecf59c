package logtest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// tableState is what a position stores about a table.
type tableState struct {
	ID      int           `json:"id"`
	Shape   string        `json:"shape,omitempty"` // see changes.Needs
	Columns []columnState `json:"columns"`

	Copy      *changerows.Progress `json:"copy,omitempty"`
	Migration migration.Columns    `json:"migration,omitzero"` // after a window that has ended early
}

type columnState struct {
	Name    string `json:"name"`
	Number  int    `json:"number"`
	Version int    `json:"version"`
}

// compare sets the table's migration. It returns why that and the log do not lead from an earlier state
// to the present rows, or "". defaults is as in table.
func (t *followed) compare(old tableState, defaults map[int]string) (reason string) {
	if t.state.ID != old.ID {
		return "another table has taken its name"
	}
	if t.follows && !old.Migration.IsZero() {
		t.Migration = old.Migration
		t.Migrated = true
	}

	for _, c := range t.state.Columns {
		reason = cmp.Or(reason, t.compareColumn(old, c, defaults))
	}
	if !t.HadShape(old.Shape) {
		reason = cmp.Or(reason, "its key has changed, or the job's columns or filter for it")
	}
	return reason
}

// compareColumn is compare for one of the present columns. One that was only dropped needs no copy.
func (t *followed) compareColumn(old tableState, c columnState, defaults map[int]string) string {
	was := columnState{Name: c.Name}
	for _, earlier := range old.Columns {
		if earlier.Number == c.Number {
			was = earlier
		} else if earlier.Name == c.Name {
			return fmt.Sprintf("column %s was renamed or replaced", c.Name)
		}
	}

	if was.Name != c.Name {
		if t.Migrated || !t.CanRename(was.Name, c.Name) {
			return fmt.Sprintf("column %s was renamed or replaced", was.Name)
		}
		t.Migration.Rename(was.Name, c.Name)
	}

	if value, hasDefault := defaults[c.Number]; hasDefault && was.Number == 0 {
		if t.Migrated || !t.CanFill(c.Name) {
			return fmt.Sprintf("the new column %s has a default", c.Name)
		}
		t.Migration.Add(c.Name, value)
	}

	if was.Version != c.Version {
		return fmt.Sprintf("the values of column %s were rewritten, which the log does not show", c.Name)
	}
	return ""
}

// presentNames returns the present names of the columns that a table had when a change was made.
func (t *followed) presentNames(then *table) []string {
	names := make([]string, len(then.Columns))
	for i, name := range then.names() {
		if at := slices.IndexFunc(t.state.Columns, func(c columnState) bool { return c.Number == then.numbers[name] }); at >= 0 {
			names[i] = t.state.Columns[at].Name
		}
	}
	return names
}

// followed is a table of a window. With changes.Request.Compare, it has both changes and a copy.
type followed struct {
	*changerows.Captured
	state   tableState
	follows bool
}

// batch is the sqldb.Catalog of one window. A window with copies ends at its snapshot.
type batch struct {
	*session
	log     *changeLog
	request changes.Request
	from    position
	tables  []*followed
	rows    *changerows.Builder
	copies  []*changerows.Copy
	copier  changerows.Copier
	window  changes.Window
}

func (b *batch) Window() changes.Window { return b.window }

func (b *batch) Close() error { return b.rows.Close() }

// continues reports whether the run relies on the stored position.
func (b *batch) continues() bool { return b.request.From != nil && !b.request.Restart }

func (b *batch) Share(ctx context.Context, members []*sqldb.Member) (err error) {
	b.from, err = b.log.locate(b.request)
	if err != nil {
		return err
	}
	if err := b.openSlot(ctx); err != nil {
		return err
	}
	if err := b.session.Share(ctx, members); err != nil {
		return err
	}
	for _, m := range members {
		if err := b.follow(m); err != nil {
			return err
		}
	}
	if err := b.rows.Check(); err != nil {
		return err
	}
	b.newCascades(changerows.NewBuilder(b.request), true).Constrain(b.copies)
	followsLog := slices.ContainsFunc(b.tables, func(t *followed) bool { return t.follows })
	b.copier, err = changerows.Schedule(ctx, b.rows, b.copies, followsLog)
	if err != nil {
		return err
	}
	if b.request.DryRun {
		b.copier.Describe(&b.window)
		return changes.ErrDryRun
	}
	to := position{Slot: b.from.Slot, At: len(b.snapshot), Commit: b.from.Commit, Tables: map[string]tableState{}}
	if b.continues() {
		if err := b.call(ctx, Call{Name: "read log"}, func() error { return b.read(ctx, &to) }); err != nil {
			return err
		}
	}
	if err := b.checkMigrations(ctx, to.At == len(b.snapshot)); err != nil {
		return err
	}
	if err := b.copier.Finish(ctx, to.At == len(b.snapshot)); err != nil {
		return err
	}
	return b.describeWindow(to)
}

func (b *batch) checkMigrations(ctx context.Context, reachedEnd bool) error {
	for _, t := range b.tables {
		if err := b.rows.CheckMigration(ctx, t.Captured, nil, &b.window); err != nil {
			return err
		}
		if !reachedEnd {
			t.state.Migration = t.Migration
		}
	}
	return b.rows.Check()
}

// openSlot makes sure that the slot has the log after the position, or after the snapshot to come.
func (b *batch) openSlot(ctx context.Context) error {
	name := b.from.Slot
	s, err := b.log.slot(ctx, name, !b.request.DryRun)
	if err != nil {
		return err
	}
	isUsable := s != nil && !s.lost
	switch {
	case b.continues() && b.from.At > b.db.Position():
		return &changes.Diverged{Log: "the source was restored to before the job's position"}
	case b.continues() && !isUsable:
		return &changes.Diverged{Log: "the slot " + name + " was dropped or invalidated", Discarded: true}
	case b.continues() && b.from.At < s.oldest():
		return &changes.Diverged{Log: fmt.Sprintf("the slot %s is at %d, beyond the job's position %d", name, s.oldest(), b.from.At), Discarded: true}
	case isUsable, b.request.DryRun, b.request.Compare:
		return nil
	}
	return b.log.createSlot(ctx, name)
}

// follow adds a table, and decides whether it is copied.
func (b *batch) follow(m *sqldb.Member) error {
	definition, err := b.table(m.Relation)
	if err != nil {
		return err
	}
	t := &followed{Captured: changerows.Capture(m, b.request)}
	if problems := t.Problems(); problems != nil {
		return stage.Refuse(problems[0])
	}
	t.state = tableState{ID: definition.id, Shape: t.Needs.Shape()}
	for _, name := range definition.names() {
		t.state.Columns = append(t.state.Columns, columnState{name, definition.numbers[name], definition.versions[name]})
	}
	old, known := b.from.Tables[m.Table.Ref]
	t.follows = known && !t.Truncates
	if reason := t.compare(old, definition.defaults); t.follows && reason != "" {
		b.rows.Diverge(t.Captured, "%s", reason)
	}

	switch {
	case t.follows && old.Copy == nil:
	case t.follows && b.request.Compare:
		b.rows.Diverge(t.Captured, "its copy is unfinished")
	case t.follows:
		b.copies = append(b.copies, &changerows.Copy{Table: t.Captured, Slicer: slicer{definition}, Stored: old.Copy})
	case b.request.Compare:
		b.rows.Diverge(t.Captured, "it is new")
	default:
		b.copies = append(b.copies, &changerows.Copy{Table: t.Captured, Slicer: slicer{definition}, Bytes: int64(definition.size) * PageBytes})
	}
	b.tables = append(b.tables, t)
	return nil
}

// nextCommit numbers a transaction or copy. Time advances by a second with each.
func (p *position) nextCommit() changerows.Commit {
	p.Commit++
	return changerows.Commit{Position: p.Commit, Micros: p.Commit * 1e6}
}

// read reports the window's transactions to the builder, and sets where it ends.
func (b *batch) read(ctx context.Context, to *position) error {
	keys := b.newCascades(b.rows, false)
	usesSnapshot := len(b.copies) > 0 || b.request.Compare
	for to.At = b.from.At; to.At < len(b.snapshot); to.At++ {
		if b.copier.IsFull() || !usesSnapshot && b.rows.Full() {
			break
		}
		b.rows.Begin(to.nextCommit())
		for _, e := range b.snapshot[to.At].events {
			if err := keys.follow(ctx, e); err != nil {
				return err
			}
			at := slices.IndexFunc(b.tables, func(t *followed) bool { return t.follows && t.state.ID == e.table.id })
			if at >= 0 {
				b.report(b.tables[at], e)
			}
		}
	}
	return b.rows.Check()
}

func (b *batch) report(t *followed, e event) {
	columns, present := e.table.names(), t.presentNames(e.table)
	layout := changerows.NewLayout(t.Captured, present)
	switch {
	case t.CanDelete(e.partition):
		b.rows.DeleteRange(t.Captured, e.partition)
	case e.partition != nil:
		b.rows.Diverge(t.Captured, "one of its partitions was truncated")
	case e.before == nil && e.after == nil:
		b.rows.Truncate(t.Captured)
	case e.before == nil:
		b.rows.Insert(layout, cellsOf(e.after, columns))
	case e.after == nil:
		b.rows.Delete(layout, cellsOf(e.before, columns))
	default:
		after := cellsOf(e.after, columns)
		for i, name := range columns {
			isKept := len(e.after[name]) >= LargeValue && e.after[name] == e.before[name]
			if isKept && !t.Needs.Value(present[i]) && !t.Needs.Previous(present[i]) {
				after[i] = changerows.Cell{Kind: changerows.Unchanged}
			}
		}
		b.rows.Update(layout, cellsOf(e.before, columns), after)
	}
}

func cellsOf(row Row, columns []string) (cells []changerows.Cell) {
	for _, name := range columns {
		cell := changerows.Cell{Kind: changerows.Present, Text: cellOf(row, name)}
		if cell.Text == nil {
			cell.Kind = changerows.Null
		}
		cells = append(cells, cell)
	}
	return cells
}

// describeWindow gives the tables their rows.
func (b *batch) describeWindow(to position) (err error) {
	b.log.present = cmp.Or(b.log.present, len(b.snapshot))
	b.window = changes.Window{
		Text:       strconv.Itoa(to.At),
		More:       to.At < b.log.present,
		Skipped:    int64(to.At - b.from.At),
		Changed:    map[string]bool{},
		Migrations: b.window.Migrations,
		Noteworthy: len(b.tables) != len(b.from.Tables),

		CompleteUntil: time.Unix(int64(to.At), 0), // a second for each position
	}
	end := to.nextCommit()
	for _, t := range b.tables {
		ref := t.Table.Ref
		hasOtherColumns := !slices.Equal(t.state.Columns, b.from.Tables[ref].Columns)
		b.window.Changed[ref] = !t.follows || t.HasChanges() || hasOtherColumns
		t.state.Copy = t.Progress()
		if !t.Waits() {
			to.Tables[ref] = t.state
		}
		b.rows.Serve(t.Captured, changerows.Reading{At: end, Copies: b.request.Compare})
	}
	b.copier.Describe(&b.window)
	b.window.Position, err = json.Marshal(to)
	return err
}
