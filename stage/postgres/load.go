package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

const (
	deferConstraints = "SET CONSTRAINTS ALL DEFERRED"
	checkConstraints = "SET CONSTRAINTS ALL IMMEDIATE"
)

// load is the transaction that appends or replaces the rows of one artifact, the unit that a run
// stages and commits. It also writes a receipt: a row of clinkctl_commits that proves the commit,
// and keeps the artifact from being loaded twice.
//
// Its steps are beginLoad, any number of calls of send, complete and finish.
type load struct {
	*sink
	conn     *pgconn.PgConn // nil after close
	artifact runstate.Artifact
	payload  payload
	filter   filter  // the rows that a replace deletes
	fields   []field // nil in a replay
	traits

	resumed    bool // not a first attempt staged by this process; newer runs may have overtaken it
	committed  bool // the receipt already exists, so there is nothing to write
	superseded bool // a later replace has committed, so only the receipt is written

	// binary means that the COPY is in binary format. Once a row needs text, the load stays with
	// text, so the format changes at most once.
	binary bool
	input  []byte // the next rows of the COPY

	sent         bool        // only the deferred checks remain
	copy         *copyStream // the running COPY, or nil
	rows, before int64       // the number of rows sent in all, and before the current COPY
	stored       int64       // the server's count of rows, which is lower if a trigger skips some
}

// beginLoad starts a load on a connection of its own. It locks the table and inserts the receipt's
// row, which makes any other load of the same artifact wait. If p has a receipt, the load repeats
// one that was lost after the commit decision.
func (s *sink) beginLoad(ctx context.Context, a runstate.Artifact, p payload) (*load, error) {
	conn, err := s.acquireForLoad(ctx)
	if err != nil {
		return nil, err
	}

	l := &load{sink: s, conn: conn, artifact: a, payload: p, resumed: a.Attempt > 1}
	if err := l.start(ctx); err != nil {
		return nil, l.fail(ctx, err)
	}
	return l, nil
}

// start begins the transaction and does all that precedes the new rows, including a replace's
// DELETE.
func (l *load) start(ctx context.Context) error {
	if err := l.begin(ctx, l.conn); err != nil {
		return err
	}
	if err := dbconn.Exec(ctx, l.conn, deferConstraints); err != nil {
		return err
	}

	if err := l.reserve(ctx); err != nil {
		return err
	}
	var err error
	l.traits, err = l.readTraits(ctx, lookupOn(l.conn))
	if err != nil {
		return err
	}

	// Other tables may have gained referring rows since the job checked them.
	if l.payload.Mode == "replace" && !l.committed && !l.superseded {
		if err := l.checkDeleteEffects(ctx, l.conn); err != nil {
			return err
		}
	}
	return l.clear(ctx)
}

// reserve locks the table and inserts the receipt's row, which fillReceipt completes later. It sets
// l.committed if the row already exists. For a replace, it checks that no other run would be
// undone.
func (l *load) reserve(ctx context.Context) error {
	err := l.checkID(ctx, l.conn)
	if err != nil {
		return err
	}

	if l.payload.Mode == "replace" {
		err = l.lockReplaced(ctx)
	} else {
		err = l.lockForInsert(ctx, l.conn)
	}
	if err != nil {
		return err
	}

	inserted, err := dbconn.Query(ctx, l.conn,
		"INSERT INTO "+l.commits+" (target, run, artifact, mode) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING RETURNING seq",
		l.bareName, l.artifact.Run, l.artifact.Name(), l.payload.receiptMode())
	if err != nil {
		return err
	}

	l.committed = inserted.Empty()
	if l.committed || l.payload.Mode != "replace" {
		return nil
	}
	return l.checkReplace(ctx, dbconn.Integer(inserted.Value()))
}

// send copies records to the table, starting a new COPY if the format changes. Under row-level
// security, it uses INSERT instead. It does nothing if the load is already committed or superseded.
func (l *load) send(ctx context.Context, records *spool.Buffer) error {
	if l.committed || l.superseded || records.Records == 0 {
		return nil
	}

	l.setInput(records)
	if l.rowSecurity { // COPY refuses such a table
		l.rows += records.Records
		return l.insert(ctx, l.input)
	}

	if l.copy == nil || l.copy.binary != l.binary {
		if err := l.endCopy(ctx); err != nil {
			return err
		}
		l.copy = startCopy(l.conn, l.name, l.payload.Columns, l.binary)
		l.before = l.rows
	}

	l.rows += records.Records
	return l.copy.write(ctx, l.input)
}

// setInput converts records to the input of a binary COPY if it can, and of a text COPY otherwise.
func (l *load) setInput(records *spool.Buffer) {
	l.binary = l.binary && !l.rowSecurity
	l.input = l.input[:0]

	for record := range records.All() {
		switch {
		case !l.binary:
			l.input = l.payload.Types.appendLine(l.input, record)
		case hasText(record):
			l.binary = false
			l.setInput(records) // start over, to convert the earlier records too
			return
		default:
			l.input = append(l.input, record...)
		}
	}
}

// endCopy completes the running COPY, if any, and counts the rows that it has stored.
func (l *load) endCopy(ctx context.Context) error {
	if l.copy == nil {
		return nil
	}

	err := l.copy.end(ctx)
	l.stored += l.copy.tag.RowsAffected()
	l.copy = nil
	return err
}

// complete fills in the receipt and checks deferred constraints, so that only the commit remains.
func (l *load) complete(ctx context.Context) error {
	if err := l.fillReceipt(ctx); err != nil || l.committed {
		return err
	}

	l.sent = true
	if err := dbconn.Exec(ctx, l.conn, checkConstraints); err != nil {
		return err
	}
	return l.checkScope(ctx)
}

// fillReceipt ends the COPY, and stores the receipt and the row count in the row that reserve has
// inserted. The count of a superseded load is NULL.
func (l *load) fillReceipt(ctx context.Context) error {
	if err := l.endCopy(ctx); err != nil || l.committed {
		return err
	}

	_, err := dbconn.Query(ctx, l.conn,
		"UPDATE "+l.commits+" SET receipt = $4, row_count = CASE WHEN NOT $6 THEN $5::bigint END WHERE target = $1 AND run = $2 AND artifact = $3",
		l.bareName, l.artifact.Run, l.artifact.Name(), l.payload.Receipt, l.stored, l.superseded)
	return err
}

// finish commits or prepares the transaction and releases the connection.
func (l *load) finish(ctx context.Context, command, gid string) error {
	defer l.close()
	return finish(ctx, l.conn, command, gid)
}

// fail rolls back and explains err.
func (l *load) fail(ctx context.Context, err error) error {
	l.close()
	return l.explain(ctx, err, l.before)
}

// close rolls back the transaction if it is still open. It is idempotent.
func (l *load) close() {
	if l.copy != nil {
		l.copy.abort()
	}
	if l.conn != nil {
		l.release(l.conn)
	}
	l.copy, l.conn = nil, nil
}
