package features

import (
	"context"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
)

// Maintainer is a table that can compact its files and expire its history.
type Maintainer interface {
	// Maintain changes no row, is safe beside other writers, and may be interrupted at any time. It
	// returns the steps that were due, also with an error. Losing a race is not an error.
	Maintain(ctx context.Context, m Maintenance) ([]MaintenanceStep, error)
}

// Maintenance is a request to a Maintainer.
type Maintenance struct {
	ID        runstate.Token // unique; names the new files
	Now       time.Time
	KeepSince time.Time // a run that began since then must still be able to commit
	DryRun    bool
	// AfterRun limits the work to what a run can afford, and to tables that are set to be maintained.
	AfterRun bool
}

// MaintenanceStep describes the files that a step replaces or deletes.
type MaintenanceStep struct {
	Kind    string // compaction, snapshots or orphans
	Name    string
	Files   int
	Bytes   int64
	Skipped string // why it was not done
	Warn    bool   // about Skipped
}

// NotePruner is a table, or a root of tables, whose old commit records can be deleted.
type NotePruner interface {
	// PruneNote deletes a note if it exists.
	PruneNote(ctx context.Context, name string) error
}
