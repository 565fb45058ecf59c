package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
)

// removal selects the rows that a replace deletes.
type removal struct {
	condition       string
	from            string // the FROM clause, and a WHERE clause with the condition
	args            []any  // the values of the condition's parameters
	selfReferencing bool   // the table has a foreign key to itself; set by Clear
}

// removal returns the selection of the rows that a replace deletes: those in its scope, which is
// the option replace_where, or else all rows. It validates the scope.
func (s *store) removal(ctx context.Context) (r removal, err error) {
	conditions, err := scope.Parse(s.ReplaceWhere)
	if err != nil {
		return r, stage.Refuse(err)
	}

	var all []*column
	if len(conditions) > 0 {
		if all, err = s.columns(ctx); err != nil {
			return r, err
		}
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
	r.condition = strings.Join(where, " AND ")
	r.from = " FROM " + s.name + " WHERE " + r.condition
	return r, nil
}

// checkRemoval checks the scope and the DELETE privilege of a replace, and the rows that refer to the
// replaced ones.
func (s *store) checkRemoval(ctx context.Context) (removal, error) {
	r, err := s.removal(ctx)
	if err != nil {
		return r, err
	}

	if err := sqlsink.CheckReplace(ctx, s); err != nil {
		return r, err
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

// Replaced implements sqlsink.Store.
func (s *store) Replaced(ctx context.Context) (sqlsink.Selection, error) {
	r, err := s.removal(ctx)
	return sqlsink.Selection{Condition: r.condition, Args: r.args}, err
}

// Clear implements upsert.Clearer. It deletes the rows that a replace removes, and returns their
// number.
func (x transaction) Clear(ctx context.Context) (int64, error) {
	ctx = batch.Alone(ctx) // the transaction has locks, and must not go idle

	old, err := x.checkRemoval(ctx)
	if err != nil {
		return 0, err
	}

	keys, err := x.referencesTo(ctx, x.database, x.catalogName())
	if err != nil {
		return 0, err
	}
	old.selfReferencing = slices.ContainsFunc(keys, func(fk foreignKey) bool { return fk.Child == fk.Parent })

	removed, err := old.delete(ctx, x.tx)
	if errorNumber(err) != hasChildren || x.Changes {
		return removed, classify(err)
	}

	return 0, cause.Tag(advice.Errorf("%v; %s", classify(err), x.Info().ReferencedAdvice()), stage.ErrRejected)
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
