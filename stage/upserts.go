package stage

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
)

// Guarantee is a level of delivery guarantee. The zero value means ExactlyOnce.
type Guarantee string

// The levels, from strongest to weakest.
const (
	ExactlyOnce     Guarantee = "exactly_once"
	EffectivelyOnce Guarantee = "effectively_once" // keyed writes that converge on replay
	AtLeastOnce     Guarantee = "at_least_once"
)

func (g Guarantee) String() string { return string(cmp.Or(g, ExactlyOnce)) }

// Meets reports whether g is at least as strong as required.
func (g Guarantee) Meets(required Guarantee) bool {
	weaker := []Guarantee{EffectivelyOnce, AtLeastOnce}
	return slices.Index(weaker, g) <= slices.Index(weaker, required)
}

// Modes returns the values of `mode` that the backend supports.
func (b Backend) Modes() []string {
	if modes := b.InMode("append").Modes; modes != nil {
		return modes
	}
	return []string{"append"}
}

// InMode returns the backend's capabilities in a mode, with default options.
func (b Backend) InMode(mode string) Capabilities {
	if b.Capabilities == nil {
		return Capabilities{}
	}
	return b.Capabilities(Place{Shape: map[string]any{"mode": mode}})
}

// Conditional is a sink whose guarantee depends on its server's configuration.
type Conditional interface {
	// Condition returns a qualifier like Capabilities.Condition, or "".
	Condition() string
}

// RowKind is the column that makes a row of a changelog an upsert or a delete.
const RowKind = "__row_kind"

// Change is the meaning of a RowKind value. The values are stored in spool files.
type Change byte

// The changes.
const (
	Upsert       Change = 'U' // insert, update_after or no value
	Delete       Change = 'D'
	UpdateBefore Change = 'B' // a delete that the next row normally undoes
)

// NextChange reads the next value of a RowKind column, whose type is string or JSON.
func NextChange(b *columnar.Batch, c *columnar.Cursor) (Change, *format.DataError) {
	i, ok := c.Next()
	if !ok {
		return Upsert, nil
	}
	text := b.Bytes(c.Vector().Str[i])
	if c.Type().Kind == columnar.JSON {
		text = bytes.Trim(text, `"`)
	}
	return ParseChange(text)
}

// ParseChange reads the text of a RowKind value.
func ParseChange(text []byte) (Change, *format.DataError) {
	switch string(text) {
	case "", "insert", "update_after":
		return Upsert, nil
	case "delete":
		return Delete, nil
	case "update_before":
		return UpdateBefore, nil
	}
	return 0, &format.DataError{Offset: format.Unplaced, Column: RowKind, Value: string(text),
		Reason: advice.Plain("is not a row kind"), Advice: advice.Plain("use insert, update_after, update_before or delete")}
}

// NullKey returns the error for a NULL in a key column.
func NullKey(column string) *format.DataError {
	return &format.DataError{Offset: format.Unplaced, Column: column, Reason: advice.Plain("is NULL, but it is part of the primary key")}
}

// CheckChangelog returns every reason why rows of these columns cannot be upserted by key.
func CheckChangelog(columns []columnar.Column, key []string) (problems []error) {
	var names []string
	for _, c := range columns {
		if c.Name != RowKind {
			names = append(names, c.Name)
		} else if c.Type.Kind != columnar.String && c.Type.Kind != columnar.JSON {
			problems = append(problems, fmt.Errorf("column %s has the type %s; declare it as string", RowKind, c.Type))
		}
	}
	for _, name := range key {
		if !slices.Contains(names, name) {
			problems = append(problems, advice.Errorf("key column %q is not exported; set %s, and choose from %s", name, advice.Key("primary_key"), strings.Join(names, ", ")))
		}
	}
	return problems
}

// Claimer is a GroupPublisher that changes rows in place, in several steps. One run at a time holds
// its claim, from just before the decision until the last change is applied.
type Claimer interface {
	// Claimant returns the run that holds the claim, or nil. It watches that run's progress for a
	// few seconds to set Dead, unless it is self.
	Claimant(ctx context.Context, self runstate.Token) (*Transaction, error)
	// Claim is idempotent. It returns ErrBusy if another run holds the claim, and ErrSuperseded if
	// an export that began later has committed.
	Claim(ctx context.Context, run, export runstate.Token, owner []byte) error
	// Release gives up the claim of a run that has ended or can never commit, if it holds it.
	Release(ctx context.Context, run runstate.Token) error
	Fencer
	// Changes returns what a run and the earlier runs of its export have applied.
	Changes(ctx context.Context, run runstate.Token) (Changes, error)
}

// Pairer is a Writer of a changelog.
type Pairer interface {
	// InPair reports whether an appended update_before may still be paired with a later row, so that
	// a commit here would delete a row that is only being updated.
	InPair() bool
}

// Violation, from PublishAll, is an ErrRejected about one row.
type Violation struct {
	Seq int64 // of the row among the run's rows at this sink, in source order, from 1; lower if there is none
	Err error // wraps ErrRejected
}

func (v *Violation) Error() string { return v.Err.Error() }

func (v *Violation) Unwrap() error { return v.Err }

// Changes counts applied operations. Upserts, Deletes, Netted and Skipped add up to the rows read.
type Changes struct {
	Upserts int64 `json:"upserts"`
	Deletes int64 `json:"deletes"`
	Netted  int64 `json:"netted"`                    // replaced by a later row of the same batch
	Missing int64 `json:"deleted_missing,omitempty"` // keys removed by delete_missing
	Skipped int64 `json:"skipped,omitempty"`         // older than the table's row, by version_column
	// Reinserted counts the changes of a key that the server refused, and that became a delete and an upsert.
	Reinserted int64 `json:"reinserted,omitempty"`
}

// ErrSuperseded means that a run would overwrite the changes of a newer one.
var ErrSuperseded = errors.New("superseded")
