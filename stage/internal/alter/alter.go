// Package alter has what the implementations of stage.Tables share: which changes a table still
// needs, how to wait for its lock, and how to explain a failure.
//
// A connector describes a table and its server's syntax in a [Table]. [Table.Clauses] turns the
// requested changes into clauses, and [Statement] joins them. To widen a column is to give it a
// type that holds more values, and to relax it is to drop its NOT NULL. Start reading at
// [Table.Clauses], and at [Table.Edits] for a table that follows its source's definition.
package alter

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/internal/yield"
	"github.com/clinkctl/clinkctl/stage"
)

// Table is a table's definition and its server's syntax.
type Table struct {
	Name          string
	Columns       []stage.TableColumn // decimals may exceed columnar.MaxPrecision
	CaseSensitive bool                // the table can have columns whose names differ only in case
	// Stored, if set, returns the type that Columns would have for a new column of type t.
	Stored func(t columnar.Type) columnar.Type
	// Add and Widen return the clause that gives a column exactly this type, or why there is none.
	Add   func(to stage.ColumnChange) (string, error)
	Widen func(column int, to stage.ColumnChange) (string, error)
	// WidenNested, if set, returns the clauses that add and widen the fields inside a column.
	WidenNested func(column int, to columnar.Type) ([]string, error)
	// Relax, if set, returns the clause that drops a column's NOT NULL.
	Relax func(column int) (string, error)
	// Inferred names the columns that Widen may convert to text; see features.InferredTables.
	Inferred []string
}

// Clauses returns the ALTER TABLE clauses for the changes that the table does not yet satisfy. If
// any change is impossible, it returns stage.ErrRefused, and names every such column.
func (t Table) Clauses(changes []stage.ColumnChange) (clauses []string, err error) {
	columns := slices.Clone(t.Columns)
	var changed []int // indexes in columns of the added and widened columns
	var problems []string
	native := map[int]columnar.Native{} // the source's own type of each added column

	// Apply the changes to a copy of the columns first, so that several changes to one column's type
	// result in one clause.
	for _, change := range changes {
		if change.Nullable {
			if clause, err := t.relax(find(t.Columns, change.Name)); err != nil {
				problems = append(problems, fmt.Sprintf("column %q cannot be made nullable (%v)", change.Name, err))
			} else if clause != "" {
				clauses = append(clauses, clause)
			}
			continue
		}

		i := find(columns, change.Name)
		isOtherColumn := i >= 0 && t.CaseSensitive && change.New && columns[i].Name != change.Name
		if i < 0 || isOtherColumn {
			added := len(columns)
			changed = append(changed, added)
			native[added] = change.Native
			columns = append(columns, stage.TableColumn{
				Name:     change.Name,
				Declared: change.Type.String(),
				Type:     change.Type,
				Length:   change.Length,
			})
			continue
		}

		c := &columns[i]
		to, ok := t.widened(*c, change)
		if !ok {
			problems = append(problems, fmt.Sprintf("column %q is %s, which cannot be widened to hold %s", c.Name, c.Declared, change.Type))
		} else if to.Type.String() != c.Type.String() || to.Length != c.Length {
			c.Type, c.Length = to.Type, to.Length
			if !slices.Contains(changed, i) {
				changed = append(changed, i)
			}
		}
	}

	// Ask the connector for the clauses that give each changed column its final type.
	for _, i := range changed {
		c := columns[i]
		to := stage.ColumnChange{Name: c.Name, Type: c.Type, Length: c.Length, Native: native[i]}
		switch {
		case i >= len(t.Columns):
			clause, err := t.Add(to)
			if err != nil {
				problems = append(problems, fmt.Sprintf("column %q cannot be added (%v)", c.Name, err))
			}
			clauses = append(clauses, clause)
		case c.Type.Kind.Nested():
			nested, err := t.WidenNested(i, c.Type)
			if err != nil {
				problems = append(problems, fmt.Sprintf("column %q cannot be widened to %s (%v)", c.Name, c.Type, err))
			}
			clauses = append(clauses, nested...)
		default:
			clause, err := t.Widen(i, to)
			if err != nil {
				problems = append(problems, fmt.Sprintf("column %q is %s, which cannot be widened to %s (%v)", c.Name, c.Declared, describe(to), err))
			}
			clauses = append(clauses, clause)
		}
	}

	if problems != nil {
		return nil, stage.Refuse(fmt.Errorf("table %s: %s", t.Name, strings.Join(problems, "; ")))
	}
	return clauses, nil
}

// relax returns the clause that makes the column with the given index nullable. It returns "" if
// the column is already nullable, or if the index is -1 because it does not exist.
func (t Table) relax(column int) (string, error) {
	switch {
	case column < 0 || t.Columns[column].Nullable:
		return "", nil
	case t.Columns[column].Key || t.Relax == nil:
		return "", errors.New("it identifies the rows")
	}
	return t.Relax(column)
}

// describe returns the length or type that a change asks for, for an error message.
func describe(c stage.ColumnChange) string {
	if c.Length > 0 {
		return fmt.Sprintf("%d characters", c.Length)
	}
	return c.Type.String()
}

// find returns the index of the column with exactly this name, or else of the only column whose
// name differs just in case. It returns -1 if there is no such column, or there are several.
func find(columns []stage.TableColumn, name string) int {
	if i := slices.IndexFunc(columns, func(c stage.TableColumn) bool { return c.Name == name }); i >= 0 {
		return i
	}

	similar := func(c stage.TableColumn) bool { return strings.EqualFold(c.Name, name) }
	if i := slices.IndexFunc(columns, similar); !slices.ContainsFunc(columns[i+1:], similar) {
		return i
	}
	return -1
}

// widened returns the type and length with which a column holds both its own values and those of a
// change. They are the column's present ones if it already does. ok is false if there is no such
// type.
func (t Table) widened(c stage.TableColumn, change stage.ColumnChange) (to stage.ColumnChange, ok bool) {
	to = stage.ColumnChange{Type: c.Type, Length: c.Length}
	stored := change.Type
	if t.Stored != nil {
		stored = t.Stored(stored)
	}

	switch own, other := c.Type.Kind.Micros(), stored.Kind.Micros(); {
	case own == columnar.String:
		// Text holds values of any type. A length of 0 means that it has no limit.
		if c.Length > 0 {
			to.Length = max(c.Length, change.Length)
		}
	case own == 0, own == columnar.JSON, c.Type.String() == stored.String():
		// JSON holds any value, and only the server can judge a type without an equivalent (kind 0).
	case own == other && own != columnar.Decimal && !own.Nested():
		// The kinds agree, and have no digits or fields that could differ.
	case own == other && own.Nested() && t.WidenNested != nil:
		// Merge the fields, and check that the new values can be converted to the result.
		to.Type, _ = widen.Nested{Widen: widen.Number}.Merge(c.Name, c.Type, stored)
		_, err := columnar.NewCaster(columnar.Column{Type: stored}, columnar.Column{Type: to.Type})
		return to, err == nil
	case own == columnar.Timestamp && other == columnar.Date:
		// A timestamp holds any date.
	case own == columnar.TimestampTZ && (other == columnar.Date || other == columnar.Timestamp):
		// A timestamp with a time zone accepts dates and local times.
	case other == columnar.String && slices.Contains(t.Inferred, c.Name):
		// A column whose type was inferred may become text. But only an integer converts back to the
		// text that was written, so any other key would no longer find its row.
		isWholeDecimal := own == columnar.Decimal && c.Type.Scale == 0
		isInteger := spelling.IsInteger(own) || isWholeDecimal
		return stage.ColumnChange{Type: stored}, isInteger || !c.Key
	default:
		to.Type, ok = widen.Number(c.Type, stored)
		return to, ok
	}
	return to, true
}

// Column returns the index of the named column, or -1. Names match as in a load: exactly, or else
// in all but case.
func (t Table) Column(name string) int { return find(t.Columns, name) }

// Named returns the source column that is loaded into the table's column of the given name. It
// prefers an exact match to one that differs in case.
func Named(columns []columnar.Column, name string) (_ columnar.Column, found bool) {
	at := slices.IndexFunc(columns, func(c columnar.Column) bool { return c.Name == name })
	if at < 0 {
		at = slices.IndexFunc(columns, func(c columnar.Column) bool { return strings.EqualFold(c.Name, name) })
	}
	if at < 0 {
		return columnar.Column{}, false
	}
	return columns[at], true
}

// Public returns columns as stage.Tables describes them. It clears, in place, the type of each
// decimal whose precision or scale package columnar cannot represent.
func Public(columns []stage.TableColumn) []stage.TableColumn {
	for i, c := range columns {
		if t := c.Type; t.Precision > columnar.MaxPrecision || t.Scale < 0 || t.Scale > t.Precision {
			columns[i].Type = columnar.Type{}
		}
	}
	return columns
}

// Statement returns the one ALTER TABLE statement that has all clauses, or nil if there are none.
func Statement(table string, clauses []string) []string {
	if len(clauses) == 0 {
		return nil
	}
	return []string{"ALTER TABLE " + table + " " + strings.Join(clauses, ", ")}
}

// Denied explains that the server does not let this user run the statements.
func Denied(table string, err error, statements []string) error {
	return stage.Refuse(fmt.Errorf("alter table %s: %w; ask an administrator to run: %s;", table, err, strings.Join(statements, "; ")))
}

// InUse explains that another object, such as a view, keeps anyone from running the statements.
func InUse(table string, err error, statements []string) error {
	return stage.Refuse(fmt.Errorf("alter table %s: %w; drop what uses the column, run this, and create it again: %s;", table, err, strings.Join(statements, "; ")))
}

// Misfit explains that an index or constraint cannot exist with the types that the statements give.
func Misfit(table string, err error, statements []string) error {
	return stage.Refuse(fmt.Errorf("alter table %s: %w; an index or check constraint does not suit a column's new type, so drop it, run the job again, "+
		"and create one that does. The statement was: %s;", table, err, strings.Join(statements, "; ")))
}

// SimilarTable refuses a missing table because the table other differs from it only in case. Both names are
// quoted as --table takes them. isMember means that the job has many tables.
func SimilarTable(name, other string, isMember bool) error {
	fix := advice.Textf("use %s", advice.Flags("--table "+shell.Quote(other)))
	if isMember {
		fix = advice.Plain("rename it, or name it in an entry under tables")
	}
	return stage.Refuse(advice.Errorf("table %s does not exist, but %s does, which differs only in case; to load that one, %s. To have both, create the new one yourself",
		name, other, fix))
}

// Overlap reports whether two lists have a column in common.
func Overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// LockPolicy returns a policy that repeats an attempt while it returns stage.ErrBusy, up to
// timeout. Readers queue behind a waiting ALTER TABLE, so each attempt must wait only briefly.
// Before a retry, the job releases the locks that it holds at its source.
func LockPolicy(ctx context.Context, timeout time.Duration) retry.Policy {
	return retry.Policy{
		Backoff:   retry.Exponential(100*time.Millisecond, 2*time.Second),
		Random:    rand.Float64,
		Timeout:   max(timeout, 1),
		Retryable: func(err error) bool { return errors.Is(err, stage.ErrBusy) },
		OnRetry:   func(error) { yield.BeforeWait(ctx) },
	}
}
