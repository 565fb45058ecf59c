package mysql

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// mirrorSink is a table that receives captured changes.
type mirrorSink struct {
	*upsert.Mirror
	sqlsink.Status
	store *store
}

var _ features.JointMirror = mirrorSink{}

// checkMirror refuses a table that could come to differ from its source, because the collation of
// its key can merge rows or because it has a trigger.
func (t *table) checkMirror(source upsert.Source, triggers []trigger) error {
	for i, c := range t.key {
		if !c.distinguishes(source.Columns[source.Key[i]]) {
			return stage.Refuse(fmt.Errorf("the key column %s of %s is a %s with the collation %s, which can merge rows that differ at the source; make it a VARCHAR with %s or, on MariaDB, %s",
				quoteName(c.name), t.name, c.declared, c.collation, exactMySQL, exactMariaDB))
		}
	}

	if len(triggers) == 0 {
		return nil
	}

	drops := upsert.Join(triggers, " ", func(_ int, found trigger) string {
		return "DROP TRIGGER " + quoteName(t.database) + "." + quoteName(found.TriggerName) + ";"
	})
	return stage.Refuse(advice.Errorf("%s has the trigger %s, which could make a mirror differ from its source; have an administrator run: %s",
		t.name, quoteName(triggers[0].TriggerName), advice.Statement(cause.Triggers, drops)))
}

// distinguishes reports whether a key column keeps apart all values that are different keys at the source.
func (c *column) distinguishes(source columnar.Column) bool {
	if c.collation == "" || c.exact() || source.Type.Kind == columnar.UUID { // UUIDs differ under any collation
		return true
	}

	// Any other collation is safe only if the source's values are unique under their own collation,
	// and the column's collation is the same or stricter.
	n := parseNative(source.Native)
	unique := n.key || n.hasLabels()
	keepsValues := c.base == n.base || c.base == "varchar" // a CHAR drops trailing spaces
	stricter := strings.HasSuffix(c.collation, "_bin") && !n.isNoPadKey()
	return unique && keepsValues && (c.collation == n.collation || stricter)
}

// Referrers returns the qualified name of the table, and the names of the tables whose foreign keys
// refer to it.
func (s *store) Referrers(ctx context.Context) (table string, referrers []string, err error) {
	keys, err := s.referencesTo(ctx, s.database, s.catalogName())
	for _, fk := range keys {
		referrers = append(referrers, fk.Child)
	}
	return s.catalogName(), referrers, err
}

// IsBusy reports whether err was caused by another transaction's lock.
func (s *store) IsBusy(err error) bool {
	return errorNumber(err) == lockWaitTimeout || errorNumber(err) == deadlock
}

// ExplainBusy turns such an error into stage.ErrBusy. Other errors, and nil, are unchanged.
func (s *store) ExplainBusy(err error) error {
	if !s.IsBusy(err) || errors.Is(err, stage.ErrBusy) {
		return err
	}
	return advice.Errorf("%w: %w; %s", stage.ErrBusy, err, upsert.LockAdvice(backendName))
}

// parallelSettings keep the transactions of a parallel load from waiting for each other. The default
// isolation level locks the gaps between keys. At any level, InnoDB may lock a gap when an upsert meets an
// existing key. Waiting cannot help then, because no transaction ends before the others have written their
// rows, so the load gives up soon, and is repeated on one connection with the full lock_timeout.
var parallelSettings = []string{"SET innodb_lock_wait_timeout = 2", "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"}

// BeginShared begins the transaction in which a run applies its changes to all its mirrors.
func (s *store) BeginShared(ctx context.Context, parallel bool) (upsert.SharedTx, error) {
	var settings []string
	if parallel {
		settings = parallelSettings
	}

	x, err := s.startTransaction(ctx, settings...)
	return sharedTx{tx: x, parallel: parallel}, err
}

// sharedTx implements upsert.SharedTx.
type sharedTx struct {
	tx       *jointTx
	parallel bool // its session has parallelSettings
}

// On returns a view of the transaction that writes one table.
func (x sharedTx) On(table upsert.SQLTable) upsert.MirrorTx { return x.tx.Rows(table).(transaction) }

// Insert implements upsert.SharedTx. This connector stores nothing of its own about completed files.
func (x sharedTx) Insert(ctx context.Context, records []upsert.NewRecord) (int, error) {
	defer x.tx.pool.supervise(ctx)()

	for done := 0; done < len(records); {
		table, leading := leadingRecords(records[done:])
		if err := swapped(x.tx.conn.ExecContext(ctx, table.insert(leading...))); err != nil {
			return done, classify(err)
		}
		done += len(leading)
	}
	return 0, nil
}

// Ping keeps the server from closing the idle connection.
func (x sharedTx) Ping(ctx context.Context) error {
	defer x.tx.pool.supervise(ctx)()
	return dbconn.Classify(x.tx.conn.PingContext(ctx))
}

// End commits or rolls back, and releases the connection.
func (x sharedTx) End(ctx context.Context, commit bool) error {
	statement := "ROLLBACK"
	if commit {
		statement = "COMMIT"
	}

	// The connection returns to the pool, so it needs its usual timeouts.
	if x.parallel {
		statement = "SET " + x.tx.pool.key.timeouts() + "; " + statement
	}
	return x.tx.end(ctx, statement)
}

// Lock implements upsert.MirrorTx, by taking the table's metadata lock.
func (x transaction) Lock(ctx context.Context) error {
	return x.Exec(ctx, "SELECT 1 FROM "+x.name+" WHERE false FOR UPDATE")
}

// Update sets the values of the rows that exist, and returns the operations whose key has no row.
func (x transaction) Update(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	present, absent, err := x.lockAndSplit(ctx, ops, ops)
	if err == nil && len(x.values) > 0 {
		err = x.send(ctx, x.tx, updateValues, present, nil)
	}
	return absent, classify(err)
}

var _ upsert.Digester = (*table)(nil)

// digest returns bytes that are equal for two rows if the table stores the same values for them.
// Rows without a key are compared by their digests.
func (t *table) digest(values iter.Seq2[int, []byte]) (digest upsert.Tuple) {
	for i, value := range values {
		digest = digest.Append(t.values[i].normalized(value))
	}
	return digest
}

// Digests visits the digest of each operation's row.
func (t *table) Digests(_ context.Context, ops []upsert.Op, visit func([]byte)) error {
	for _, op := range ops {
		visit(t.digest(op.Values.All()))
	}
	return nil
}

// ScanDigests visits the digest of each row in the table.
func (t *table) ScanDigests(ctx context.Context, visit func([]byte)) error {
	return t.scan(ctx, "SELECT "+outputList(t.values)+t.scannedRows(), func(row [][]byte) error {
		visit(t.digest(slices.All(row)))
		return nil
	})
}

// Stamp implements stage.Mirror. It returns the position of each column, by which a later run
// can tell that the mirror was altered. The server has no IDs that survive OPTIMIZE TABLE.
func (s mirrorSink) Stamp(ctx context.Context, _ []columnar.Column) (origin.Stamp, error) {
	type position struct {
		ColumnName      string
		OrdinalPosition int
	}
	rows, err := dbconn.Collect[position](s.store.queryCatalog(ctx, catalogQuery{view: "columns", output: "column_name, ordinal_position"}))

	stamp := origin.Stamp{Columns: map[string]int{}, Ordinal: true}
	for _, row := range rows {
		stamp.Columns[row.ColumnName] = row.OrdinalPosition
	}
	return stamp, err
}
