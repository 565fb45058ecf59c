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
	// NoteSizes returns the bytes of every note by its name. It includes the records that a SQL table
	// keeps under ReceiptPrefix and FileListPrefix.
	NoteSizes(ctx context.Context) (map[string]int64, error)
	// PruneNotes deletes those of the notes that exist. No note disappears before an earlier one in names.
	PruneNotes(ctx context.Context, names []string) error
}

// These prefixes and a run's ID name the records that prove the run's commit to an upserted table.
const (
	ReceiptPrefix  = "receipt/"
	FileListPrefix = "files/"
)
