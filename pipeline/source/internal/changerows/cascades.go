package changerows

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/stage"
)

// Some servers apply the actions of foreign keys, such as ON DELETE CASCADE, without logging them.
// Cascades repeats those actions in log order, and adds their effects as ordinary deletes and
// updates to the window.
//
// A parent is a row that a foreign key refers to, and its children are the rows that refer to it.
// Cascades finds the children in the table's mirror, combined with the window's changes so far. If it
// cannot tell which rows an action affects, the table diverges, as do the tables that the action may
// reach through it.

// Action is what a foreign key does to the rows that refer to a deleted or updated one.
type Action string

// The actions.
const (
	NoAction Action = ""
	Cascade  Action = "cascade"
	SetNull  Action = "set null"
)

// ForeignKey is a foreign key with an action. The case of column names does not matter.
type ForeignKey struct {
	Child, Parent       tablename.Name
	Columns, Referenced []string // the child's columns, and the parent's that they refer to
	OnDelete, OnUpdate  Action
	Doubt               string // why the key's actions cannot be repeated, or ""
}

// Values holds some columns of a row, with the text of each. A nil text is NULL.
type Values struct {
	Columns []string
	Texts   [][]byte
}

// indexOf returns the index of a column name, ignoring case, or -1.
func indexOf(columns []string, name string) int {
	return slices.IndexFunc(columns, func(column string) bool { return strings.EqualFold(column, name) })
}

// text returns the value of a column, which v must have.
func (v Values) text(column string) []byte { return v.Texts[indexOf(v.Columns, column)] }

// Cascades repeats the unlogged actions of foreign keys during one window.
type Cascades struct {
	// HasChildren is set only while the server may have skipped actions. It reports whether the
	// source now has a row that refers through key to any of the parents. Each parent is given as
	// its values of the key's columns.
	HasChildren func(ctx context.Context, key ForeignKey, parents [][][]byte) (bool, error)

	builder    *Builder
	links      map[tablename.Name][]*link   // the foreign keys, by parent table
	tables     map[tablename.Name]*Captured // the tables whose changes the job follows
	propagated map[trigger]bool             // the triggers that divergeFrom has handled
}

// NewCascades returns a Cascades that adds its changes to b. keys are the foreign keys whose actions
// can reach the followed tables, directly or through other tables. collation describes how a column
// of a followed table compares its values.
func NewCascades(b *Builder, keys []ForeignKey, followed map[tablename.Name]*Captured, collation func(*Captured, string) Collation) *Cascades {
	c := &Cascades{builder: b, links: map[tablename.Name][]*link{}, tables: followed, propagated: map[trigger]bool{}}

	// All keys of a child table share one view of its rows.
	mirrored := map[tablename.Name]*mirroredRows{}
	for _, key := range keys {
		if t := followed[key.Child]; t != nil && mirrored[key.Child] == nil {
			mirrored[key.Child] = newMirroredRows(b, t, key.Child, keys, collation)
		}
	}

	for _, key := range keys {
		c.links[key.Parent] = append(c.links[key.Parent], newLink(key, mirrored[key.Child], keys))
	}
	return c
}

// Deleted repeats the ON DELETE actions for rows that a statement deletes from a table. It must be
// called before those rows are passed to the builder. The rows must have the columns that the keys
// refer to.
func (c *Cascades) Deleted(ctx context.Context, table tablename.Name, rows []Values) error {
	for _, l := range c.links[table] {
		if l.OnDelete == NoAction || len(rows) == 0 {
			continue
		}
		err := c.followDeletes(ctx, l, rows)
		if err := c.divergeOnDoubt(l, trigger{table: table}, err); err != nil {
			return err
		}
	}
	return nil
}

// followDeletes repeats one key's ON DELETE action: it deletes the children of the deleted parents,
// or sets their references to NULL. It returns a doubt if it cannot do that reliably.
func (c *Cascades) followDeletes(ctx context.Context, l *link, parents []Values) error {
	if err := c.actOnUnfinished(l, l.OnDelete == Cascade); err != nil {
		return err
	}

	children, err := l.children(ctx, parents)
	if err != nil {
		return err
	}
	if err := c.confirmDeletes(ctx, l, children); err != nil {
		return err
	}

	if l.OnDelete == SetNull {
		return c.update(ctx, l, children, l.Columns, nil)
	}

	// The children may refer to each other, so hide them from searches before recursing.
	l.rows.forget(children)
	if err := c.Deleted(ctx, l.Child, children); err != nil {
		return err
	}

	// Delete the children after their own descendants, in case the mirrors have foreign keys too.
	for _, child := range children {
		l.rows.delete(child)
	}
	return nil
}

const mayHaveSkipped = doubt("the server may have skipped that action after a restart")

// confirmDeletes checks that the server has really applied an ON DELETE action, if it may have
// skipped it. It returns a doubt if the source still has rows that refer to the children's deleted
// parents. A child that survived only for a while is harmless: the later change to it is in the log,
// and corrects the mirror.
func (c *Cascades) confirmDeletes(ctx context.Context, l *link, children []Values) error {
	const parentsPerQuery = 256
	if c.HasChildren == nil {
		return nil
	}

	// Collect the distinct parents that have children.
	parents := map[string][][]byte{}
	for _, child := range children {
		match, values, err := l.match(child, l.Columns)
		if err != nil {
			return err
		}
		parents[match] = values
	}

	for some := range slices.Chunk(slices.Collect(maps.Values(parents)), parentsPerQuery) {
		kept, err := c.HasChildren(ctx, l.ForeignKey, some)
		if err != nil {
			return err
		}
		if kept {
			return mayHaveSkipped
		}
	}
	return nil
}

// Updated repeats the ON UPDATE actions of the keys whose referenced columns an update changes. As
// with Deleted, a connector calls it before passing the row to the builder, and the row must have
// the columns that the keys refer to.
func (c *Cascades) Updated(ctx context.Context, table tablename.Name, before, after Values) error {
	for _, l := range c.links[table] {
		changed := slices.IndexFunc(l.Referenced, func(column string) bool { return mayDiffer(before, after, column) })
		if l.OnUpdate == NoAction || changed < 0 {
			continue
		}
		cause := trigger{table: table, column: l.Referenced[changed]}
		err := c.followUpdate(ctx, l, before, after)
		if err := c.divergeOnDoubt(l, cause, err); err != nil {
			return err
		}
	}
	return nil
}

// mayDiffer reports whether an update changes the bytes of a column, or changes it to or from NULL.
// A column that the rows lack counts as unchanged.
func mayDiffer(before, after Values, column string) bool {
	if indexOf(before.Columns, column) < 0 {
		return false
	}
	was, now := before.text(column), after.text(column)
	return !bytes.Equal(was, now) || (was == nil) != (now == nil)
}

// followUpdate repeats one key's ON UPDATE action: it gives the children of the updated parent its
// new values, or sets their references to NULL. It returns a doubt if it cannot do that reliably.
func (c *Cascades) followUpdate(ctx context.Context, l *link, before, after Values) error {
	if err := c.actOnUnfinished(l, false); err != nil {
		return err
	}

	children, err := l.children(ctx, []Values{before})
	if err != nil || len(children) == 0 {
		return err
	}

	// If the server may have skipped the action, a wrong guess could leave a child under a key that
	// no later change names, so it would never be corrected.
	if c.HasChildren != nil {
		return mayHaveSkipped
	}

	if parent := c.tables[l.Parent]; parent != nil {
		// A foreign key at the destination must not refer to the parent's mirror. If such a key has
		// no action, no order of the updates satisfies it. If it has one, they would be made twice.
		hasReferrers, err := c.builder.request.Mirrors.HasReferrers(ctx, parent.Table.Ref)
		if err != nil {
			return err
		}
		if hasReferrers {
			return doubt("a foreign key refers to the mirror of " + l.Parent.Table)
		}
	}

	if l.OnUpdate == SetNull {
		return c.update(ctx, l, children, l.Columns, nil)
	}

	// Cascade only the columns that have changed.
	var columns []string
	var texts [][]byte
	for i, referenced := range l.Referenced {
		if mayDiffer(before, after, referenced) {
			columns = append(columns, l.Columns[i])
			texts = append(texts, after.text(referenced))
		}
	}
	return c.update(ctx, l, children, columns, texts)
}

// update adds an update of each child that sets columns to texts, or to NULL if texts is nil. It
// then follows the foreign keys that refer to the updated children.
func (c *Cascades) update(ctx context.Context, l *link, children []Values, columns []string, texts [][]byte) error {
	if len(children) == 0 {
		return nil
	}
	if err := l.checkUpdate(columns, texts == nil); err != nil {
		return err
	}

	// The slices that follow the sweep restore these rows.
	if l.rows.table.isComparing(columns) {
		for _, child := range children {
			l.rows.delete(child)
		}
		return nil
	}

	for _, before := range children {
		after := Values{before.Columns, slices.Clone(before.Texts)}
		for i, column := range columns {
			at := indexOf(after.Columns, column)
			after.Texts[at] = nil
			if texts != nil {
				after.Texts[at] = texts[i]
			}
		}

		l.rows.update(before, after)
		if err := c.Updated(ctx, l.Child, before, after); err != nil {
			return err
		}
	}
	return nil
}

// doubt is an error that says why the rows that an action affects are not known. It makes tables
// diverge instead of failing the read.
type doubt string

func (d doubt) Error() string { return string(d) }

// Is makes a doubt match the error of a mirror that cannot be searched, so that both are handled
// alike.
func (doubt) Is(target error) bool { return target == stage.ErrUnsearchable }

// divergeOnDoubt handles the result of repeating a key's action. If err is a doubt or another
// stage.ErrUnsearchable, it marks the tables that the action can reach for a copy, and returns
// nil. It returns any other error unchanged.
func (c *Cascades) divergeOnDoubt(l *link, t trigger, err error) error {
	if !errors.Is(err, stage.ErrUnsearchable) {
		return err
	}
	c.divergeThrough(l, t, err.Error())
	return nil
}

// trigger is a change of a parent table that can set off the action of a foreign key.
type trigger struct {
	table  tablename.Name
	column string // the updated column, or "" for a delete
}

// divergeThrough marks for a copy the tables that a trigger can change through the key l, directly
// or through further keys. why says why the action could not be repeated.
func (c *Cascades) divergeThrough(l *link, t trigger, why string) {
	isDelete := t.column == ""
	action := l.OnDelete
	if !isDelete {
		action = l.OnUpdate
	}
	isReferenced := isDelete || indexOf(l.Referenced, t.column) >= 0
	if action == NoAction || !isReferenced {
		return
	}

	if child := c.tables[l.Child]; child != nil {
		c.builder.Diverge(child, "a change of %s may have cascaded to it through a foreign key, which the log does not show, and %s",
			t.table.Table, why)
	}

	c.divergeBelow(l, isDelete && action == Cascade)
}

// divergeBelow marks for a copy the tables that a key's action reaches through unknown rows of its
// child. The action either deletes those rows, or updates the key's columns.
func (c *Cascades) divergeBelow(l *link, deletes bool) {
	if deletes {
		c.divergeFrom(trigger{table: l.Child})
		return
	}
	for _, column := range l.Columns {
		c.divergeFrom(trigger{l.Child, column})
	}
}

// divergeFrom marks for a copy the tables that a change of unknown rows can reach through any
// foreign key. It handles each trigger once, so that cycles of keys end.
func (c *Cascades) divergeFrom(t trigger) {
	if c.propagated[t] {
		return
	}
	c.propagated[t] = true

	for _, l := range c.links[t.table] {
		c.divergeThrough(l, t, "the changed rows of "+t.table.Table+" are not known")
	}
}

// Suspect is called for a table whose rows may have changed in any way. It marks for a copy all
// tables that a delete or update of that table can reach through foreign keys.
func (c *Cascades) Suspect(table tablename.Name) {
	c.divergeFrom(trigger{table: table})
	for _, l := range c.links[table] {
		c.divergeFrom(trigger{table, l.Referenced[0]})
	}
}

// Doubt stops repeating the actions of a child table's foreign keys. From then on, a change that
// sets one off makes the table diverge for the given reason.
func (c *Cascades) Doubt(child tablename.Name, why string) {
	for _, links := range c.links {
		for _, l := range links {
			if l.Child == child {
				l.Doubt = why
			}
		}
	}
}

// DivergeDoubtful marks for a copy the tables behind every key whose actions cannot be repeated,
// whatever the rows are. It shows in advance which tables a delete or update would make diverge.
func (c *Cascades) DivergeDoubtful() {
	for parent, links := range c.links {
		for _, l := range links {
			if err := l.check(); err != nil {
				c.divergeThrough(l, trigger{table: parent}, err.Error())
				c.divergeThrough(l, trigger{parent, l.Referenced[0]}, err.Error())
			}
		}
	}
}
