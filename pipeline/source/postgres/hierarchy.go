package postgres

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Values of pg_class.relkind.
const (
	ordinaryTable    = "r"
	partitionedTable = "p"
	foreignTable     = "f"
	plainView        = "v"
)

// relation is a table or view from pg_class, with its place in a hierarchy of partitions or
// inheriting tables, and its part in the export.
type relation struct {
	sqldb.Entry
	oid, kind   string
	partition   bool
	parents     []*relation
	bytes, rows int64 // estimates
	granted     bool  // the role may select from the whole table
	lockable    bool  // the role can lock it with LOCK TABLE
	secured     bool  // a row-level security policy applies

	choice  sqldb.Choice // what the job's table patterns say about it
	stores  []*relation  // the relations whose rows it exports, itself included; nil unless it is exported
	partial bool         // it has a descendant that is not in stores
}

// ref returns the name by which jobs and messages refer to r, such as public.orders.
func (r *relation) ref() string { return sqldb.Ref(r.Schema, r.Table) }

// ancestors returns r's parents, their parents, and so on.
func (r *relation) ancestors() (all []*relation) {
	for _, parent := range r.parents {
		all = append(all, parent)
		all = append(all, parent.ancestors()...)
	}
	return all
}

// exporter returns the table as part of which r's rows are exported, which may be r itself, or nil
// if they are not exported.
//
// A partition is exported with its highest selected ancestor. A table that merely inherits may have
// more columns than its parent, so it is exported by itself if it is selected. Otherwise its rows
// appear in an ancestor, as they do in a query. An excluded relation is not exported at all.
func (r *relation) exporter() *relation {
	if r.choice == sqldb.Excluded {
		return nil
	}
	if !r.partition && r.choice.Selected() {
		return r
	}

	for _, parent := range r.parents {
		if e := parent.exporter(); e != nil {
			return e
		}
	}

	// No ancestor is exported. The partition of an excluded table must be selected by its name.
	ancestorExcluded := slices.ContainsFunc(r.ancestors(), func(a *relation) bool { return a.choice == sqldb.Excluded })
	selectedByWildcard := r.choice == sqldb.Matched && !ancestorExcluded
	if r.choice == sqldb.Named || selectedByWildcard {
		return r
	}
	return nil
}

// assign gives the rows of each relation to at most one exported table. It sets the fields stores
// and partial.
func assign(all []*relation) {
	for _, r := range all {
		e := r.exporter()
		if e != nil {
			e.stores = append(e.stores, r)
		}
		for _, a := range r.ancestors() {
			a.partial = a.partial || a != e
		}
	}
}

// oids returns the OIDs of the relations whose rows r exports.
func (r *relation) oids() (oids []string) {
	for _, s := range r.stores {
		oids = append(oids, s.oid)
	}
	return oids
}

// scope returns the table and filter that select the rows which r exports. The filter also leaves
// out partitions that are attached later, which no lock of a reader prevents. It uses a system
// column, so it is omitted unless the role may select from the whole table.
func (r *relation) scope() sqldb.Relation {
	scope := sqldb.Relation{Table: r.quoted(), Only: len(r.stores) == 1}
	if scope.Only || !r.granted {
		return scope
	}
	return scope.Where(inLeaves(r.oids()))
}

// separable reports whether scope can leave out the descendants that r does not export.
func (r *relation) separable() bool { return !r.partial || len(r.stores) == 1 || r.granted }

// excludesAllPartitions reports whether the job's exclusions leave no partition that could hold rows.
func (r *relation) excludesAllPartitions() bool {
	return r.partial && !slices.ContainsFunc(r.stores, func(s *relation) bool { return s.kind != partitionedTable })
}

// quoted returns r's qualified name for use in SQL.
func (r *relation) quoted() string {
	return sqldb.Postgres.Quote(r.Schema) + "." + sqldb.Postgres.Quote(r.Table)
}

// warnings describes the patterns that have no effect on an exported table, and the rows that the
// snapshot does not cover.
func (r *relation) warnings() (warnings []message.Message) {
	var named, foreign []string
	for _, s := range r.stores {
		if s != r && s.choice == sqldb.Named {
			named = append(named, s.ref())
		}
		if s.kind == foreignTable {
			foreign = append(foreign, s.ref())
		}
	}

	if len(named) > 0 {
		warnings = append(warnings, message.Warnf("table_selection", "the rows of %s are exported only as part of %s"+
			"; exclude that table to export its partitions separately", sqldb.Some(named), r.ref()))
	}
	if len(foreign) > 0 {
		warnings = append(warnings, message.Notef(message.OfSource, "%s", "the snapshot does not cover foreign tables, so the rows of "+
			sqldb.Some(foreign)+" may be newer than the others"))
	}
	return warnings
}
