package mysql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
)

// The log has no rows for DROP PARTITION and TRUNCATE PARTITION. A position therefore stores the bound
// of each partition, which SQL mirrors can delete.

// partition is a partition by RANGE or LIST.
type partition struct {
	Name  string          `json:"name,omitempty"` // "" once it has been reorganized
	Bound migration.Bound `json:"bound"`
}

// partitions has those of a table that the job knows, in their order. Later ones may have been added.
type partitions []partition

// partitionKey is the expression by which a table is partitioned: a column, or a function of one.
type partitionKey struct {
	function string // in upper case, or ""
	column   string
	kind     columnar.Kind
}

// partitionsOf reads the output of SHOW CREATE TABLE. It returns nil unless mirrors can evaluate all bounds.
func partitionsOf(t *followed, created tokens) (all partitions) {
	created.skipPast("(")
	created.list()
	if !created.skipPast("PARTITION", "BY") || !created.acceptAny("RANGE", "LIST") {
		return nil
	}
	created.accept("COLUMNS")
	created.accept("(")
	key, ok := parsePartitionKey(t, created.list())
	if !ok || !created.skipPast("(", "PARTITION") {
		return nil
	}

	var from string
	for _, definition := range created.list() {
		definition.accept("PARTITION")
		p := partition{Name: definition.next().text}
		if definition.accept("DEFAULT") {
			continue
		}

		p.Bound, ok = key.parseBound(definition)
		if !ok {
			return nil
		}
		p.Bound.From = from
		from = p.Bound.To
		all = append(all, p)
	}
	return all
}

func parsePartitionKey(t *followed, expressions []tokens) (key partitionKey, ok bool) {
	expression := expressions[0]
	if len(expression) == 4 && expression[1].is("(") && expression[3].is(")") {
		key.function = strings.ToUpper(expression[0].text)
		expression = expression[2:3]
	}
	if len(expressions) != 1 || len(expression) != 1 {
		return key, false
	}

	column := t.state.columnIgnoringCase(expression[0].text)
	key.column = column.Name
	switch base := typeOf(column, definition{}).base; {
	case integerSizes[base] > 0:
		key.kind = columnar.Int64
	case base == "date":
		key.kind = columnar.Date
	case base == "datetime":
		key.kind = columnar.Timestamp
	case base == "timestamp":
		key.kind = columnar.TimestampTZ
	}

	// A column of the mirrors' key has no NULL, which would belong to the first range.
	return key, key.kind != 0 && t.Needs.Previous(key.column)
}

// parseBound reads what follows a partition's name. It leaves From empty.
func (k partitionKey) parseBound(ts tokens) (b migration.Bound, ok bool) {
	b = migration.Bound{Column: k.column, Kind: k.kind}
	if k.function != "UNIX_TIMESTAMP" {
		b.Function = k.function
	}

	switch {
	case ts.accept("VALUES", "LESS", "THAN"):
		ts.accept("(")
		if ts.accept("MAXVALUE") {
			return b, true
		}
		b.To, ok = k.parseValue(ts.list()[0])

	case ts.accept("VALUES", "IN", "(") && k.function == "":
		for _, item := range ts.list() {
			value, ok := k.parseValue(item)
			if !ok {
				return b, false
			}
			b.Values = append(b.Values, value)
		}
		return b, true
	}
	return b, ok
}

// parseValue returns the lowest value of the column for which the key has the value of a constant.
func (k partitionKey) parseValue(ts tokens) (string, bool) {
	const daysBeforeEpoch = 719528 // TO_DAYS('1970-01-01')

	text, _ := ts.constant()
	n, err := strconv.ParseInt(text, 10, 64)
	isCalendar := k.kind == columnar.Date || k.kind == columnar.Timestamp

	switch {
	case len(ts) > 0:
		return "", false
	case k.function == "":
	case err != nil:
		return "", false
	case k.function == migration.ToDays && isCalendar && n <= 1: // a common place for invalid dates
		return migration.FirstDay, n >= 0
	case k.function == migration.ToDays && isCalendar:
		text = time.Unix(0, 0).UTC().AddDate(0, 0, int(n-daysBeforeEpoch)).Format(time.DateOnly)
	case k.function == migration.Year && isCalendar:
		text = fmt.Sprintf("%04d-01-01", n)
	case k.function == "UNIX_TIMESTAMP" && k.kind == columnar.TimestampTZ && n > 0:
		text = time.Unix(n, 0).UTC().Format(time.RFC3339)
	default:
		return "", false
	}

	if k.kind == columnar.Timestamp && len(text) == len(time.DateOnly) {
		text += " 00:00:00"
	}
	return migration.ParseValue(k.kind, text)
}

func (all partitions) index(name string) int {
	return slices.IndexFunc(all, func(p partition) bool { return p.Name != "" && strings.EqualFold(p.Name, name) })
}

// alter returns the partitions after the clauses of an ALTER TABLE that mentions partitions. If all that
// it does is to remove the rows of known ones, it also returns their ranges.
func (all partitions) alter(clauses tokens) (after partitions, removed []migration.Range) {
	for clauses.acceptAny("ALGORITHM", "LOCK") {
		clauses.skipPast(",")
	}
	verb := clauses.next()
	if !clauses.accept("PARTITION") {
		return nil, nil
	}

	switch {
	case verb.is("DROP"), verb.is("TRUNCATE"):
		clauses.accept("IF", "EXISTS")
		return all.remove(clauses.list(), verb.is("DROP"))

	case verb.is("REORGANIZE"): // the new partitions have the same rows, so the others keep their bounds
		after = slices.Clone(all)
		for _, name := range clauses.outsideParentheses() {
			if at := after.index(name.text); at >= 0 {
				after[at].Name = ""
			}
		}
		return after, nil

	case tokens{verb}.containsAny("ADD", "ANALYZE", "OPTIMIZE", "REBUILD"):
		return all, nil
	}
	return nil, nil
}

// remove is alter for a statement that empties the named partitions, or drops them.
func (all partitions) remove(names []tokens, drops bool) (after partitions, removed []migration.Range) {
	after = slices.Clone(all)
	for _, name := range names {
		if len(name) != 1 || name[0].is("ALL") {
			return nil, nil
		}
		at := after.index(name[0].text)
		if at < 0 {
			return nil, nil
		}

		bound := after[at].Bound
		removed = append(removed, migration.Range{bound})
		if !drops {
			continue
		}

		// The next partition takes over a dropped range.
		after = slices.Delete(after, at, at+1)
		if at < len(after) {
			after[at].Bound.From = bound.From
		}
	}
	return after, removed
}
