package postgres

import (
	"context"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
)

// scheduleCopies decides which of the tables that need a copy this window works on.
func (b *batch) scheduleCopies(ctx context.Context) error {
	var leaves []string
	for _, t := range b.tables {
		leaves = append(leaves, t.copied...)
	}
	sizes, err := leafSizes(ctx, b.log.control, leaves, false)
	if err != nil {
		return err
	}

	var copies []*changerows.Copy
	followsLog := false
	for _, t := range b.tables {
		t.scheduled = t.copied
		old, known := b.from.Tables[t.Table.Ref]
		isFollowed := known && !t.Truncates
		followsLog = followsLog || isFollowed
		if isFollowed && old.Copy == nil && len(t.copied) == 0 {
			continue
		}

		listed := b.listed[t.Table.Name]
		c := &changerows.Copy{Table: t.Captured, Partial: isFollowed, Slicer: slicer{t}, Indivisible: t.whyIndivisible(listed)}
		if isFollowed {
			c.Stored = old.Copy
		}
		for _, leaf := range listed.stores {
			if !slices.Contains(t.copied, leaf.oid) {
				continue
			}
			if size, measured := sizes[leaf.oid]; measured {
				c.Bytes += size.Bytes
			} else {
				c.Bytes += leaf.bytes
			}
		}
		copies = append(copies, c)
	}

	b.copier, err = changerows.Schedule(ctx, b.rows, copies, followsLog)
	return err
}

// whyIndivisible returns why ranges of the table's pages cannot be read, or "".
func (t *followed) whyIndivisible(listed *relation) string {
	switch {
	case !listed.granted:
		return "the role has SELECT only on its columns, and not on the table"
	case slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return !leaf.Heap }):
		return "its access method is not heap"
	}
	return ""
}

// leafSize is how much a leaf stores. Bytes includes its large values.
type leafSize struct {
	OID          string
	Pages, Bytes int64
}

// leafSizes measures some leaves, by OID. Unless db has locked them, it leaves out those for whose lock
// it would have to wait.
func leafSizes(ctx context.Context, db *database, oids []string, hasLocks bool) (map[string]leafSize, error) {
	if len(oids) == 0 {
		return nil, nil
	}

	const query = `SELECT oid, coalesce(pg_relation_size(oid), 0) / current_setting('block_size')::int AS pages,
			coalesce(pg_relation_size(oid), 0) + coalesce(pg_relation_size(nullif(reltoastrelid, 0)), 0) AS bytes
		FROM pg_catalog.pg_class WHERE oid = ANY ($1::oid[]) AND ($2::bool
			OR oid NOT IN (SELECT relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation'))`
	rows, err := dbconn.Collect[leafSize](db.Query(ctx, query, arrayOf(oids), strconv.FormatBool(hasLocks)))

	sizes := map[string]leafSize{}
	for _, size := range rows {
		sizes[size.OID] = size
	}
	return sizes, err
}

// readsSnapshot reports whether the window may read rows of the table from its snapshot.
func (t *followed) readsSnapshot() bool { return t.IsCopied() || t.IsUnfinished() }

// nextState returns what the position stores about a table that does not wait for its copy.
func (t *followed) nextState() tableState {
	state := t.state
	state.Copy = t.Progress()

	// New leaves stay unknown until a window works on the table's copy.
	state.Leaves = map[string]leafState{}
	for oid, leaf := range t.state.Leaves {
		if t.IsCopied() || !slices.Contains(t.copied, oid) {
			state.Leaves[oid] = leaf
		}
	}
	return state
}
