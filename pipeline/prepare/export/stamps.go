package export

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/stage"
)

// stampTables records with the position which tables and columns the run writes to, so that the next
// run notices if someone else has changed them.
func stampTables(ctx context.Context, t *openTable) error {
	written := cmp.Or(t.Plan.Resolved.Written, t.Record.Written)
	if t.resolver == nil || written == nil {
		return nil
	}

	written.Mirrors = map[string]origin.Stamp{}
	for i, s := range t.plans {
		identity := t.ids[i].Identity
		populated, err := t.extendsRows(ctx, i)
		if populated {
			written.Populated = append(written.Populated, identity)
		}
		if err == nil && s.Mirrors() {
			written.Mirrors[identity], err = t.stamp(ctx, i, written)
		}
		if err != nil {
			return tableFailure(s.To, err)
		}
	}
	return nil
}

// stamp returns the IDs of the table and columns that the run writes to at the mirror with the
// given index. Unless the run copies the whole table, a mirror that has changed keeps its earlier
// stamp.
func (t *openTable) stamp(ctx context.Context, sink int, written *origin.Written) (origin.Stamp, error) {
	mirror := t.Open[sink]
	schema, err := t.Plan.Schema()
	if err != nil {
		return origin.Stamp{}, err
	}

	now, err := mirror.Mirror.Stamp(ctx, schema.Columns)
	stamp := written.Restrict(now)
	stamp.Run = string(t.Run)
	stamp.Takeovers = t.Claims[mirror.Identity()].Takeovers
	if err != nil || t.resolver.Copies {
		return stamp, err
	}

	if before := t.resolver.Written; before != nil {
		// The table may have changed since the run checked it, which the next run must still notice.
		if earlier := before.Rename(t.renamed).StampOf(mirror.Identity()); earlier.Change(now) != "" {
			stamp = earlier
		}
	}
	stamp.Extends = true
	return stamp, nil
}

// extendsRows reports whether the run upserts into a table that has rows, and that could be
// recreated without a new identity. If the run later finds such a table empty, before it has
// applied its own rows, the earlier rows were lost.
func (t *openTable) extendsRows(ctx context.Context, sink int) (bool, error) {
	s, table := t.plans[sink], t.Open[sink]

	// Only mirrors and tables that are upserted by a cursor are checked for lost rows, because
	// their runs continue from a position. A run that copies the whole table needs no earlier rows.
	hasCursor := s.Upserts() && t.Record.Position != nil
	checked := s.Mirrors() || hasCursor
	if !checked || t.resolver.Copies || table.Droppable == nil || table.Populated == nil {
		return false, nil
	}

	if slices.Contains(t.Populated, table.Identity()) {
		return true, nil
	}

	populated, err := table.Populated.HasRows(ctx)
	if errors.Is(err, stage.ErrUnverifiable) {
		return false, nil
	}
	return populated, err
}
