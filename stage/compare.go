package stage

import (
	"context"
	"fmt"
	"iter"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// TableComparer is a table that can compare all of its rows with those that it should have.
type TableComparer interface {
	// CompareTable modifies nothing. The values of the ignored columns are not compared.
	CompareTable(ctx context.Context, schema *columnar.Schema, ignored []string) (Comparison, error)
}

// Comparison takes the expected rows as a Stager would, from one writer at a time and in bounded memory.
// Of captured changes, only a copy is expected; the keys of the other rows are set aside.
type Comparison interface {
	Stager
	// SetAside excludes the keys of all further rows from the comparison.
	SetAside()
	Result(ctx context.Context) (TableDiff, error)
	Close()
}

// TableDiff counts keys, or the rows of a table that has no key.
type TableDiff struct {
	Equal, SetAside  int64
	Missing, Altered KeySample
	Undeleted        KeySample // present, although its expected row is a delete
	Unexpected       KeySample // present, and without an expected row
}

// KeySample is a number of rows, and a few of their keys.
type KeySample struct {
	Rows int64    `json:"rows"`
	Keys []string `json:"keys,omitempty"`
}

var plainValue = regexp.MustCompile(`^[\w.:@+-]{1,80}$`)

// Add counts a row, given the text of each of its key columns.
func (s *KeySample) Add(key iter.Seq2[int, []byte]) {
	const most = 5
	s.Rows++
	if len(s.Keys) == most {
		return
	}
	var values []string
	for _, value := range key {
		if plainValue.Match(value) {
			values = append(values, string(value))
		} else {
			values = append(values, fmt.Sprintf("%.80q", value))
		}
	}
	s.Keys = append(s.Keys, strings.Join(values, ", "))
}
