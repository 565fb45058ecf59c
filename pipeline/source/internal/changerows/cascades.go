package changerows

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// Some servers apply the actions of foreign keys without logging them. Cascades repeats them in log order,
// and adds what they do to the window as ordinary deletes and updates. A table's rows at that moment are
// those of its mirror, with the window's changes so far. If it cannot tell which rows an action affects, the
// table needs a copy, as do those that the action may reach through it.

// Action is what a foreign key does to the rows that refer to a deleted or updated one.
type Action string

// The actions.
const (
	NoAction Action = ""
	Cascade  Action = "cascade"
	SetNull  Action = "set null"
)

// ForeignKey is a key with an action. The case of column names does not matter.
type ForeignKey struct {
	Child, Parent       tablename.Name
	Columns, Referenced []string
	OnDelete, OnUpdate  Action
	Doubt               string // why the log cannot be followed through it, or ""
}

// Values is some columns of a row, as the text of their cells. nil is NULL.
type Values struct {
	Columns []string
	Texts   [][]byte
}

func indexOf(columns []string, name string) int {
	return slices.IndexFunc(columns, func(column string) bool { return strings.EqualFold(column, name) })
}

func (v Values) text(column string) []byte { return v.Texts[indexOf(v.Columns, column)] }

// Cascades follows the foreign keys of one window.
type Cascades struct {
	// HasChildren is set while the server may have skipped actions. It reports whether the source now has a
	// row that refers through a key to one of some parents, each given as its values of the key's columns.
	HasChildren func(ctx context.Context, key ForeignKey, parents [][][]byte) (bool, error)

	builder    *Builder
	links      map[tablename.Name][]*link // by their parent
	tables     map[tablename.Name]*Captured
	propagated map[trigger]bool
}

// NewCascades takes the keys that lead to the followed tables, directly or not. collation describes a
// column of such a table.
func NewCascades(b *Builder, keys []ForeignKey, followed map[tablename.Name]*Captured, collation func(*Captured, string) Collation) *Cascades {
	c := &Cascades{builder: b, links: map[tablename.Name][]*link{}, tables: followed, propagated: map[trigger]bool{}}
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

// Deleted applies the keys to some rows that a statement deletes, before the builder gets those. The rows
// have the columns that the keys refer to.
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

func (c *Cascades) followDeletes(ctx context.Context, l *link, parents []Values) error {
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
	l.rows.forget(children) // since they may refer to each other
	if err := c.Deleted(ctx, l.Child, children); err != nil {
		return err
	}
	for _, child := range children { // after their own, in case the mirrors have foreign keys too
		l.rows.delete(child)
	}
	return nil
}

const mayHaveSkipped = doubt("the server may have skipped that action after a restart")

// confirmDeletes returns a doubt if the source has kept children of deleted rows. If it has kept one only
// for a while, the change that has ended that is in the log, and corrects the mirror.
func (c *Cascades) confirmDeletes(ctx context.Context, l *link, children []Values) error {
	const parentsPerQuery = 256
	if c.HasChildren == nil {
		return nil
	}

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

// Updated is Deleted for a row that is updated.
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

// mayDiffer reports whether an update changes a column. One that it lacks stays the same.
func mayDiffer(before, after Values, column string) bool {
	if indexOf(before.Columns, column) < 0 {
		return false
	}
	was, now := before.text(column), after.text(column)
	return !bytes.Equal(was, now) || (was == nil) != (now == nil)
}

func (c *Cascades) followUpdate(ctx context.Context, l *link, before, after Values) error {
	children, err := l.children(ctx, []Values{before})
	if err != nil || len(children) == 0 {
		return err
	}
	if c.HasChildren != nil { // a wrong guess could leave a child under a key that no later change names
		return mayHaveSkipped
	}
	if parent := c.tables[l.Parent]; parent != nil {
		// No order of the updates satisfies a key that does not act, and one that does would make them twice.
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

// update gives some columns of a key's children new values or, without texts, NULL.
func (c *Cascades) update(ctx context.Context, l *link, children []Values, columns []string, texts [][]byte) error {
	if len(children) == 0 {
		return nil
	}
	if err := l.checkUpdate(columns, texts == nil); err != nil {
		return err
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

// doubt is why the rows that an action affects are not known.
type doubt string

func (d doubt) Error() string { return string(d) }

func (doubt) Is(target error) bool { return target == features.ErrUnsearchable }

// divergeOnDoubt marks the tables behind a key for a copy if err is features.ErrUnsearchable. It returns any other error.
func (c *Cascades) divergeOnDoubt(l *link, t trigger, err error) error {
	if !errors.Is(err, features.ErrUnsearchable) {
		return err
	}
	c.divergeThrough(l, t, err.Error())
	return nil
}

// trigger is an update of a column or, without one, a delete.
type trigger struct {
	table  tablename.Name
	column string
}

// divergeThrough marks the tables that a trigger can change through a key, directly or not.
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
	if isDelete && action == Cascade {
		c.divergeFrom(trigger{table: l.Child})
		return
	}
	for _, column := range l.Columns {
		c.divergeFrom(trigger{l.Child, column})
	}
}

// divergeFrom is divergeThrough for all keys, after a change of unknown rows.
func (c *Cascades) divergeFrom(t trigger) {
	if c.propagated[t] {
		return
	}
	c.propagated[t] = true
	for _, l := range c.links[t.table] {
		c.divergeThrough(l, t, "the changed rows of "+t.table.Table+" are not known")
	}
}

// Suspect marks the tables that can be reached from one whose rows may have changed in any way.
func (c *Cascades) Suspect(table tablename.Name) {
	c.divergeFrom(trigger{table: table})
	for _, l := range c.links[table] {
		c.divergeFrom(trigger{table, l.Referenced[0]})
	}
}

// Doubt stops following the keys of a table.
func (c *Cascades) Doubt(child tablename.Name, why string) {
	for _, links := range c.links {
		for _, l := range links {
			if l.Child == child {
				l.Doubt = why
			}
		}
	}
}

// DivergeDoubtful marks the tables that some deletes or updates would make need a copy, whatever their rows.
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
