package postgres

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// compare does the work of Share for a request that compares the source with its destinations. It
// reads the changes up to a new snapshot, and gives each table those changes and a copy from the
// snapshot. It does not set up the server.
func (b *batch) compare(ctx context.Context, members []*sqldb.Member) error {
	// A table that the job has not exported yet cannot be compared.
	unknown := map[string]string{}
	for _, t := range b.tables {
		if old, known := b.from.Tables[t.Table.Ref]; !known {
			unknown[t.Table.Ref] = "it is new"
		} else if old.Copy != nil {
			unknown[t.Table.Ref] = "its copy is unfinished"
		}
	}
	if len(unknown) > 0 {
		return &changes.Diverged{Tables: unknown}
	}

	stream, slot, err := b.check(ctx)
	if stream != nil {
		defer stream.close()
	}
	if err != nil {
		return err
	}

	// For a comparison, prepare only checks, and reports success as ErrDryRun.
	if _, err := b.prepare(ctx, slot); !errors.Is(err, changes.ErrDryRun) {
		return err
	}

	to := position{Slot: b.from.Slot, Tables: map[string]tableState{}}
	if err := b.lockTables(ctx, members, slot, &to); err != nil {
		return err
	}
	if err := b.read(ctx, stream, &to); err != nil {
		return err
	}
	return b.describeWindow(ctx, to)
}
