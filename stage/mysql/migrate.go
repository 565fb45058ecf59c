package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/alter"
)

// Migrate implements features.Migrator. One statement makes all edits. If the second, which removes the
// defaults, is interrupted, those stay and affect no row that the job writes.
func (t tables) Migrate(ctx context.Context, at stage.Place, m features.Migration, dryRun bool) ([]string, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return nil, err
	}
	defer s.Close()

	var edits, dropDefaults []string
	for _, former := range slices.Sorted(maps.Keys(m.Rename)) {
		edits = append(edits, "RENAME COLUMN "+quoteName(former)+" TO "+quoteName(m.Rename[former]))
	}
	for _, c := range m.Add {
		add, dropDefault, err := fillClauses(ctx, s, c)
		if err != nil {
			return nil, stage.Refuse(fmt.Errorf("column %q cannot be added with its default (%v)", c.Name, err))
		}
		edits = append(edits, add)
		dropDefaults = append(dropDefaults, dropDefault)
	}

	statements := slices.Concat(alter.Statement(s.name, edits), alter.Statement(s.name, dropDefaults))
	if dryRun {
		return statements, nil
	}

	defer s.catalog.forget(ctx)
	for _, statement := range statements {
		err := s.whileAltering(ctx, func(conn *sql.Conn) error { return s.execAlter(ctx, conn, []string{statement}) })
		if err != nil {
			return nil, err
		}
	}
	return statements, nil
}

// fillClauses returns the clause that adds a column with its value as the default, and the one that
// removes the default again.
func fillClauses(ctx context.Context, s *store, c features.FilledColumn) (add, dropDefault string, _ error) {
	if s.zone != nil && c.Type.Kind == columnar.TimestampTZ {
		return "", "", errors.New("the server would read it in mysql.time_zone")
	}

	add, err := s.addColumn(ctx, c.ColumnChange)
	if err != nil {
		return "", "", err
	}
	definition := strings.TrimPrefix(add, "ADD COLUMN "+quoteName(c.Name)+" ")
	if c.NotNull {
		definition = strings.TrimSuffix(definition, " NULL") + " NOT NULL"
	}

	// For TEXT and JSON, MySQL takes only an expression.
	value := constant(c.Type.Kind, *c.Value)
	base, _, _ := strings.Cut(strings.ToLower(definition), " ")
	if base == "json" || strings.HasSuffix(base, "text") {
		value = fmt.Sprintf("(CONVERT(X'%x' USING utf8mb4))", *c.Value)
	}

	// DROP DEFAULT would leave a nullable column without its implicit NULL.
	column := quoteName(c.Name) + " " + definition
	return "ADD COLUMN " + column + " DEFAULT " + value, "MODIFY COLUMN " + column, nil
}

// IsFilled implements features.Migrator.
func (t tables) IsFilled(ctx context.Context, at stage.Place, wanted features.FilledColumn) (bool, error) {
	s, err := connect(ctx, t.shared, at)
	if err != nil {
		return false, err
	}
	defer s.Close()

	all, err := s.columns(ctx)
	i := slices.IndexFunc(all, func(c *column) bool { return strings.EqualFold(c.name, wanted.Name) })
	if err != nil || i < 0 {
		return false, s.ExplainBusy(err)
	}
	c := all[i]

	// The server takes some values of different types for equal, such as 0 and 'x'.
	value := "NULL"
	if wanted.Value != nil {
		kind := wanted.Type.Kind
		isText := kind.Spans() || kind.Nested()
		comparesBytes := c.comparable() != quoteName(c.name)
		hasSameType := isText && comparesBytes || c.returnsKey(stage.QueryColumn{Kind: kind})
		if !hasSameType {
			return false, nil
		}
		value = constant(kind, *wanted.Value)
	}

	hasOther := false
	query := "SELECT 1 FROM " + s.name + " WHERE NOT (" + c.comparable() + " <=> " + value + ") LIMIT 1"
	err = s.runSearch(ctx, query, nil, func([][]byte) error {
		hasOther = true
		return nil
	})
	return err == nil && !hasOther, err
}
