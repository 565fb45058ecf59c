package features

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/stage"
)

// JointMirror is a mirror in a SQL database. The mirrors of a run that have one root share a transaction,
// which the first of them holds. Its Sweep and Close roll that back, and Fence stops the artifact's whole
// run, at all of them.
type JointMirror interface {
	stage.Mirror

	// Search prepares a query for committed rows by any columns, and modifies nothing.
	Search(ctx context.Context, q Query) (Search, error)
	// LoadAll and CommitAll are as in JointLoader, and receive all those mirrors.
	LoadAll(ctx context.Context, loads []TableLoad) error
	CommitAll(ctx context.Context, loads []TableLoad) error
	// Protect takes the identities of all of the job's mirrors, including those that the run does not write.
	// A later load fails if a foreign key would change a row of one that the run's own changes leave alone.
	Protect(identities map[string]bool)
	// LoadInParallel lets later calls of LoadAll insert this table's copied rows on several connections.
	// Those rows whose keys the run does not change may then commit without the run, though only in
	// CommitAll, and never after Fence. The table must have no foreign key and no other unique index.
	// Even with one connection, the table may begin to insert those rows while they are staged, in a
	// transaction that its Sweep and Close roll back.
	LoadInParallel(connections int)
	// Referrers returns the table's name in its database, and those of the tables whose foreign keys
	// forbid deleting and inserting its rows again in one transaction, or would act on that.
	Referrers(ctx context.Context) (table string, referrers []string, err error)
	// CheckBounds returns stage.ErrUnsearchable unless a load can delete ranges that have these bounds; see
	// changecolumn.Truncate. It modifies nothing.
	CheckBounds(ctx context.Context, bounds []migration.Bound) error
}

// CanMirror reports whether a backend can apply captured changes to a table.
func CanMirror(b stage.Backend) bool {
	at := stage.Place{Shape: map[string]any{"mode": "upsert", "changes": true}}
	return b.Capabilities != nil && b.Capabilities(at).Mirrors
}
