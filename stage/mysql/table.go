package mysql

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// table implements upsert.SQLTable. It reads and writes the columns that a run uses. It is not safe
// for concurrent use.
type table struct {
	*store
	key, values []*column // the columns of Op.Key and of Op.Values, in order
	traits      upsert.Traits

	mayMerge  bool // ON DUPLICATE KEY is safe: only the key can conflict, and there is no version column
	mayUpdate bool // the user can lock and update rows; false if there is no key

	// separate means that separate updates and inserts are preferred, because ON DUPLICATE KEY could
	// match another row through a second unique index, ignore the version, fail on a required column
	// that the run does not write, or use up a generated number.
	separate bool

	prepared *statementCache // its own, or that of a jointTx
	args     []any           // the arguments of the statement that was bound last
	lines    []byte          // the input of the last LOAD DATA

	scanLimit string // see LimitScans
}

// Table implements upsert.Store. It prepares to read and write the named columns.
func (s *store) Table(ctx context.Context, names upsert.Columns) (upsert.Table, error) {
	d, err := s.describe(ctx, engineQuery, uniqueQuery)
	if err != nil {
		return nil, err
	}
	matched, err := s.match(d.columns, names.All())
	if err != nil {
		return nil, err
	}

	t := &table{
		store:    s,
		key:      matched[:len(names.Key)],
		values:   matched[len(names.Key):],
		prepared: newStatementCache(s.db),
	}

	// Updates and deletes can trigger the actions of foreign keys, which limits how rows may be
	// reordered.
	if len(t.key) > 0 || s.Changes {
		keys, err := t.foreignKeys(ctx)
		if err != nil {
			return nil, err
		}

		// An upsert can change the values, and the spelling of a key, such as "a" to "A" under a
		// case-insensitive collation.
		var values, respelled []string
		for i, c := range matched {
			if i >= len(t.key) {
				values = append(values, quoteName(c.name))
			} else if !c.exact() {
				respelled = append(respelled, quoteName(c.name))
			}
		}

		t.traits = upsert.TraitsOf(t.catalogName(), values, respelled, keys)
		t.traits.RowByRow = false // InnoDB cascades after each row
		for _, c := range matched {
			t.traits.Columns = append(t.traits.Columns, quoteName(c.name))
		}
	}

	if t.traits.SelfReferences, err = t.selfReferences(ctx); err != nil {
		return nil, err
	}
	return t, t.checkDefinition(ctx, d)
}

// Release implements upsert.Releaser. It closes the prepared statements, and frees their arguments.
func (t *table) Release() {
	t.prepared.release(t)
	t.args = nil
	t.lines = nil
}

// Traits returns how the table's rows depend on each other.
func (t *table) Traits() upsert.Traits { return t.traits }

// chooseStatements decides whether t upserts with INSERT ... ON DUPLICATE KEY UPDATE, or with
// separate updates and inserts. all has the table's columns. secondIndex says whether another
// unique index could make a row conflict with a row that has a different key.
func (t *table) chooseStatements(ctx context.Context, all []*column, secondIndex bool) (err error) {
	var names upsert.Columns
	for _, c := range t.values {
		names.Values = append(names.Values, c.name)
	}
	if t.traits.Version, err = t.Version(names); err != nil {
		return err
	}

	// ON DUPLICATE KEY builds a whole new row even if the key exists. For a column that the run does
	// not write, that fails if a value is required, and wastes a number if one is generated.
	t.mayMerge = !secondIndex && t.traits.Version == 0
	t.separate = !t.mayMerge || slices.ContainsFunc(all, func(c *column) bool {
		written := slices.ContainsFunc(slices.Concat(t.key, t.values), func(w *column) bool { return w.name == c.name })
		required := c.notNull && !c.hasDefault && !c.generated && c.base != "enum"
		return !written && (required || c.autoIncrement || c.hasSequence)
	})

	// If the server refuses the separate statements, fall back on ON DUPLICATE KEY where it is safe.
	statements := []string{t.statement(lockRows, 1)}
	if len(t.assigned(updateRows)) > 0 {
		statements = append(statements, t.statement(updateRows, 1))
	}
	denied := cmp.Or(t.checkAll(ctx, statements...)...)
	if denied != nil && (!t.mayMerge || !errors.Is(denied, stage.ErrRefused)) {
		return denied
	}

	t.mayUpdate = denied == nil
	t.traits.Keyed = true
	for _, c := range t.key {
		if !c.exact() {
			t.traits.Collation = cmp.Or(t.traits.Collation, c.collation)
		}
	}
	t.traits.Sequential = !t.separate || !t.mayUpdate
	return nil
}

// ExactKeys reports whether the server treats two keys as equal only if their encodings are
// identical.
func (t *table) ExactKeys() bool {
	return !slices.ContainsFunc(t.key, func(c *column) bool { return !c.exact() })
}

// Apply writes a batch in one transaction, together with the receipt that records the run's
// progress.
func (t *table) Apply(ctx context.Context, b upsert.Batch) error {
	err := upsert.Apply(ctx, t, b)
	if errors.Is(err, context.DeadlineExceeded) {
		return advice.Errorf("%w; if the table is slow to write, lower %s", err, advice.ConnectorKey("mysql", "batch_rows"))
	}
	if errors.As(err, new(*upsert.TooLargeError)) {
		return advice.Errorf("%w, or lower %s", err, advice.ConnectorKey("mysql", "batch_rows"))
	}
	return err
}

// storedKey encodes the key with which a result row begins.
func (t *table) storedKey(row [][]byte) (key upsert.Tuple) {
	for i, c := range t.key {
		key = key.Append(c.canonical(row[i]))
	}
	return key
}

// Scan visits the key of every row. It skips keys with a NULL, which a unique index allows.
func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	query := "SELECT " + outputList(t.key) + t.scannedRows()
	return t.scan(ctx, query, func(row [][]byte) error { return visit(t.storedKey(row)) })
}

// keyOutput returns the select list that reads the key, in a query that gives the table an alias.
func (t *table) keyOutput(alias string) string {
	return upsert.Join(t.key, ", ", func(_ int, c *column) string {
		return strings.Replace(c.output(), quoteName(c.name), alias+"."+quoteName(c.name), 1)
	})
}

// ScanReferences visits the keys of each pair of rows that a chain of foreign keys connects. The
// chain leads from the table back to itself, with the alias c for the child and t for the parent.
func (t *table) ScanReferences(ctx context.Context, chain upsert.Chain, visit func(child, parent upsert.Tuple) error) error {
	rows, err := t.db.QueryContext(ctx, "SELECT "+t.keyOutput("c")+", "+t.keyOutput("t")+chain.From())
	if err != nil {
		return dbconn.Refuse(err)
	}
	return visitRows(rows, func(row [][]byte) error { return visit(t.storedKey(row), t.storedKey(row[len(t.key):])) })
}
