package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/yield"
)

// statement is one SQL statement, whose parameters are arrays.
type statement struct {
	sql    string
	arrays []array
}

// script is a short transaction whose statements are known in advance, so that it takes one round
// trip. The scripts of many tables share that trip, but each has its own transaction. A script that
// waits for one table's lock therefore holds no lock on another table.
type script struct {
	statements []statement
	writes     bool
}

// scriptResult has the result of each of a script's statements, or the script's error.
type scriptResult = batch.Result[[]dbconn.Result]

// batchKey is equal for the clients that can send each other's requests.
type batchKey struct {
	pool        *pool
	lockTimeout time.Duration
	subject     string // what else the requests must have in common, if anything
}

func (c *client) batchKey(subject string) batchKey { return batchKey{c.pool, c.lockTimeout, subject} }

// combine makes one of a client's requests through batch.Do, unless the client is closed.
func combine[Request, Answer any](ctx context.Context, c *client, subject string, request Request, send batch.Sender[Request, Answer]) (answer Answer, _ error) {
	leave, err := c.gate.Enter(ctx)
	if err != nil {
		return answer, err
	}
	defer leave()

	return batch.Do(ctx, c.batchKey(subject), request, send)
}

// runScript runs a script, and returns the result of its last statement.
func (c *client) runScript(ctx context.Context, s script) (dbconn.Result, error) {
	results, err := combine(ctx, c, "", s, c.sendScripts)
	if err != nil {
		return dbconn.Result{}, err
	}
	return results[len(results)-1], nil
}

// ask runs statements that modify nothing as a script, and returns the result of the last.
func (c *client) ask(ctx context.Context, statements ...statement) (dbconn.Result, error) {
	return c.runScript(ctx, script{statements: statements})
}

// define runs DDL statements as a script. Their locks do not last longer if the network is slow.
func (c *client) define(ctx context.Context, ddl ...string) error {
	s := script{writes: true}
	for _, sql := range ddl {
		s.statements = append(s.statements, statement{sql: sql})
	}

	_, err := c.runScript(ctx, s)
	return err
}

// laterLockTimeout applies to the scripts that were queued behind one whose lock wait has timed out.
// They have waited as long, and a hundred locked tables must not take a hundred timeouts.
const laterLockTimeout = 500 * time.Millisecond

// sendScripts runs scripts in order. The server skips those after one that fails, so they are sent
// again. That starts with a few, because they may well fail too.
func (c *client) sendScripts(ctx context.Context, scripts []script) (results []scriptResult) {
	lockTimeout := c.lockTimeout
	size := len(scripts)
	for len(results) < len(scripts) {
		rest := scripts[len(results):]
		succeeded, err := c.pipeline(ctx, rest[:min(size, len(rest))], lockTimeout)
		results = append(results, succeeded...)

		switch {
		case err == nil:
			size *= 8
		case isStatementError(err):
			results = append(results, scriptResult{Err: err})
			size = 8
		default:
			return append(results, batch.Failed[[]dbconn.Result](len(scripts)-len(results), err)...)
		}

		if sqlState(err) == lockNotAvailable {
			lockTimeout = min(lockTimeout, laterLockTimeout)
		}
	}
	return results
}

// isStatementError reports whether the server has refused a statement, as opposed to the session.
func isStatementError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.SeverityUnlocalized == "ERROR"
}

// pipeline runs scripts in one round trip, up to the first that fails. It returns the results of
// those that have committed.
func (c *client) pipeline(ctx context.Context, scripts []script, lockTimeout time.Duration) (committed []scriptResult, _ error) {
	settings := fmt.Sprintf("SELECT set_config('lock_timeout', '%d', true), set_config('statement_timeout', '0', true), set_config('jit', 'off', true), %s",
		milliseconds(yield.LockTimeout(ctx, lockTimeout)), dbconn.LiftTransactionTimeout)

	var all []statement
	var writes int
	for _, s := range scripts {
		setUp := settings
		if s.writes {
			setUp += ", (" + commitDurably + ")"
			writes++
		}
		all = append(all, statement{sql: "BEGIN ISOLATION LEVEL READ COMMITTED"}, statement{sql: setUp})
		all = append(all, s.statements...)
		all = append(all, statement{sql: "COMMIT"})
	}

	// Without a deadline, a commit would wait forever for a synchronous standby.
	if writes > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, requestTimeout+lockTimeout+time.Duration(writes)*time.Second)
		defer cancel()
	}

	var results []dbconn.Result
	err := c.onConnection(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		results, err = send(ctx, conn, all...)
		return err
	})

	const before, after = 2, 1 // the statements that surround a script's own
	for _, s := range scripts {
		end := before + len(s.statements)
		if len(results) < end+after {
			return committed, cmp.Or(err, io.ErrUnexpectedEOF)
		}
		committed = append(committed, scriptResult{Value: results[before:end]})
		results = results[end+after:]
	}
	return committed, nil
}

// send runs statements in one round trip. It returns the results of those before any error.
func send(ctx context.Context, conn *pgconn.PgConn, statements ...statement) ([]dbconn.Result, error) {
	var messages pgconn.Batch
	for _, s := range statements {
		values, types := parameters(s.arrays)
		messages.ExecParams(s.sql, values, types, []int16{binaryFormat}, nil)
	}
	return dbconn.ReadUntilError(conn.ExecBatch(ctx, &messages))
}
