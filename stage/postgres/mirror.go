package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// mirrorSink is a table that receives the changes captured from a source's log. upsert.Mirror
// applies them, in one transaction for all of a run's tables.
type mirrorSink struct {
	*upsert.Mirror
	upsertFeatures
}

var _ features.JointMirror = mirrorSink{}

// Visible lists the artifacts that a run has committed to the table.
func (s mirrorSink) Visible(ctx context.Context, run runstate.Token, folders string) ([]string, error) {
	return s.table.Visible(ctx, run, folders)
}

// checkTriggers refuses a table with ordinary enabled triggers. A mirror's writes would fire them,
// unlike logical replication, although the captured changes already include the effects of the
// source's triggers.
func (s store) checkTriggers(ctx context.Context) error {
	rows, err := s.lookup(ctx, withTree+`SELECT format('ALTER TABLE %s.%I DISABLE TRIGGER %I;', relnamespace::regnamespace, relname, tgname)
		FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE NOT tgisinternal AND tgenabled = 'O'
			AND tgrelid = ANY (ARRAY(TABLE tree)) AND (tgrelid = arg1::regclass OR relispartition) ORDER BY 1`, s.name)
	if rows.Empty() {
		return err
	}
	return stage.Refuse(advice.Errorf("%s has triggers, which could make a mirror differ from its source. Set one that must fire to ENABLE ALWAYS; for the others, have its owner run: %s",
		s.name, advice.Statement(cause.Triggers, strings.Join(rows.Values(), " "))))
}

// Referrers returns the table's name, and the tables whose foreign keys would forbid, or act on,
// deleting its rows and inserting them again. It omits keys that can be checked when the
// transaction ends.
func (s store) Referrers(ctx context.Context) (string, []string, error) {
	referrers, err := s.list(ctx, `SELECT DISTINCT format('%I.%I', nspname, relname)
		FROM pg_constraint JOIN pg_class c ON c.oid = coalesce(pg_partition_root(conrelid), conrelid) JOIN pg_namespace n ON n.oid = relnamespace
		WHERE confrelid = to_regclass(arg1) AND NOT (condeferrable AND confdeltype = 'a')`, s.name)
	return s.name, referrers, err
}

// IsBusy reports whether an error was caused by another transaction's lock.
func (s store) IsBusy(err error) bool {
	return sqlState(err) == lockNotAvailable || sqlState(err) == deadlock
}

// BeginShared starts the transaction that a run's mirrors share, with deferred constraints.
func (s store) BeginShared(ctx context.Context, _ bool) (upsert.SharedTx, error) {
	conn, err := s.beginDeferred(ctx)
	return sharedTx{s, conn}, err
}

// sharedTx implements upsert.SharedTx, a transaction on several mirrors.
type sharedTx struct {
	store store
	conn  *pgconn.PgConn
}

// On returns the transaction's view of one table.
func (x sharedTx) On(table upsert.SQLTable) upsert.MirrorTx {
	return mirrorTx{keyedTx{table.(*keyedTable), x.conn}}
}

// Insert implements upsert.SharedTx, with a few statements for each schema.
func (x sharedTx) Insert(ctx context.Context, records []upsert.NewRecord) (int, error) {
	for _, schema := range groupBy(records, func(r upsert.NewRecord) string { return r.Store.(store).schema }) {
		var notes []newNote
		var applied []appliedFile
		for _, r := range schema.items {
			table := r.Store.(store).sink
			notes = append(notes, newNote{table, r.Name, r.Data})
			applied = append(applied, table.applied(r.Completes)...)
		}

		refusals, err := insertNotes(ctx, x.conn, notes)
		for i, refusal := range refusals {
			if refusal != nil {
				return schema.indexes[i], refusal
			}
		}

		if err == nil {
			err = insertReceipts(ctx, x.conn, applied)
		}
		if err != nil {
			tx := keyedTx{keyedTable: &keyedTable{store: x.store}}
			return schema.indexes[0], tx.outcome(ctx, err)
		}
	}
	return 0, nil
}

// mirrorTx implements upsert.MirrorTx. It writes to one table within a sharedTx.
type mirrorTx struct{ keyedTx }

// Lock implements upsert.MirrorTx.
func (x mirrorTx) Lock(ctx context.Context) error {
	return x.outcome(ctx, x.lockForInsert(ctx, x.conn))
}

// Check checks the deferred constraints. That covers all tables of the transaction, so the error
// names the tables of the violated constraint if it can.
func (x mirrorTx) Check(ctx context.Context) error {
	err := dbconn.Exec(ctx, x.conn, checkConstraints)
	tables := x.constraintTables(ctx, err)

	err = x.outcome(ctx, err)
	if len(tables) == 0 {
		return err
	}
	return &upsert.ConstraintError{Tables: tables, Err: err}
}

func (x sharedTx) Ping(ctx context.Context) error {
	return dbconn.Classify(x.conn.Ping(ctx))
}

// End commits or rolls back the transaction, and releases its connection.
func (x sharedTx) End(ctx context.Context, commit bool) error {
	defer x.store.release(x.conn)
	if !commit {
		return nil
	}
	return finish(ctx, x.conn, "COMMIT", "")
}

// Update updates the rows with the keys of ops, and returns the operations that updated no row.
func (x keyedTx) Update(ctx context.Context, ops []upsert.Op) ([]upsert.Op, error) {
	return x.update(ctx, x.updateSQL(), ops, len(x.written))
}

// Clear deletes all rows and returns their number. Unlike TRUNCATE, it lets readers see the old
// rows until the transaction commits.
func (x keyedTx) Clear(ctx context.Context) (int64, error) {
	removed, err := deleteAll(ctx, x.conn, x.name)
	if err = x.classify(err); err != nil {
		return 0, fmt.Errorf("delete all rows: %w", err)
	}

	// A replace is documented to remove only the rows that the role may delete.
	if x.Changes {
		err = x.checkRowsGone(ctx, "true")
	}
	return removed, err
}

var _ upsert.Digester = (*keyedTable)(nil)

// Digests visits the text that each operation's row would have in the table. Together with
// ScanDigests, it allows comparing rows that have no key.
func (t *keyedTable) Digests(ctx context.Context, ops []upsert.Op, visit func([]byte)) error {
	values := upsert.Join(t.written, ", ", func(i int, c column) string { return fmt.Sprintf("b.c%d::%s", i, c.declared) })
	rows, err := t.askAbout(ctx, "SELECT ROW("+values+")::text FROM "+t.batch(len(t.written), false), ops, len(t.written))
	for _, text := range rows.Values() {
		visit([]byte(text))
	}
	return err
}

// ScanDigests visits the text of every stored row, in the same form as Digests.
func (t *keyedTable) ScanDigests(ctx context.Context, visit func([]byte)) error {
	return t.scan(ctx, "SELECT ROW("+columnList(t.written)+")::text"+t.scannedRows(), func(row [][]byte) error {
		visit(row[0])
		return nil
	})
}

// Stamp implements stage.Mirror. It returns the table's OID and column numbers, which change if
// the table or a column is recreated. Restoring a dump changes them too, so the stamp includes the
// OID of the metadata table, which reveals a restore.
func (s mirrorSink) Stamp(ctx context.Context, _ []columnar.Column) (origin.Stamp, error) {
	type attribute struct {
		MetadataOID, TableOID, Name string
		Number                      int
	}
	rows, err := dbconn.Collect[attribute](s.table.read(ctx, `SELECT to_regclass(arg2)::oid AS metadata_oid, attrelid AS table_oid, attname AS name, attnum AS number
		FROM pg_attribute WHERE attrelid = to_regclass(arg1) AND attnum > 0 AND NOT attisdropped`, s.table.name, s.table.metadata))

	stamp := origin.Stamp{Columns: map[string]int{}}
	for _, row := range rows {
		stamp.Scope, stamp.Table = row.MetadataOID, row.TableOID
		stamp.Columns[row.Name] = row.Number
	}
	return stamp, err
}
