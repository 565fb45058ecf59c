package mysql

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/stage"
)

// removal selects the rows that a replace deletes.
type removal struct {
	from            string // the FROM and WHERE clauses
	args            []any  // the values of their parameters
	selfReferencing bool   // the table has a foreign key to itself
}

// removal returns the selection of the rows that a replace deletes: those in its scope, which is
// the option replace_where, or else all rows. It validates the scope, the foreign keys and the
// DELETE privilege. all has the table's columns.
func (s *store) removal(ctx context.Context, all []*column) (r removal, err error) {
	conditions, err := scope.Parse(s.ReplaceWhere)
	if err != nil {
		return r, stage.Refuse(err)
	}

	where := []string{"true"}
	for _, condition := range conditions {
		matched, err := s.match(all, []columnar.Column{{Name: condition.Column}})
		if err != nil {
			return r, err
		}
		text, args, err := s.predicate(matched[0], condition)
		if err != nil {
			return r, stage.Refuse(advice.Errorf("%s: column %q of %s %w", advice.Key("replace_where"), matched[0].name, s.name, err))
		}
		where = append(where, text)
		r.args = append(r.args, args...)
	}
	r.from = " FROM " + s.name + " WHERE " + strings.Join(where, " AND ")

	if s.role == singleTable && !s.Changes { // a table set or a mirror checks all its tables together
		if r.selfReferencing, err = s.checkReferences(ctx); err != nil {
			return r, err
		}
	}
	return r, s.check(ctx, "DELETE"+r.from)
}

// predicate translates one condition of replace_where into SQL that can use an index on the column.
// Its errors complete a sentence that begins with the column's name.
func (s *store) predicate(c *column, condition scope.Condition) (text string, args []any, err error) {
	name := quoteName(c.name)
	switch {
	case c.kind == columnar.JSON:
		return "", nil, errors.New("is JSON, which cannot be compared; use another column")
	case c.kind == columnar.Timestamp && c.zone != nil:
		return "", nil, errors.New("would be written in the zone of mysql.time_zone, but a scope is in UTC; remove that option, or use a DATE column")
	case condition.Day && c.kind != columnar.Date && c.kind != columnar.Timestamp:
		return "", nil, fmt.Errorf("is %s, so it has no day; remove day()", c.declared)
	case condition.Day && c.kind == columnar.Timestamp:
		day, ok := (&column{kind: columnar.Date}).appendCanonical(nil, []byte(condition.Value))
		if !ok {
			return "", nil, fmt.Errorf("cannot have the day %q; write it as 2026-11-30", condition.Value)
		}
		return name + " BETWEEN ? AND ?", []any{string(day) + " 00:00:00", string(day) + " 23:59:59.999999"}, nil
	}

	value, ok := c.appendCanonical([]byte{}, []byte(condition.Value))
	if !ok {
		return "", nil, fmt.Errorf("is %s, so it cannot equal %q; correct the value", c.declared, condition.Value)
	}
	text = name + " = " + c.operand()
	args = []any{c.argument(value)}

	// Compare the bytes too, because the collation may equate values that belong to different scopes.
	if c.charset != "" {
		text += " AND CAST(CONVERT(" + name + " USING utf8mb4) AS binary) = CAST(? AS binary)"
		args = append(args, value)
	}
	return text, args, nil
}

// checkReferences refuses foreign keys through which the delete would change rows that are not
// replaced. It also reports whether the table has a foreign key to itself.
func (s *store) checkReferences(ctx context.Context) (selfReferencing bool, err error) {
	type reference struct {
		ConstraintName, TableSchema, TableName string
		IsSelf                                 bool
	}
	keys, err := dbconn.Collect[reference](s.query(ctx, `SELECT DISTINCT constraint_name, table_schema, table_name,
			BINARY table_schema = referenced_table_schema AND BINARY table_name = referenced_table_name AS is_self
		FROM information_schema.key_column_usage WHERE referenced_table_schema = ? AND referenced_table_name = ? ORDER BY 2, 3, 1`, s.database, s.bareName))

	for _, key := range keys {
		rule, err := s.deleteRule(ctx, key.TableSchema, key.TableName, key.ConstraintName)
		if err != nil {
			return false, err
		}

		modified := "another table"
		if key.IsSelf {
			selfReferencing = true
			modified = "rows outside the scope"
		}

		changesChildren := rule != "RESTRICT" && rule != "NO ACTION"
		replacesChildren := key.IsSelf && s.ReplaceWhere == ""
		if changesChildren && !replacesChildren {
			return false, stage.Refuse(advice.Errorf("replacing rows of %s would modify %s through the foreign key %s of %s.%s; use %s, or remove its ON DELETE %s",
				s.name, modified, quoteName(key.ConstraintName), quoteName(key.TableSchema), quoteName(key.TableName), advice.Flags("--mode upsert"), rule))
		}
	}
	return selfReferencing, err
}

var onDelete = regexp.MustCompile(`\) ON DELETE (CASCADE|SET NULL|SET DEFAULT)`)

// deleteRule returns the ON DELETE action of a table's foreign key, or "RESTRICT" if it has none.
// It reads the table's definition, because MariaDB hides referential_constraints from a user whose
// grants are on tables. If the definition is hidden too, it assumes the worst, "CASCADE".
func (s *store) deleteRule(ctx context.Context, database, table, constraint string) (string, error) {
	created, err := dbconn.MySQLDefinition(s.query(ctx, "SHOW CREATE TABLE "+quoteName(database)+"."+quoteName(table)))
	if denied(err) {
		return "CASCADE", nil
	}
	if err != nil {
		return "", err
	}

	_, definition, found := strings.Cut(created, "CONSTRAINT "+quoteName(constraint)+" FOREIGN KEY")
	definition, _, _ = strings.Cut(definition, "\n")
	if m := onDelete.FindStringSubmatch(definition); m != nil {
		return m[1], nil
	}
	if !found {
		return "CASCADE", nil
	}
	return "RESTRICT", nil
}

// HasReplaceableRows implements features.Replaceable. It reports whether a replace would delete any
// row.
func (s status) HasReplaceableRows(ctx context.Context) (bool, error) {
	all, err := s.store.columns(ctx)
	if err != nil {
		return false, err
	}
	old, err := s.store.removal(ctx, all)
	if err != nil {
		return false, err
	}

	rows, err := s.store.query(ctx, "SELECT 1"+old.from+" LIMIT 1", old.args...)
	return !rows.Empty(), err
}

// Clear implements upsert.Clearer. It deletes the rows that a replace removes, and returns their
// number.
func (x transaction) Clear(ctx context.Context) (int64, error) {
	ctx = batch.Alone(ctx) // the transaction has locks, and must not go idle

	all, err := x.columns(ctx)
	if err != nil {
		return 0, err
	}
	old, err := x.removal(ctx, all)
	if err != nil {
		return 0, err
	}

	own, err := x.ownReferences(ctx)
	if err != nil {
		return 0, err
	}
	old.selfReferencing = old.selfReferencing || len(own) > 0

	removed, err := old.delete(ctx, x.tx)
	if errorNumber(err) != hasChildren || x.Changes {
		return removed, classify(err)
	}

	// Other rows refer to the deleted ones, so suggest a mode that updates rows in place.
	instead := advice.Flags("--mode upsert")
	if x.ReplaceWhere == "" {
		instead = advice.Flags("--mode upsert", "--delete-missing")
	}
	return 0, advice.Errorf("%v; MySQL cannot defer a foreign key, so use %s for rows that others refer to%.0w", classify(err), instead, stage.ErrRejected)
}

// delete deletes the selected rows in the transaction tx, and returns their number.
func (r removal) delete(ctx context.Context, tx session) (removed int64, err error) {
	exec := func(verb string) (int64, error) {
		result, err := tx.ExecContext(ctx, verb+r.from, r.args...)
		if err != nil {
			return 0, err
		}
		return result.RowsAffected()
	}

	if !r.selfReferencing {
		return exec("DELETE")
	}

	// Count the rows first, because InnoDB does not count cascaded deletes.
	err = tx.QueryRowContext(ctx, "SELECT count(*)"+r.from+" FOR UPDATE", r.args...).Scan(&removed)

	// InnoDB checks foreign keys row by row. Each pass therefore deletes the rows that are no longer
	// referenced, and the last statement fails if any remain.
	for deleted := removed; deleted > 0 && err == nil; {
		deleted, err = exec("DELETE IGNORE")
	}
	if err == nil {
		_, err = exec("DELETE")
	}
	return removed, err
}
