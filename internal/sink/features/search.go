package features

import (
	"context"
	"strings"

	"github.com/clinkctl/clinkctl/stage"
)

// Search is a prepared Query. It holds no resources, and is valid while its sink is open.
//
// Values are text that columnar.Vector.Parse reads, or the bytes of a binary string. An instant is a
// timestamp in UTC. nil is NULL.
type Search interface {
	// Find visits the Columns of at least the rows in which each column of By has one of its values, which
	// are not NULL. A row is valid only during its visit.
	Find(ctx context.Context, values [][][]byte, visit func(row [][]byte) error) error
	// MissingIndex returns the statement without which each Find reads the whole table, or "".
	MissingIndex() string
	// AddIndex runs that statement.
	AddIndex(ctx context.Context) error
}

// Query asks for some columns of the rows that have given values in others.
type Query struct {
	By, Columns []stage.QueryColumn
}

// IsPlain reports whether a text is printable ASCII that does not end with a space. Under common collations,
// two such texts are equal only if they differ at most in case.
func IsPlain(text string) bool {
	return !strings.HasSuffix(text, " ") && !strings.ContainsFunc(text, func(r rune) bool { return r < ' ' || r > '~' })
}
