package migration

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// Range is the rows that satisfy all of some bounds, one for each level of partitioning. Positions and
// spool files store it.
type Range []Bound

// Bound limits one column to an interval, or else to a list. Strings occur only in lists, and are
// compared byte for byte.
type Bound struct {
	Column string        `json:"column"`
	Kind   columnar.Kind `json:"kind"` // Int64 stands for any integer

	From string `json:"from,omitempty"` // inclusive; "" is unbounded
	To   string `json:"to,omitempty"`   // exclusive; "" is unbounded
	// Function is what a MySQL source has applied to a date before comparing it, or "". It matters only
	// for dates with a zero month or day.
	Function string `json:"function,omitempty"`

	Values []string `json:"values,omitempty"`
	Null   bool     `json:"null,omitempty"` // the list has NULL
}

// The values of Bound.Function.
const (
	ToDays = "TO_DAYS"
	Year   = "YEAR"
)

// FirstDay is the limit of a ToDays bound that only dates with a zero month or day are below.
const FirstDay = "0000-01-01"

// IsList reports whether the bound is a list.
func (b Bound) IsList() bool { return len(b.Values) > 0 || b.Null }

// Condition returns the bound as SQL. column is the expression to compare. operand is called for each
// value in the order of the result, and returns its placeholder.
func (b Bound) Condition(column string, operand func(value string) string) string {
	if !b.IsList() {
		condition := column + " IS NOT NULL"
		if b.From != "" {
			condition = column + " >= " + operand(b.From)
		}
		if b.To != "" {
			condition += " AND " + column + " < " + operand(b.To)
		}
		return condition
	}

	var operands, alternatives []string
	for _, value := range b.Values {
		operands = append(operands, operand(value))
	}
	if len(operands) > 0 {
		alternatives = append(alternatives, column+" IN ("+strings.Join(operands, ", ")+")")
	}
	if b.Null {
		alternatives = append(alternatives, column+" IS NULL")
	}
	return "(" + strings.Join(alternatives, " OR ") + ")"
}

// Includes reports whether another range is this one, or that of one of its subpartitions.
func (r Range) Includes(other Range) bool {
	return len(r) == 0 || len(other) >= len(r) && reflect.DeepEqual(r, other[:len(r)])
}

// Encode returns the range as DecodeRange reads it.
func (r Range) Encode() []byte {
	data, _ := json.Marshal(r) // it has only strings, numbers and booleans
	return data
}

// DecodeRange reads the result of Range.Encode.
func DecodeRange(data []byte) (r Range, _ error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return nil, fmt.Errorf("decode the range of a partition: %w", err)
	}
	return r, nil
}
