package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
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
	Index   string               `json:"index,omitempty"`  // OID of the unique index that stands for a mirror's primary key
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
	Omitted bool     `json:"omitted,omitempty"` // the log lacks it, so it is not exported
}

// relationInfo is the catalog's entry for a table or one of its partitions.
type relationInfo struct {
	leafState
	OID, Name, Kind string
	Highest         int
	Unlogged        bool
	Owned           bool     // the role has its owner's privileges
	Full            bool     // REPLICA IDENTITY FULL
	Identity        []string // otherwise its columns; none if updates could not be published
	Keyed           bool     // it has a primary key
	Deferrable      bool     // its primary key is deferrable
	Toasts          bool
	Filtered        bool   // the publication has a row filter or column list for it
	AgainstFull     string // another publication that FULL would make its updates fail in
	Columns         []columnInfo
}

type columnInfo struct {
	columnState
	Virtual        bool   // it is generated when it is read
	Unlogged       bool   // the log lacks its values
	Large          bool   // it can be stored out of line
	DefaultVersion string // xmin of its row in pg_attrdef, or ""
}

// keptValues reports whether the catalog proves that no statement has converted the column since it had a
// version. ALTER COLUMN TYPE changes the column's row and replaces its default, whereas VACUUM FULL
// changes at most the former.
func (c columnInfo) keptValues(version string) bool {
	return c.Version == version || c.DefaultVersion == version
}

// unloggedColumn is true for a row of pg_attribute whose values the log lacks.
const unloggedColumn = `(attgenerated = 'v' OR attgenerated = 's' AND current_setting('server_version_num')::int < 180000)`

// relationsQuery uses to_jsonb for catalog columns that some versions lack.
const relationsQuery = `SELECT json_build_object('oid', c.oid, 'name', c.relnamespace::regnamespace || '.' || quote_ident(relname), 'kind', relkind,
		'owned', pg_has_role(relowner, 'USAGE'),
		'file', relfilenode, 'member', m.oid, 'highest', relnatts, 'unlogged', relpersistence = 'u', 'full', relreplident = 'f', 'toasts', reltoastrelid <> 0,
		'attached', (SELECT string_agg(i.xmin::text, ' ' ORDER BY inhrelid, inhseqno) FROM pg_catalog.pg_inherits i
			WHERE inhrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_ancestors(c.oid)))),
		'filtered', coalesce(to_jsonb(m) ->> 'prqual', to_jsonb(m) ->> 'prattrs') IS NOT NULL,
		'keyed', EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary),
		'deferrable', EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate),
		'identity', (SELECT json_agg(attname) FROM pg_catalog.pg_index JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])
			WHERE indrelid = c.oid AND indisvalid AND indimmediate AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident)),
		'againstfull', (SELECT min(pubname::text) FROM pg_catalog.pg_publication p LEFT JOIN pg_catalog.pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
			WHERE pubname <> $2 AND (pubupdate OR pubdelete) AND (to_jsonb(r) ->> 'prattrs' IS NOT NULL OR (puballtables OR r.oid IS NOT NULL) AND to_jsonb(p) ->> 'pubgencols' = 'n'
				AND EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated <> ''))),
		'columns', (SELECT json_agg(json_build_object('number', attnum, 'name', attname, 'type', atttypid::int8, 'version', a.xmin, 'default', atthasmissing,
				'virtual', attgenerated = 'v', 'unlogged', ` + unloggedColumn + `, 'large', attlen = -1 AND attstorage <> 'p',
				'defaultversion', (SELECT d.xmin FROM pg_catalog.pg_attrdef d WHERE adrelid = c.oid AND adnum = attnum),
				'labels', (SELECT json_agg(e.oid || ' ' || enumlabel ORDER BY e.oid) FROM pg_catalog.pg_enum e WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype))) ORDER BY attnum)
			FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = atttypid WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))
	FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_publication_rel m ON prrelid = c.oid AND prpubid = (SELECT oid FROM pg_catalog.pg_publication WHERE pubname = $2)
	WHERE c.oid = ANY ($1::oid[])`

// followed is a table of a change capture run.
type followed struct {
	*changerows.Captured
	root   relationInfo
	leaves []relationInfo
	state  tableState

	dropped []string // the OIDs of former leaves whose rows the destinations keep
	copied  []string // the OIDs of the leaves to copy instead of following them
}

func mayOmit(t *changerows.Captured, column string) bool {
	return t.Needs.MayOmit(column) && !slices.Contains(t.Table.PrimaryKey, column)
}

func (t *followed) keepsDropped() bool { return t.Plan.Incremental.Changes.KeepDroppedPartitions }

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
		t.root = byOID[listed.oid]
		t.leaves = nil
		t.Omitted = nil
		t.Needs = changes.NeedsOf(t.Plan)
		t.state = tableState{OID: listed.oid, Shape: t.Needs.Shape(), Leaves: map[string]leafState{}, Highest: t.root.Highest}
		if key := t.UniqueKey(); key != nil {
			t.state.Index = key.ID
		}
		for _, s := range listed.stores {
			if s.kind != partitionedTable {
				leaf := byOID[s.oid]
				t.leaves = append(t.leaves, leaf)
				t.state.Leaves[s.oid] = leaf.leafState
			}
		}
		for _, column := range t.root.Columns {
			column.Default = slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool {
				return slices.ContainsFunc(leaf.Columns, func(c columnInfo) bool { return c.Name == column.Name && c.Default })
			})
			column.Omitted = column.Unlogged && mayOmit(t.Captured, column.Name)
			if column.Omitted {
				t.Omitted = append(t.Omitted, column.Name)
			}
			t.state.Columns = append(t.state.Columns, column.columnState)
		}
		t.Needs = t.Needs.Without(t.Omitted)
	}
	return err
}

// compare returns why the log does not lead from an earlier state to the table's rows, or "".
func (t *followed) compare(old tableState) string {
	now := t.state
	indexReplaced := old.Index != "" && old.Index != now.Index
	switch {
	case old.OID != now.OID:
		return "it was dropped and created again, or replaced by another table"
	case old.Shape != now.Shape:
		return "its key has changed, or the job's columns or filter for it"
	case indexReplaced && slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return leaf.Full }):
		return "the unique index of its key was replaced, so the log may have duplicates"
	}
	rewritten := false
	for _, oid := range slices.Sorted(maps.Keys(old.Leaves)) {
		leaf, kept := now.Leaves[oid]
		if !kept && t.keepsDropped() {
			continue
		}
		attached := old.Leaves[oid].Attached
		reattached := oid != now.OID && attached != "" && attached != leaf.Attached // it could be altered on its own meanwhile
		if !kept || reattached {
			return "a partition was dropped or detached, which the log does not show"
		}
		if leaf.Member != old.Leaves[oid].Member {
			return "it was removed from the publication"
		}
		rewritten = rewritten || leaf.File != old.Leaves[oid].File
	}
	return t.compareColumns(old, rewritten)
}

func (t *followed) compareColumns(old tableState, rewritten bool) string {
	now := t.state
	added := slices.DeleteFunc(slices.Clone(now.Columns), func(c columnState) bool { return c.Number <= old.Highest })
	someAddedAndDropped := len(added) < now.Highest-old.Highest
	var doubt string // it is reported only if no column is known to have changed
	for i, c := range now.Columns {
		at := slices.IndexFunc(old.Columns, func(o columnState) bool { return o.Number == c.Number })
		isNew := at < 0
		var was columnState
		if !isNew {
			was = old.Columns[at]
		}
		mayBeConverted := rewritten && !t.root.Columns[i].keptValues(was.Version)
		switch {
		case !t.Needs.Reads(c.Name):
		case isNew && (c.Default || rewritten):
			return fmt.Sprintf("the new column %s may have values in the existing rows, which the log does not show", c.Name)
		case isNew && (old.knows(c.Name) || someAddedAndDropped):
			return fmt.Sprintf("the new column %s may have taken the name of a dropped one", c.Name)
		case isNew:
		case was.Name != c.Name:
			return fmt.Sprintf("column %s was renamed to %s", was.Name, c.Name)
		case was.Omitted:
			return fmt.Sprintf("column %s is no longer generated, and the destinations lack its values", c.Name)
		case !sameValues(was.Type, c.Type), mayBeConverted && !was.Default:
			return fmt.Sprintf("column %s was altered, which can change its values without an entry in the log", c.Name)
		case mayBeConverted:
			doubt = fmt.Sprintf("it was rewritten, and the catalog does not show whether column %s was altered or only copied, as by VACUUM FULL", c.Name)
		case slices.ContainsFunc(was.Labels, func(label string) bool { return !slices.Contains(c.Labels, label) }):
			return fmt.Sprintf("a value of the enum of column %s was renamed", c.Name)
		}
	}
	return doubt
}

// hasLostColumn reports whether a column that the job exported in an earlier state is gone.
func (t *followed) hasLostColumn(old tableState) bool {
	return slices.ContainsFunc(old.Columns, func(c columnState) bool {
		return !c.Omitted && t.state.column(c.Name) < 0 && t.Needs.Reads(c.Name)
	})
}

// sameValues reports whether a column that changes its type without a rewrite keeps its values and their text.
func sameValues(a, b uint32) bool {
	isText := func(oid uint32) bool { return oid == pgtype.TextOID || oid == pgtype.VarcharOID }
	bothText := isText(a) && isText(b)
	return a == b || bothText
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
	t.copied, t.dropped = nil, nil
	for oid := range old.Leaves {
		if _, kept := t.state.Leaves[oid]; !kept && !t.Truncates {
			t.dropped = append(t.dropped, oid)
		}
	}
	for _, leaf := range t.leaves {
		if _, known := old.Leaves[leaf.OID]; !known || t.Truncates {
			t.copied = append(t.copied, leaf.OID)
		}
	}
}
