package changerows

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
)

// During a copy in slices, a table's mirror lacks some rows or has outdated ones, so Cascades does not
// find every child there. That is harmless for a child that a later slice reads or that the mirror
// never gets. There are three exceptions:
//
//   - The action goes on to the children of such a row, which are not known either.
//   - The action changes the row's key, which can move it out of the reach of later slices.
//   - The action deletes a row whose outdated version has another parent; see cascade_sweep.go.
//
// actOnUnfinished makes tables diverge in these cases, and Constrain plans the copies to avoid them.

// actOnUnfinished precedes each action of a key, which either deletes or updates the children. If their
// table's copy is unfinished, it marks for a copy the tables behind it. It returns a doubt if that copy
// cannot continue.
func (c *Cascades) actOnUnfinished(l *link, deletes bool) error {
	child := c.tables[l.Child]
	if child == nil || !child.IsUnfinished() {
		return nil
	}

	missesStaleRows := deletes && child.copy.mayKeepOutdated(l.Columns)
	movesRows := !deletes && l.sharesKeyOf(child)
	if missesStaleRows || movesRows {
		return doubt("its copy is unfinished")
	}
	c.divergeBelow(l, deletes)
	return nil
}

// sharesKeyOf reports whether one of the foreign key's columns is in its child's primary key.
func (l *link) sharesKeyOf(child *Captured) bool {
	key := slices.Concat(child.Table.PrimaryKey, child.sourceKey())
	return slices.ContainsFunc(l.Columns, func(column string) bool { return indexOf(key, column) >= 0 })
}

// Constrain prepares copies for Schedule. It ranks each table after its ancestors, and rules out slices
// where the actions of foreign keys would make them start over. c must follow all of the job's tables,
// with a builder that has no other use.
func (c *Cascades) Constrain(copies []*Copy) {
	c.DivergeDoubtful()

	byChild := map[tablename.Name][]*link{}
	for parent, links := range c.links {
		for _, l := range links {
			byChild[l.Child] = append(byChild[l.Child], l)

			if l.OnDelete != SetNull || l.check() != nil {
				continue
			}
			if err := l.checkUpdate(l.Columns, true); err != nil {
				c.divergeThrough(l, trigger{table: parent}, err.Error())
			}
		}
	}

	names := map[*Captured]tablename.Name{}
	for name, t := range c.tables {
		names[t] = name
	}

	for _, planned := range copies {
		t, name := planned.Table, names[planned.Table]

		// A table has all the ancestors of its parents, and so outranks them.
		ancestors := map[tablename.Name]bool{}
		addAncestors(ancestors, name, byChild)
		isInCycle := ancestors[name]
		delete(ancestors, name)
		planned.rank = len(ancestors)

		var why string
		switch {
		case isInCycle:
			why = "its foreign keys with CASCADE or SET NULL lead back to itself"
		case slices.ContainsFunc(byChild[name], func(l *link) bool { return l.OnUpdate != NoAction && l.sharesKeyOf(t) }):
			why = "a foreign key can change its primary key, which the log does not show"
		case c.builder.HasDiverged(t):
			why = "the job cannot repeat what foreign keys with CASCADE or SET NULL do to it"
		}
		planned.Indivisible = cmp.Or(planned.Indivisible, why)

		if links := byChild[name]; links != nil {
			planned.mirrored = links[0].rows
			planned.overwritten = slices.ContainsFunc(links, func(l *link) bool { return l.OnDelete == SetNull || l.OnUpdate != NoAction })
		}
	}
}

// addAncestors adds to found the tables that a table's keys refer to, directly or through others.
func addAncestors(found map[tablename.Name]bool, table tablename.Name, byChild map[tablename.Name][]*link) {
	for _, l := range byChild[table] {
		if !found[l.Parent] {
			found[l.Parent] = true
			addAncestors(found, l.Parent, byChild)
		}
	}
}
