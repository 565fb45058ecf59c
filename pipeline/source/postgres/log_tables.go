package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// The log omits whatever DDL does to rows. Each run therefore compares the catalog with the one that the
// previous run has stored.

// tableState is what a position stores about a table.
type tableState struct {
	OID     string               `json:"oid"`
	Shape   string               `json:"shape,omitempty"` // see changes.Needs
	Leaves  map[string]leafState `json:"leaves"`          // the relations that store its rows, by OID
	Columns []columnState        `json:"columns"`
	Highest int                  `json:"highest"`          // attnum, including dropped columns
	Former  []string             `json:"former,omitempty"` // names of dropped columns
}

type leafState struct {
	File   string `json:"file"`   // relfilenode
	Member string `json:"member"` // OID in pg_publication_rel; "" if it is not published
	// Attached has the xmin of the rows in pg_inherits that lead to it. Older positions lack it.
	Attached string `json:"attached,omitempty"`
}

type columnState struct {
	Number  int      `json:"number"`
	Name    string   `json:"name"`
	Type    uint32   `json:"type"`
	Version string   `json:"version"`           // xmin of its catalog row
	Default bool     `json:"default,omitempty"` // older rows have a value that only the catalog stores
	Labels  []string `json:"labels,omitempty"`  // of an enum, each after its OID
}

// relationInfo is the catalog's entry for a table or one of its partitions.
type relationInfo struct {
	leafState
	OID, Name, Kind string
	Highest         int
	Unlogged        bool
	Full            bool     // REPLICA IDENTITY FULL
	Identity        []string // otherwise its columns; none if updates could not be published
	Deferrable      bool     // its primary key is
	Toasts          bool
	Filtered        bool   // the publication has a row filter or column list for it
	AgainstFull     string // another publication that FULL would make its updates fail in
	Columns         []columnInfo
}

type columnInfo struct {
	columnState
	Generated      string // attgenerated
	Large          bool   // it can be stored out of line
	DefaultVersion string // xmin of its row in pg_attrdef, or ""
}

// keptValues reports whether the catalog proves that no statement has converted the column since it had a
// version. ALTER COLUMN TYPE changes the column's row and replaces its default, whereas VACUUM FULL
// changes at most the former.
func (c columnInfo) keptValues(version string) bool {
	return c.Version == version || c.DefaultVersion == version
}

// relationsQuery uses to_jsonb for catalog columns that some versions lack.
const relationsQuery = `SELECT json_build_object('oid', c.oid, 'name', c.relnamespace::regnamespace || '.' || quote_ident(relname), 'kind', relkind,
		'file', relfilenode, 'member', m.oid, 'highest', relnatts, 'unlogged', relpersistence = 'u', 'full', relreplident = 'f', 'toasts', reltoastrelid <> 0,
		'attached', (SELECT string_agg(i.xmin::text, ' ' ORDER BY inhrelid, inhseqno) FROM pg_catalog.pg_inherits i
			WHERE inhrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_ancestors(c.oid)))),
		'filtered', coalesce(to_jsonb(m) ->> 'prqual', to_jsonb(m) ->> 'prattrs') IS NOT NULL,
		'deferrable', EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate),
		'identity', (SELECT json_agg(attname) FROM pg_catalog.pg_index JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])
			WHERE indrelid = c.oid AND indisvalid AND indimmediate AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident)),
		'againstfull', (SELECT min(pubname::text) FROM pg_catalog.pg_publication p LEFT JOIN pg_catalog.pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
			WHERE pubname <> $2 AND (pubupdate OR pubdelete) AND (to_jsonb(r) ->> 'prattrs' IS NOT NULL OR (puballtables OR r.oid IS NOT NULL) AND to_jsonb(p) ->> 'pubgencols' = 'n'
				AND EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated <> ''))),
		'columns', (SELECT json_agg(json_build_object('number', attnum, 'name', attname, 'type', atttypid::int8, 'version', a.xmin, 'default', atthasmissing,
				'generated', attgenerated, 'large', attlen = -1 AND attstorage <> 'p',
				'defaultversion', (SELECT d.xmin FROM pg_catalog.pg_attrdef d WHERE adrelid = c.oid AND adnum = attnum),
				'labels', (SELECT json_agg(e.oid || ' ' || enumlabel ORDER BY e.oid) FROM pg_catalog.pg_enum e WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype))) ORDER BY attnum)
			FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))
	FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_publication_rel m ON prrelid = c.oid AND prpubid = (SELECT oid FROM pg_catalog.pg_publication WHERE pubname = $2)
	WHERE c.oid = ANY ($1::oid[])`

// followed is a table of a change capture run.
type followed struct {
	*sqldb.Member
	needs  changes.Needs
	root   relationInfo
	leaves []relationInfo
	state  tableState

	truncates bool     // its copy replaces earlier rows
	copied    []string // the OIDs of the leaves to copy instead of following them
	rows      spooled
}

func (t *followed) copiesAll() bool { return len(t.copied) == len(t.leaves) }

// inspectTables reads the catalog, as db sees it, into the tables.
func inspectTables(ctx context.Context, db *database, c *catalog, tables []*followed, publication string) error {
	var oids []string
	for _, t := range tables {
		for _, s := range c.listed[t.Table.Name].stores {
			oids = append(oids, s.oid)
		}
	}
	found, err := queryJSON[relationInfo](ctx, db, relationsQuery, arrayOf(oids), publication)
	if err == nil && len(found) != len(oids) {
		err = changes.ErrRetry
	}
	byOID := map[string]relationInfo{}
	for _, r := range found {
		byOID[r.OID] = r
	}
	for _, t := range tables {
		listed := c.listed[t.Table.Name]
		t.root, t.leaves = byOID[listed.oid], nil
		t.state = tableState{OID: listed.oid, Shape: t.needs.Shape(), Leaves: map[string]leafState{}, Highest: t.root.Highest}
		for _, s := range listed.stores {
			if s.kind != partitionedTable {
				t.leaves, t.state.Leaves[s.oid] = append(t.leaves, byOID[s.oid]), byOID[s.oid].leafState
			}
		}
		for _, column := range t.root.Columns {
			column.Default = slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool {
				return slices.ContainsFunc(leaf.Columns, func(c columnInfo) bool { return c.Name == column.Name && c.Default })
			})
			t.state.Columns = append(t.state.Columns, column.columnState)
		}
	}
	return err
}

// check returns why the table cannot be followed without harming the source or losing values.
func (t *followed) check(secured bool, publication string, version int) error {
	var problems, statements []string
	problem := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if secured {
		problem("row-level security would hide rows from its copy but not from the log; use a role with BYPASSRLS, or exclude it")
	}
	for _, c := range t.root.Columns {
		if changes.IsAdded(c.Name) {
			problem("its column %s has a name that change capture needs; rename the column, or exclude the table", c.Name)
		} else if c.Generated != "" && (c.Generated != "s" || version < 180000) && t.needs.Reads(c.Name) {
			problem(`the log lacks its generated column %s; leave that out, as with --select '* EXCLUDE (%s)' or the table's entry in a job file`, c.Name, sqldb.Postgres.Quote(c.Name))
		}
	}
	var why string
	for _, leaf := range t.leaves {
		switch reason := t.needsFull(leaf); {
		case leaf.Kind != ordinaryTable || leaf.Unlogged:
			problem("the log has no changes of %s, which is unlogged, foreign or a view; exclude it", leaf.Name)
		case leaf.Filtered:
			problem("the publication filters the rows or columns of %s; publish all of it, and filter in the job", leaf.Name)
		case leaf.Deferrable && t.needs.Mirrored():
			problem("the primary key of %s is deferrable, so its changes cannot be applied by key; exclude it", leaf.Name)
		case !leaf.Full && leaf.Identity == nil && leaf.Member != "":
			problem("%s has lost its key, so the publication now makes its updates and deletes fail; add a primary key, or exclude it and run: ALTER PUBLICATION %s DROP TABLE ONLY %[1]s;", leaf.Name, publication)
		case !leaf.Full && leaf.Identity == nil:
			problem("%s has no usable primary key, so publishing it would make the application's updates and deletes fail; add one, give it REPLICA IDENTITY FULL, or leave it out with --exclude-tables", leaf.Name)
		case reason == "":
		case leaf.AgainstFull != "" || version >= 180000 && slices.ContainsFunc(leaf.Columns, func(c columnInfo) bool { return c.Generated == "v" }):
			problem("%s, but REPLICA IDENTITY FULL would make updates of %s fail, because the publication %s omits some of its columns; change the job, or exclude the table",
				reason, leaf.Name, cmp.Or(leaf.AgainstFull, publication))
		default:
			why, statements = reason, append(statements, "ALTER TABLE "+leaf.Name+" REPLICA IDENTITY FULL;")
		}
	}
	if why != "" {
		problem("%s; have its owner run: %s", why, strings.Join(statements, " "))
	}
	var errs []error
	for _, text := range slices.Compact(problems) {
		errs = append(errs, fmt.Errorf("table %s: %s", t.Table.Ref, text))
	}
	return errors.Join(errs...)
}

// needsFull returns why a leaf's replica identity is not enough, or "".
func (t *followed) needsFull(leaf relationInfo) string {
	for _, c := range t.root.Columns {
		switch {
		case leaf.Full || slices.Contains(leaf.Identity, c.Name):
		case t.needs.Previous(c.Name):
			return fmt.Sprintf("the job's key, filter or partitioning needs the previous value of column %s, which the log omits", c.Name)
		case c.Large && leaf.Toasts && t.needs.Value(c.Name):
			return fmt.Sprintf("the job needs whole rows, but the log omits large values of column %s from updates that keep them", c.Name)
		}
	}
	return ""
}

// compare returns why the log does not lead from an earlier state to the table's rows, or "".
func (t *followed) compare(old tableState) string {
	now, rewritten := t.state, false
	switch {
	case old.OID != now.OID:
		return "it was dropped and created again, or replaced by another table"
	case old.Shape != now.Shape:
		return "the job's columns, filter or key for it have changed"
	}
	for _, oid := range slices.Sorted(maps.Keys(old.Leaves)) {
		leaf, kept := now.Leaves[oid]
		attached := old.Leaves[oid].Attached
		reattached := oid != now.OID && attached != "" && attached != leaf.Attached // it could be altered on its own meanwhile
		if !kept || reattached {
			return "a partition was dropped or detached, which the log does not show"
		} else if leaf.Member != old.Leaves[oid].Member {
			return "it was removed from the publication"
		}
		rewritten = rewritten || leaf.File != old.Leaves[oid].File
	}
	added := slices.DeleteFunc(slices.Clone(now.Columns), func(c columnState) bool { return c.Number <= old.Highest })
	for i, c := range now.Columns {
		at := slices.IndexFunc(old.Columns, func(o columnState) bool { return o.Number == c.Number })
		var was columnState
		if at >= 0 {
			was = old.Columns[at]
		}
		mayBeConverted := rewritten && !t.root.Columns[i].keptValues(was.Version)
		switch {
		case !t.needs.Reads(c.Name):
		case at < 0 && (c.Default || rewritten):
			return fmt.Sprintf("the new column %s may have values in the existing rows, which the log does not show", c.Name)
		case at < 0 && (old.knows(c.Name) || len(added) < now.Highest-old.Highest):
			return fmt.Sprintf("the new column %s may have taken the name of a dropped one", c.Name)
		case at < 0:
		case was.Name != c.Name:
			return fmt.Sprintf("column %s was renamed to %s", was.Name, c.Name)
		case was.Type != c.Type, mayBeConverted && !was.Default:
			return fmt.Sprintf("column %s was altered, which can change its values without an entry in the log", c.Name)
		case mayBeConverted:
			return fmt.Sprintf("it was rewritten, and the catalog does not show whether column %s was altered or only copied, as by VACUUM FULL", c.Name)
		case slices.ContainsFunc(was.Labels, func(label string) bool { return !slices.Contains(c.Labels, label) }):
			return fmt.Sprintf("a value of the enum of column %s was renamed", c.Name)
		}
	}
	return ""
}

func (s tableState) column(name string) int {
	return slices.IndexFunc(s.Columns, func(c columnState) bool { return c.Name == name })
}

func (s tableState) knows(name string) bool {
	return s.column(name) >= 0 || slices.Contains(s.Former, name)
}

// follow continues from an earlier state. The partitions that it lacks were not published, so they are copied.
func (t *followed) follow(old tableState) {
	t.state.Former = slices.Clone(old.Former)
	for _, c := range old.Columns {
		if !t.state.knows(c.Name) {
			t.state.Former = append(t.state.Former, c.Name)
		}
	}
	t.copied = nil
	for _, leaf := range t.leaves {
		if _, known := old.Leaves[leaf.OID]; !known || t.truncates {
			t.copied = append(t.copied, leaf.OID)
		}
	}
}
