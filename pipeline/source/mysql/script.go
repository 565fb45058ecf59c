package mysql

import (
	"context"
	"database/sql/driver"
	"io"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A script is several statements in one request, such as SHOW CREATE TABLE for every table. Its
// statements consist only of fixed text and quoted identifiers, and each returns one result. The
// connections of a job with a query of its own do not accept scripts; see openSource.

// maxScriptBytes keeps a request below any usual max_allowed_packet.
const maxScriptBytes = 512 << 10

// reply is the outcome of one statement of a script.
type reply struct {
	rows   dbconn.Result
	fields []sqldb.Field
	err    error // a statement's own failure, after which the connection is still usable
}

// runScript runs statements in order, in few requests, and passes each one's index and reply to handle,
// which must not use the connection. It stops if handle returns an error, or if the connection fails.
func runScript(ctx context.Context, conn *sqldb.Conn, statements []string, handle func(int, reply) error) error {
	next := 0
	limit := len(statements) // for the next request
	for next < len(statements) {
		request := leadingStatements(statements[next:], limit)
		first := next

		var stop error
		err := sendScript(ctx, conn, request, func(r reply) bool {
			stop = handle(next, r)
			next++
			return stop == nil
		})

		// The server skips the statements after one that fails. Keep each request in proportion to the
		// progress of the previous one, so that many failures do not send the same text many times.
		limit = 4*(next-first) + 1

		switch {
		case stop != nil:
			return stop
		case err == nil:
		case errorNumber(err) == errSyntax && next == first && len(request) > 1:
			// The server or proxy may accept no scripts, so the statement is sent again by itself.
		case !isStatementError(err):
			return err
		default:
			if err := handle(next, reply{err: err}); err != nil {
				return err
			}
			next++
		}
	}
	return nil
}

// leadingStatements returns as many statements as fit a request: at least one, and at most limit.
func leadingStatements(statements []string, limit int) []string {
	size := 0
	for i, statement := range statements {
		size += len(statement) + 1
		if i == limit || i > 0 && size > maxScriptBytes {
			return statements[:i]
		}
	}
	return statements
}

// sendScript sends one request, and yields the replies before the first error, which it returns.
func sendScript(ctx context.Context, conn *sqldb.Conn, statements []string, yield func(reply) bool) error {
	result, err := conn.StartUnprepared(ctx, strings.Join(statements, ";"))
	if err != nil {
		return err
	}
	defer result.Close()

	for {
		fields := describe(result)
		rows, err := dbconn.ReadRows(result.Rows)
		if err != nil || !yield(reply{rows: rows, fields: fields}) {
			return err
		}

		err = result.Rows.(driver.RowsNextResultSet).NextResultSet()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return dbconn.Classify(err)
		}
	}
}

// isStatementError reports whether the server has rejected a statement, and goes on with the session.
func isStatementError(err error) bool {
	switch errorNumber(err) {
	case 0, errShutdown, errPacketTooLarge, errInterrupted, errKilled:
		return false
	}
	return true
}

// queryInScript runs a statement about one table, in a script with those of the job's other tables.
func (db *database) queryInScript(ctx context.Context, statement string) (dbconn.Result, error) {
	type request struct {
		statement string
		reply
	}
	own := &request{statement: statement}

	err := sqldb.Together(ctx, "script", own, func(ctx context.Context, all []*request) error {
		var statements []string
		for _, r := range all {
			statements = append(statements, r.statement)
		}
		return runScript(ctx, db.Conn, statements, func(i int, r reply) error {
			all[i].reply = r
			if errorNumber(r.err) == errDeadlock { // it has ended the snapshot of all tables
				return r.err
			}
			return nil
		})
	})
	if err != nil {
		return dbconn.Result{}, err
	}
	return own.rows, own.err
}
