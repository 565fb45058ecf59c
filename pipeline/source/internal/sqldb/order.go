package sqldb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// orderRows decides whether the rows must be sorted by the cursor, and sets s.order accordingly. Of
// several rows that are upserted with the same key, the last must be the one with the highest cursor
// value. Sorting needs a single part and space on the server, so it is done only if a key may occur
// twice.
func (s *snapshot) orderRows(ctx context.Context) error {
	s.order = ""
	if s.cursor == nil || s.window == noRows {
		return nil
	}

	for _, sink := range s.plan.Sinks {
		if sink.Records == nil || len(sink.Records.PrimaryKey) == 0 {
			continue
		}

		repeats, err := s.mayRepeat(ctx, sink.Records.PrimaryKey)
		if err != nil {
			return err
		}
		if repeats {
			s.order = s.cursorOrder()
			break
		}
	}
	return nil
}

// cursorOrder returns an ORDER BY list that sorts by the cursor. Rows with equal values keep the
// order in which the server reads them.
func (s *snapshot) cursorOrder() string {
	order := s.cursor.Expression
	if s.cursor.kind == columnar.Int64 { // an integer cursor is unique
		return order
	}

	// The expression may round the column, so break ties by the column itself.
	if name := s.dialect.Quote(s.plan.Source.Cursor.Column); name != order {
		order += ", " + name
	}

	// Break the remaining ties with a counter. MySQL's window functions sort the rows first, but its
	// UUID_SHORT simply counts up.
	if s.dialect == MySQL {
		return order + ", UUID_SHORT()"
	}
	return order + ", row_number() OVER ()"
}

// mayRepeat reports whether two of the rows that this run reads may have the same key in the output.
// It searches for duplicates in those key columns that compare exactly. If the key has no such
// column, duplicates cannot be ruled out.
func (s *snapshot) mayRepeat(ctx context.Context, key []string) (bool, error) {
	columns, err := s.exactColumns(key)
	if err != nil || len(columns) == 0 {
		return true, err
	}

	found, err := s.first(ctx, "1", s.window, " GROUP BY "+strings.Join(columns, ", ")+" HAVING count(*) > 1")
	return found != "", err
}

// exactColumns returns the quoted names of the source columns that are output under one of the given
// names, and that compare exactly both in the source's type and in the job's.
func (s *snapshot) exactColumns(names []string) (quoted []string, err error) {
	scope, err := s.plan.Scope()
	if err != nil {
		return nil, err
	}

	forwarded := s.plan.Forwarded(scope.Columns)
	for i, c := range s.plan.Columns {
		outputs := forwarded[i]
		if s.plan.Select == "" {
			outputs = []string{c.Name}
		}
		isNamed := slices.ContainsFunc(outputs, func(name string) bool { return slices.Contains(names, name) })
		isGenerated := c.Value != ""
		if isGenerated || !isNamed {
			continue
		}

		at := slices.IndexFunc(s.selected, func(f Field) bool { return f.Name == cmp.Or(c.From, c.Name) })
		if at >= 0 && comparesExactly(s.selected[at].Type) && comparesExactly(scope.Columns[i].Type) {
			quoted = append(quoted, s.dialect.Quote(s.selected[at].Name))
		}
	}
	return quoted, nil
}

// comparesExactly reports whether values of a type that differ at the source also differ at every
// destination. Text does not qualify, because a collation may treat different strings as equal.
func comparesExactly(t columnar.Type) bool {
	isInteger := columnar.Int8 <= t.Kind && t.Kind <= columnar.Uint64
	return isInteger || t.Kind == columnar.UUID
}
