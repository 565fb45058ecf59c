package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// A script is a request with many statements. The server runs them in order, each in a transaction of
// its own, so a script never holds one table's lock while it waits for another's. The server stops
// at the first error, and the remaining statements are then sent again.

const (
	maxScriptBytes = 512 << 10

	// minScriptSteps is the length to which scripts shrink while their steps keep failing.
	minScriptSteps = 16

	// maxLockedSteps is how many steps may time out on a lock before all later ones fail too.
	maxLockedSteps = 30
)

// step is one or more statements of a script, of which only the last returns a result. The only
// variable text that it may contain is from quoteName, bytesLiteral and textLiteral.
type step struct {
	sql string

	// unshared makes the step run even if an identical one does. Otherwise they share one answer.
	unshared bool

	// reads, if set, is a table without which the step is certain to fail with noSuchTable.
	reads *store
}

// answer is the result or the error of a step.
type answer = batch.Result[dbconn.Result]

// bytesLiteral returns an SQL literal for a binary string. It means the same in every SQL mode.
func bytesLiteral[T string | []byte](value T) string {
	return "x'" + hex.EncodeToString([]byte(value)) + "'"
}

// textLiteral returns an SQL literal for a character string.
func textLiteral(value string) string { return "_utf8mb4 " + bytesLiteral(value) }

// scriptBytes returns the size up to which statements or records are combined in one request.
func (p *pool) scriptBytes() int { return min(maxScriptBytes, p.maxPacket/2) }

// ask runs a step together with those of the other tables of a batch.
func (p *pool) ask(ctx context.Context, s step) (dbconn.Result, error) {
	a := p.askAll(ctx, []step{s})[0]
	return a.Value, a.Err
}

// askAll is ask for several steps, which succeed or fail independently.
func (p *pool) askAll(ctx context.Context, steps []step) []answer {
	send := func(ctx context.Context, requests [][]step) []batch.Result[[]answer] {
		answers := p.runSteps(ctx, slices.Concat(requests...))

		results := make([]batch.Result[[]answer], len(requests))
		for i, request := range requests {
			results[i].Value = answers[:len(request)]
			answers = answers[len(request):]
		}
		return results
	}

	answers, err := batch.Do(ctx, p, steps, send)
	if err != nil {
		return batch.Failed[dbconn.Result](len(steps), err)
	}
	return answers
}

// runSteps runs steps at once, in few requests. The results may be shared, and must not be modified.
func (p *pool) runSteps(ctx context.Context, steps []step) []answer {
	if len(steps) == 0 {
		return nil
	}

	r := scriptRunner{pool: p, listed: map[string]bool{}}
	queued := make([]*queuedStep, len(steps))
	bySQL := map[string]*queuedStep{}
	for i, s := range steps {
		if s.unshared || bySQL[s.sql] == nil {
			bySQL[s.sql] = &queuedStep{step: s}
			r.pending = append(r.pending, bySQL[s.sql])
		}
		queued[i] = bySQL[s.sql]
	}

	err := r.run(ctx)
	for _, s := range r.pending {
		s.Err = err
	}

	answers := make([]answer, len(steps))
	for i, s := range queued {
		answers[i] = s.answer
	}
	return answers
}

// queuedStep is a step and the place for its answer.
type queuedStep struct {
	step
	answer
}

// scriptRunner sends steps on one connection.
type scriptRunner struct {
	pool    *pool
	conn    *sql.Conn
	pending []*queuedStep   // the steps that have no answer yet
	locked  int             // how many steps have timed out on a lock
	listed  map[string]bool // the databases that skipMissing has examined
}

// run answers the pending steps. Its error is the answer to those that are still pending.
func (r *scriptRunner) run(ctx context.Context) (err error) {
	defer r.pool.request(ctx)()

	r.conn, err = r.pool.db.Conn(ctx)
	if err != nil {
		return dbconn.Classify(err)
	}
	defer r.release()

	// Scripts get shorter after a failure, because otherwise n failures would send n² statements.
	limit := len(r.pending)
	for len(r.pending) > 0 {
		failure := r.send(ctx, limit)
		if failure == nil {
			limit = min(2*limit, len(r.pending))
			continue
		}

		limit = max(limit/2, minScriptSteps)
		if err := r.skipFailed(ctx, failure); err != nil {
			return err
		}
	}
	return nil
}

// release returns the connection to the pool, unless its lock timeouts have been changed.
func (r *scriptRunner) release() {
	if r.locked > 0 {
		discard(r.conn)
	}
	_ = r.conn.Close() // fails only if the connection is gone already
}

// send sends at most limit pending steps in one request, and answers those that succeed.
func (r *scriptRunner) send(ctx context.Context, limit int) error {
	var script []string
	size := 0
	for _, s := range r.pending[:min(limit, len(r.pending))] {
		size += len(s.sql)
		if size > r.pool.scriptBytes() && len(script) > 0 {
			break
		}
		script = append(script, s.sql)
	}

	results, err := queryScript(ctx, r.conn, script)
	for i, result := range results {
		r.pending[i].Value = result
	}
	r.pending = r.pending[len(results):]
	return err
}

// skipFailed gives a failure to the first pending step. It returns an error if the others cannot run.
func (r *scriptRunner) skipFailed(ctx context.Context, failure error) error {
	number := errorNumber(failure)
	if number == 0 || len(r.pending) == 1 {
		return failure
	}

	failed := r.pending[0]
	failed.Err = failure
	r.pending = r.pending[1:]

	switch {
	case number == noSuchTable && failed.reads != nil:
		return r.skipMissing(ctx, failed.reads.database)
	case number == lockWaitTimeout:
		r.locked++
		if r.locked == maxLockedSteps {
			return failure
		}

		// The other steps have now waited for lock_timeout too, so they get MySQL's shortest wait.
		_, err := r.conn.ExecContext(ctx, "SET lock_wait_timeout = 1, innodb_lock_wait_timeout = 1")
		return dbconn.Classify(err)
	}
	return nil
}

// queryScript sends the SQL of some steps in one request. It returns the results that precede the
// first error.
func queryScript(ctx context.Context, conn *sql.Conn, script []string) (results []dbconn.Result, _ error) {
	rows, err := conn.QueryContext(ctx, strings.Join(script, "; "))
	if err != nil {
		return nil, dbconn.Classify(err)
	}
	defer rows.Close()

	for i := range script {
		if i > 0 && !rows.NextResultSet() {
			return results, cmp.Or(dbconn.Classify(rows.Err()), errMissingResults)
		}

		result, err := readResult(rows)
		if err != nil {
			return results, err
		}
		results = append(results, result)
	}
	return results, nil
}

var errMissingResults = errors.New("the server answered only part of a request with several statements; if the URL names a proxy, connect to the server directly")

// execSingle runs a statement that has text from elsewhere, such as the labels of an ENUM. If that
// has a semicolon, the statement is prepared, so that the server cannot take it for a script.
func execSingle(ctx context.Context, on session, statement string) error {
	if !strings.Contains(statement, ";") {
		_, err := on.ExecContext(ctx, statement)
		return dbconn.Classify(err)
	}

	prepared, err := on.PrepareContext(ctx, statement)
	if err != nil {
		return dbconn.Classify(err)
	}
	defer prepared.Close()

	_, err = prepared.ExecContext(ctx)
	return dbconn.Classify(err)
}
