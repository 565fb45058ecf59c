package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/dbconn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// load is the transaction that writes an artifact's rows and receipt.
type load struct {
	*sink
	conn     *pgconn.PgConn // nil after close
	artifact runstate.Artifact
	payload  payload

	committed  bool // the receipt already exists, so there is nothing to write
	superseded bool // a later replace has committed, so only the receipt is written

	copy         *copyStream
	rows, before int64 // sent in all, and before the current COPY
}

// beginLoad locks the table and inserts the receipt, which makes any other copy of the artifact
// wait. If p has a receipt, this repeats a load that was lost after the decision.
func (s *sink) beginLoad(ctx context.Context, a runstate.Artifact, p payload) (*load, error) {
	leave, err := s.gate.Enter(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := s.acquire(ctx)
	leave()
	if err != nil {
		return nil, err
	}
	l := &load{sink: s, conn: conn, artifact: a, payload: p}
	if err := l.start(ctx); err != nil {
		return nil, l.fail(ctx, err)
	}
	return l, nil
}

func (l *load) start(ctx context.Context) error {
	if err := l.begin(ctx, l.conn); err != nil {
		return err
	}
	if err := l.checkID(ctx, l.conn); err != nil {
		return err
	}
	lock := "ROW EXCLUSIVE"
	if l.payload.Mode == "replace" {
		lock = "EXCLUSIVE" // still allows readers
	}
	if err := l.conn.Exec(ctx, "SET CONSTRAINTS ALL DEFERRED; LOCK TABLE "+l.name+" IN "+lock+" MODE").Close(); err != nil {
		return err
	}
	inserted, err := dbconn.Query(ctx, l.conn, "INSERT INTO "+l.commits+" (target, run, artifact, mode) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING RETURNING seq",
		l.bareName, l.artifact.Run, l.artifact.Name(), l.payload.Mode)
	if l.committed = len(inserted) == 0; err != nil || l.committed || l.payload.Mode != "replace" {
		return err
	}
	if err := l.checkUnclaimed(ctx); err != nil {
		return err
	}
	if l.payload.Receipt != "" {
		err = l.checkLaterCommits(ctx)
	} else {
		l.payload.Seq, err = dbconn.Integer(inserted[0][0]), l.checkNewerRuns(ctx)
	}
	if err != nil || l.superseded {
		return err
	}
	return l.conn.Exec(ctx, "DELETE FROM "+l.name).Close()
}

// checkNewerRuns keeps an undecided replace from overwriting a run that started after it. A first
// attempt may follow a concurrent append.
func (l *load) checkNewerRuns(ctx context.Context) error {
	newer, err := dbconn.Query(ctx, l.conn, "SELECT run FROM "+l.commits+" WHERE target = $1 AND run > $2 AND (mode = 'replace' OR $3) LIMIT 1",
		l.bareName, l.artifact.Run, l.artifact.Attempt > 1)
	if len(newer) > 0 {
		return permanent{fmt.Errorf("the newer run %s has already loaded %s; start a new run if you still want to replace its rows", newer[0][0], l.name)}
	}
	return err
}

// checkLaterCommits keeps a repeated replace from deleting rows that were committed after its
// original transaction was lost. The table lock makes seq follow the commit order.
func (l *load) checkLaterCommits(ctx context.Context) error {
	later, err := dbconn.Query(ctx, l.conn, "SELECT run, mode = 'replace' FROM "+l.commits+
		" WHERE target = $1 AND run <> $2 AND seq > $3 AND row_count IS NOT NULL AND (mode <> 'replace' OR run > $2) ORDER BY 2 DESC LIMIT 1",
		l.bareName, l.artifact.Run, l.payload.Seq)
	if len(later) == 0 {
		return err
	}
	if l.superseded = later[0][1] == "t"; l.superseded {
		return nil
	}
	return fmt.Errorf("%w: run %s has appended to %s since this replace was interrupted, and its rows would be deleted; resolve this run as lost",
		stage.ErrRejected, later[0][0], l.name)
}

// send copies rows to the table, starting a new COPY if the format changes.
func (l *load) send(ctx context.Context, data []byte, rows int64, binary bool) error {
	if l.committed || l.superseded || rows == 0 {
		return nil
	}
	if l.copy == nil || l.copy.binary != binary {
		if err := l.endCopy(ctx); err != nil {
			return err
		}
		l.copy, l.before = startCopy(l.conn, l.name, l.payload.Columns, binary), l.rows
	}
	l.rows += rows
	return l.copy.write(ctx, data)
}

func (l *load) endCopy(ctx context.Context) error {
	if l.copy == nil {
		return nil
	}
	err := l.copy.end(ctx)
	l.copy = nil
	return err
}

// complete fills in the receipt and checks deferred constraints, so that only the commit remains.
func (l *load) complete(ctx context.Context) error {
	if err := l.endCopy(ctx); err != nil || l.committed {
		return err
	}
	_, err := dbconn.Query(ctx, l.conn, "UPDATE "+l.commits+" SET receipt = $4, row_count = CASE WHEN NOT $6 THEN $5::bigint END WHERE target = $1 AND run = $2 AND artifact = $3",
		l.bareName, l.artifact.Run, l.artifact.Name(), l.payload.Receipt, l.rows, l.superseded)
	if err != nil {
		return err
	}
	return l.conn.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE").Close()
}

// finish commits or prepares the transaction and releases the connection.
func (l *load) finish(ctx context.Context, command, gid string) error {
	defer l.close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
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
