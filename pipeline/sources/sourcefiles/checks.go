package sourcefiles

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// ParsableReader is a source.Reader whose blocks are exported without being decoded, but which can parse
// some of their columns for the job's checks.
type ParsableReader interface {
	// NewParser returns a parser for one goroutine. Both must keep working after the reader is closed.
	NewParser(ctx context.Context, columns []runstate.Column) (Parser, error)
}

// Parser reads columns of blocks, and leaves the blocks unchanged.
type Parser interface {
	// Parse passes a block's rows to visit, in any number of batches. It must be called before the block is
	// decoded. It adds the source location to a data error that visit returns about a row of its batch.
	Parse(ctx context.Context, block source.Block, visit func(*columnar.Batch) error) error
	Close() error
}
