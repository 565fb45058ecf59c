package features

import (
	"context"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage"
)

// DefinitionKeeper is a stage.Tables that can give a table the types, collations and indexes of
// its source.
type DefinitionKeeper interface {
	// MatchTypes finds what a table, which need not exist, can keep of some columns. Each has a
	// tabledef.Source in its Native. Without keep, it only reports what the usual mappings lose.
	// It changes nothing.
	MatchTypes(ctx context.Context, at stage.Place, columns []columnar.Column, keep bool) (TypeMatch, error)

	// Index gives a table the nearest nonunique equivalents of its source's indexes, and drops
	// those that it has created earlier and that are no longer wanted. It has no deadline, and may be
	// interrupted at any time. It returns the number of new indexes, also with an error. It ignores
	// a table that does not exist.
	Index(ctx context.Context, at stage.Place, request Indexing) (created int, _ error)
}

// TypeMatch is the result of MatchTypes.
type TypeMatch struct {
	// Kept has, by column, the Native.Definition with which to create, compare and convert it.
	Kept map[string]string
	Lost tabledef.Losses
	// Keepable means that keep would avoid some of the losses.
	Keepable bool
	// Demoted means that a column is about to lose a type which its source still has.
	Demoted bool

	// Statements create the types, labels and collations that Kept needs and the database lacks.
	Statements []string
	// Prepare runs those that are still needed. The table's schema must exist.
	Prepare func(context.Context) error
}

// Indexing is a request to Index.
type Indexing struct {
	Server  string           // the name of the source's connector
	Indexes []tabledef.Index // with the names of the output columns
	Copied  bool             // the table has just been copied, so it is analyzed even without a new index

	// OnlyDrops means that the table is about to be loaded, and gets no new indexes or statistics yet.
	OnlyDrops bool

	Stopped func() bool // reports that no further index should be begun
}
