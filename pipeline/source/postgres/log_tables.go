package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// The log omits whatever DDL does to rows. Each run therefore compares the catalog with the state
// that the previous run has stored in its position.

// tableState is what a position stores about a table.
type tableState struct {
	OID     string               `json:"oid"`
	Shape   string               `json:"shape,omitempty"` // a digest of what decides a mirror's rows; see changes.Needs.Shape
	Leaves  map[string]leafState `json:"leaves"`          // the relations that store its rows, by OID
	Columns []columnState        `json:"columns"`
	Highest int                  `json:"highest"`          // the highest column number, including dropped columns
	Former  []string             `json:"former,omitempty"` // names of dropped columns
	Index   string               `json:"index,omitempty"`  // OID of the unique index that stands for a mirror's primary key

	Copy *changerows.Progress `json:"copy,omitempty"` // nil once the table is complete

	// Migration and History are set while the log after the position may have changes that precede them.
	Migration migration.Columns `json:"migration,omitzero"`
	History   columnHistory     `json:"history,omitzero"`
}

// leafState is what a position stores about a leaf.
type leafState struct {
	File   string `json:"file"`   // relfilenode, which changes when the leaf is rewritten
	Member string `json:"member"` // OID in pg_publication_rel; "" if the publication does not list it
	// Attached has the xmin of the rows in pg_inherits that lead to the leaf, so it changes if the
	// leaf is detached and attached again. Older positions lack it.
	Attached string `json:"attached,omitempty"`

	Routes []string        `json:"routes,omitempty"` // the other ways in which an external publication includes it
	Range  migration.Range `json:"range,omitempty"`  // of a mirrored partition; see rangeOf
}

// columnState is what a position stores about a column.
type columnState struct {
	Number  int      `json:"number"`
	Name    string   `json:"name"`
	Type    uint32   `json:"type"`
	Version string   `json:"version"`           // xmin of its catalog row
	Default bool     `json:"default,omitempty"` // older rows have a value that only the catalog stores
	Labels  []string `json:"labels,omitempty"`  // the values of the enums inside its type, each as "OID label"
	Digest  string   `json:"digest,omitempty"`  // see userTypes.digest; older positions lack it
	Omitted bool     `json:"omitted,omitempty"` // the log lacks it, so it is not exported
}

// relationInfo is the catalog's entry for a table or one of its partitions.
type relationInfo struct {
	leafState
	OID, Name, Kind string
	Highest         int // the highest column number, including dropped columns
	Unlogged        bool
	Heap            bool     // it has the standard access method
	Owned           bool     // the role has its owner's privileges
	Full            bool     // it has REPLICA IDENTITY FULL
	Nothing         bool     // it has REPLICA IDENTITY NOTHING
	Identity        []string // without Full, the replica identity's columns; nil if updates could not be published
	Keyed           bool     // it has a primary key
	Key             []string // the columns of that key, or else of its replica identity index
	Deferrable      bool     // its primary key is deferrable
	Toasts          bool     // it has a TOAST table for large values
	Filtered        bool     // the publication has a row filter or column list for it
	AgainstFull     string   // a publication that would make its updates fail under FULL, or ""
	Columns         []columnInfo
	Levels          []partitionLevel
}

// columnInfo is the catalog's entry for a column.
type columnInfo struct {
	columnState
	TypeName       string // for a cast, without a length or precision
	NotNull        bool
	Virtual        bool   // it is generated when it is read
	Unlogged       bool   // the log lacks its values
	Large          bool   // it can be stored out of line
	Local          bool   // the relation defines it itself, and does not merely inherit it
	DefaultVersion string // xmin of its row in pg_attrdef, or ""
	Missing        string // with Default, that value
}

// keptValues reports whether the catalog proves that no statement has converted the column's values
// since its catalog row had the given version. ALTER COLUMN TYPE changes the column's row and
// replaces its default, whereas VACUUM FULL changes at most the column's row.
func (c columnInfo) keptValues(version string) bool {
	return c.Version == version || c.DefaultVersion == version
}

// unloggedColumn is a SQL condition on pg_attribute for the columns whose values the log lacks:
// virtual generated columns, and stored ones before version 18 or if the publication $2 omits them.
const unloggedColumn = `(attgenerated = 'v' OR attgenerated = 's' AND (current_setting('server_version_num')::int < 180000
	OR EXISTS (SELECT FROM pg_catalog.pg_publication p WHERE pubname = $2 AND to_jsonb(p) ->> 'pubgencols' = 'n')))`

// relationsQuery returns a relationInfo as JSON for each of the relations $1, given the job's
// publication $2. It uses to_jsonb for catalog columns that some versions lack.
const relationsQuery = `SELECT json_build_object('oid', c.oid, 'name', c.relnamespace::regnamespace || '.' || quote_ident(relname), 'kind', relkind,
		'owned', pg_has_role(relowner, 'USAGE'), 'heap', relam = (SELECT oid FROM pg_catalog.pg_am WHERE amname = 'heap'),
		'file', relfilenode, 'member', m.oid, 'highest', relnatts, 'unlogged', relpersistence = 'u', 'full', relreplident = 'f', 'toasts', reltoastrelid <> 0,
		'attached', (SELECT string_agg(i.xmin::text, ' ' ORDER BY inhrelid, inhseqno) FROM pg_catalog.pg_inherits i
			WHERE inhrelid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_ancestors(c.oid)))),
		'nothing', relreplident = 'n',
		'levels', ` + partitionLevels + `,
		'filtered', coalesce(to_jsonb(m) ->> 'prqual', to_jsonb(m) ->> 'prattrs') IS NOT NULL,
		'keyed', EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary),
		'key', (SELECT json_agg(attname) FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum = ANY ((SELECT (indkey::int2[])[0:indnkeyatts - 1]
			FROM pg_catalog.pg_index WHERE indrelid = c.oid AND (indisprimary OR indisreplident AND indisvalid) ORDER BY indisprimary DESC LIMIT 1)::int2[])),
		'deferrable', EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate),
		'identity', (SELECT json_agg(attname) FROM pg_catalog.pg_index JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey[0:indnkeyatts - 1])
			WHERE indrelid = c.oid AND indisvalid AND indimmediate AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident)),
		'againstfull', (SELECT min(pubname::text) FROM pg_catalog.pg_publication p LEFT JOIN pg_catalog.pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
			WHERE (pubupdate OR pubdelete) AND (to_jsonb(r) ->> 'prattrs' IS NOT NULL OR (puballtables OR r.oid IS NOT NULL OR pubname = $2) AND to_jsonb(p) ->> 'pubgencols' = 'n'
				AND EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated <> ''))),
		'columns', (SELECT json_agg(json_build_object('number', attnum, 'name', attname, 'type', atttypid::int8, 'version', a.xmin, 'default', atthasmissing,
				'virtual', attgenerated = 'v', 'unlogged', ` + unloggedColumn + `, 'large', attlen = -1 AND attstorage <> 'p',
				'typename', format_type(atttypid, -1), 'notnull', attnotnull, 'missing', array_to_string(attmissingval, ''),
				'defaultversion', (SELECT d.xmin FROM pg_catalog.pg_attrdef d WHERE adrelid = c.oid AND adnum = attnum), 'local', attislocal) ORDER BY attnum)
			FROM pg_catalog.pg_attribute a WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped))
	FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_publication_rel m ON prrelid = c.oid AND prpubid = (SELECT oid FROM pg_catalog.pg_publication WHERE pubname = $2)
	WHERE c.oid = ANY ($1::oid[])`

// followed is a table of a change capture run.
type followed struct {
	*changerows.Captured
	root   relationInfo // the table itself
	leaves []relationInfo
	types  userTypes  // includes those of its columns
	state  tableState // the table's current state, for the next position

	history columnHistory // since the window's start

	dropped []string // the OIDs of former leaves whose rows the destinations keep
	copied  []string // the OIDs of the leaves to copy instead of following them

	departed []migration.Range // the rows of former leaves, if the mirrors can delete them all

	scheduled []string // copied, as it was before the tables were locked
}

// mayOmit reports whether a column can be left out of the export if the log lacks it. The job must
// allow that, and the column must not be part of the primary key.
func mayOmit(t *changerows.Captured, column string) bool {
	return t.Needs.MayOmit(column) && !slices.Contains(t.Table.PrimaryKey, column)
}

// hasListedConstraints reports whether the table still has the key and the NOT NULL constraints with
// which it was listed. The run defines its mirrors by those.
func (t *followed) hasListedConstraints(listedKey []string) bool {
	becameNullable := func(c columnInfo) bool { return !c.NotNull && slices.Contains(t.Table.NotNull, c.Name) }
	sameKey := slices.Equal(slices.Sorted(slices.Values(t.root.Key)), slices.Sorted(slices.Values(listedKey)))
	return sameKey && !slices.ContainsFunc(t.root.Columns, becameNullable)
}

// isPublished reports whether the publication includes all of the table's leaves.
func (t *followed) isPublished() bool {
	return !slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return !leaf.isPublished() })
}

// keepsDropped reports whether the destinations keep the rows of dropped and detached partitions.
func (t *followed) keepsDropped() bool { return t.Plan.Incremental.Changes.KeepDroppedPartitions }

// inspectTables sets the root, leaves, state and omitted columns of each table from the server's
// catalog, as db sees it. It returns changes.ErrRetry if a relation that was listed no longer
// exists.
func (b *batch) inspectTables(ctx context.Context, db *database) error {
	var oids []string
	for _, t := range b.tables {
		oids = append(oids, b.listed[t.Table.Name].oids()...)
	}

	routes, err := b.readRoutes(ctx, db, oids)
	if err != nil {
		return err
	}

	found, err := queryJSON[relationInfo](ctx, db, relationsQuery, arrayOf(oids), b.publicationName())
	if err != nil {
		return err
	}
	if len(found) != len(oids) {
		return changes.ErrRetry
	}

	types, err := readUserTypes(ctx, db, found)
	if err != nil {
		return err
	}

	byOID := map[string]relationInfo{}
	for _, r := range found {
		r.Routes = routes[r.OID]
		byOID[r.OID] = r
	}

	for _, t := range b.tables {
		listed := b.listed[t.Table.Name]
		var leaves []relationInfo
		for _, s := range listed.stores {
			if s.kind != partitionedTable {
				leaves = append(leaves, byOID[s.oid])
			}
		}
		t.describe(byOID[listed.oid], leaves, types)
	}

	return nil
}

// describe sets the table's root, leaves, state and omitted columns from their entries in the catalog.
func (t *followed) describe(root relationInfo, leaves []relationInfo, types userTypes) {
	t.root = root
	t.types = types
	t.leaves = nil
	t.Omitted = nil
	t.Needs = changes.NeedsOf(t.Plan)
	t.state = tableState{OID: root.OID, Shape: t.Needs.Shape(), Leaves: map[string]leafState{}, Highest: root.Highest}
	if key := t.UniqueKey(); key != nil {
		t.state.Index = key.ID
	}

	for _, leaf := range leaves {
		if root.Kind == partitionedTable && t.Needs.Mirrored() {
			leaf.Range = rangeOf(leaf.Levels)
		}
		t.leaves = append(t.leaves, leaf)
		t.state.Leaves[leaf.OID] = leaf.leafState
	}

	for _, column := range root.Columns {
		// Each leaf has its own record of a default for older rows.
		column.Default = slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool {
			return slices.ContainsFunc(leaf.Columns, func(c columnInfo) bool { return c.Name == column.Name && c.Default })
		})
		column.Labels = types.labels(column.Type)
		column.Digest = types.digest(column.Type, column.Labels)
		column.Omitted = column.Unlogged && mayOmit(t.Captured, column.Name)
		if column.Omitted {
			t.Omitted = append(t.Omitted, column.Name)
		}
		t.state.Columns = append(t.state.Columns, column.columnState)
	}
	t.Needs = t.Needs.Without(t.Omitted)
}

// compare returns the reason why the logged changes are not enough to get from an earlier state to
// the table's present rows, in which case the table needs a new copy. It returns "" if they are
// enough.
func (t *followed) compare(old tableState) string {
	now := t.state
	indexReplaced := old.Index != "" && old.Index != now.Index
	switch {
	case old.OID != now.OID:
		return "it was dropped and created again, or replaced by another table"
	case !t.HadShape(old.Shape):
		return "its key has changed, or the job's columns or filter for it"
	case indexReplaced && slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return leaf.Full }):
		return "the unique index of its key was replaced, so the log may have duplicates"
	}

	rewritten := false
	for _, oid := range slices.Sorted(maps.Keys(old.Leaves)) {
		leaf, kept := now.Leaves[oid]
		if !kept && (t.keepsDropped() || t.departed != nil) {
			continue
		}

		// A partition that was detached and attached again could be altered on its own meanwhile.
		attached := old.Leaves[oid].Attached
		reattached := oid != now.OID && attached != "" && attached != leaf.Attached
		if !kept || reattached {
			return "a partition was dropped or detached, which the log does not show"
		}
		if doubt := leaf.membershipDoubt(old.Leaves[oid]); doubt != "" {
			return doubt
		}
		rewritten = rewritten || leaf.File != old.Leaves[oid].File
	}

	return t.compareColumns(old, rewritten)
}

// compareColumns returns the reason why a column that the job reads may have changed since an
// earlier state in a way that the log does not show, or "". rewritten means that a leaf has a new
// file, as after ALTER COLUMN TYPE, but also after a harmless VACUUM FULL.
func (t *followed) compareColumns(old tableState, rewritten bool) string {
	now := t.state
	repeated := t.newMigration()

	// A doubt is reported only if no column is known to have changed.
	var doubt string
	for i, c := range now.Columns {
		was, existed := old.numbered(c.Number)
		isNew := !existed
		mayBeConverted := rewritten && !t.root.Columns[i].keptValues(was.Version)
		hasUnknownDefault := c.Default && !repeated.HasDefault(c.Name)

		switch {
		case !t.Needs.Reads(c.Name): // the column does not matter to the job
		case isNew && (hasUnknownDefault || rewritten || t.isDefinedByChild(c.Name)):
			return fmt.Sprintf("the new column %s may have values in the existing rows, which the log does not show", c.Name)
		case isNew && old.knows(c.Name):
			return fmt.Sprintf("the new column %s may have taken the name of a dropped one", c.Name)
		case isNew && t.types.contains(c.Type, compositeKind):
			return fmt.Sprintf("the composite type of the new column %s may have changed since its values were logged", c.Name)
		case isNew: // the existing rows have NULL or a known default
		case repeated.PresentName(was.Name) != c.Name:
			return fmt.Sprintf("column %s was renamed to %s", was.Name, c.Name)
		case was.Omitted:
			return fmt.Sprintf("column %s is no longer generated, and the destinations lack its values", c.Name)
		case !sameValues(was.Type, c.Type), mayBeConverted && !was.Default:
			return fmt.Sprintf("column %s was altered, which can change its values without an entry in the log", c.Name)
		case mayBeConverted:
			doubt = fmt.Sprintf("it was rewritten, and the catalog does not show whether column %s was altered or only copied, as by VACUUM FULL", c.Name)
		case slices.ContainsFunc(was.Labels, func(label string) bool { return !slices.Contains(c.Labels, label) }):
			return fmt.Sprintf("a value of the enum of column %s was renamed", c.Name)
		case was.Digest != "" && was.Digest != t.types.digest(c.Type, was.Labels):
			return fmt.Sprintf("a type inside column %s was altered, which can change its values without an entry in the log", c.Name)
		}
	}

	return doubt
}

// isDefinedByChild reports whether a table that inherits a column also defines it. It may then have
// had the column, with values, before its parent did.
func (t *followed) isDefinedByChild(name string) bool {
	isOwn := func(c columnInfo) bool { return c.Name == name && c.Local }
	return t.root.Kind != partitionedTable && slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool {
		return leaf.OID != t.root.OID && slices.ContainsFunc(leaf.Columns, isOwn)
	})
}

// hasLostColumn reports whether a column that the job exported in an earlier state is gone.
func (t *followed) hasLostColumn(old tableState) bool {
	return slices.ContainsFunc(old.Columns, func(c columnState) bool {
		return !c.Omitted && t.state.column(c.Name) < 0 && t.Needs.Reads(c.Name)
	})
}

// sameValues reports whether a column keeps its values and their text if its type changes from the
// OID a to the OID b without a rewrite.
func sameValues(a, b uint32) bool {
	isText := func(oid uint32) bool { return oid == pgtype.TextOID || oid == pgtype.VarcharOID }
	bothText := isText(a) && isText(b)
	return a == b || bothText
}

// column returns the index of the named column in s.Columns, or -1.
func (s tableState) column(name string) int {
	return slices.IndexFunc(s.Columns, func(c columnState) bool { return c.Name == name })
}

// knows reports whether the table has a column with this name, or is known to have had one.
func (s tableState) knows(name string) bool {
	return s.column(name) >= 0 || slices.Contains(s.Former, name)
}

// follow continues the table from an earlier state, which is empty for a new table. It carries over
// the names of dropped columns, and finds its history, its migration and the leaves that have come and gone.
func (t *followed) follow(old tableState) {
	t.state.Former = slices.Clone(old.Former)
	for _, c := range old.Columns {
		if !t.state.knows(c.Name) {
			t.state.Former = append(t.state.Former, c.Name)
		}
	}

	t.history = t.state.historySince(old)
	t.findMigration(old)

	var gone []string
	for oid := range old.Leaves {
		if _, kept := t.state.Leaves[oid]; !kept && !t.Truncates {
			gone = append(gone, oid)
		}
	}
	t.copied, t.dropped, t.departed = nil, nil, nil
	if t.keepsDropped() {
		t.dropped = gone
	} else {
		t.departed, _ = t.rangesOf(old, gone)
	}

	// A leaf that the earlier state lacks was not published, so its rows must be copied. If the
	// copy replaces the table's rows, all leaves are copied.
	for _, leaf := range t.leaves {
		if _, known := old.Leaves[leaf.OID]; !known || t.Truncates {
			t.copied = append(t.copied, leaf.OID)
		}
	}
}
