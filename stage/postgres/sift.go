package postgres

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/sift"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// sifter loads batches under savepoints and leaves out the rows that the server refuses. A batch
// without such rows takes one subtransaction, and savepoints are never nested.
type sifter struct {
	*load
	check  string                                // statements that run the deferred checks
	stopAt func(row int, e *pgconn.PgError) bool // optional; ends the sifting with e
	part   part                                  // the encoded rows of the current batch
	tried  spool.Buffer                          // the records of the current call of try
}

// candidate is an encoded row of a batch.
type candidate struct {
	row  int // the index in the batch, from 0
	data []byte
	err  *format.DataError // set once the server has refused the row
	code string            // the SQLSTATE of err
}

// Sift implements stage.Sifter. It loads the rows of a batch that the table accepts, and returns an
// error for each of the others.
func (w *writer) Sift(ctx context.Context, b *columnar.Batch) (refused []*format.DataError, err error) {
	if w.conn == nil {
		return nil, errEnded
	}

	if w.sifter == nil {
		w.sifter, err = w.newSifter(ctx)
	}
	if err == nil {
		refused, err = w.sifter.sift(ctx, b)
	}
	if err != nil {
		return nil, w.fail(ctx, err)
	}
	return refused, nil
}

// newSifter returns a sifter for the load, and chooses the deferred constraints that it checks
// after each step. Constraints that the DELETE of a replace has violated for now stay deferred
// until all rows are loaded.
func (l *load) newSifter(ctx context.Context) (*sifter, error) {
	s := &sifter{load: l, part: part{fields: l.fields, tuples: l.payload.Types != nil}}
	own, err := lookupOn(l.conn)(ctx, withTree+`SELECT DISTINCT connamespace::regnamespace || '.' || quote_ident(conname)
		FROM pg_constraint WHERE conrelid IN (TABLE tree) AND condeferrable AND conparentid = 0`, l.name)
	if err != nil {
		return nil, err
	}

	// Use ALL if every constraint holds now, and otherwise each of the table's own that holds.
	for _, name := range append([]string{"ALL"}, own.Values()...) {
		check := "SET CONSTRAINTS " + name + " IMMEDIATE;"
		refusal, err := s.attempt(ctx, check, func() error { return nil })
		if err != nil {
			return nil, err
		}
		if refusal == nil {
			s.check += check
			if name == "ALL" {
				break
			}
		}
	}
	return s, nil
}

// attempt runs f and the statements in check under a savepoint. If the server refuses a row, it
// undoes both and returns the refusal. Any other failure is returned as err.
func (s *sifter) attempt(ctx context.Context, check string, f func() error) (refusal *pgconn.PgError, err error) {
	defer stall.From(ctx).Advance()

	if err = dbconn.Exec(ctx, s.conn, "SAVEPOINT sift"); err == nil {
		err = f()
	}
	if err == nil {
		err = dbconn.Exec(ctx, s.conn, check+"RELEASE sift; "+deferConstraints)
	}

	if e, ok := errors.AsType[*pgconn.PgError](err); ok && isRowError(e) {
		return e, dbconn.Exec(ctx, s.conn, "ROLLBACK TO sift; RELEASE sift")
	}
	return nil, err
}

// try stores all of rows, or stores none and returns the server's refusal.
func (s *sifter) try(ctx context.Context, rows []candidate) (*sift.Refusal, error) {
	s.tried.Reset()
	for _, r := range rows {
		s.tried.Add(r.data)
	}

	sent, stored := s.rows, s.stored
	refusal, err := s.attempt(ctx, s.check, func() error {
		err := s.send(ctx, &s.tried)
		endErr := s.endCopy(ctx)
		if err == nil {
			err = endErr
		}
		return err
	})
	if refusal == nil {
		return nil, err
	}

	s.rows, s.stored = sent, stored
	return &sift.Refusal{Row: int(s.rowError(refusal, 0).Row), Err: refusal}, err
}

// sift stores the acceptable rows of a batch, and returns the errors of the others in row order.
func (s *sifter) sift(ctx context.Context, b *columnar.Batch) ([]*format.DataError, error) {
	rows, refused := s.encode(b)
	for len(rows) > 0 {
		failed, err := s.pass(ctx, rows)
		if err != nil {
			return nil, err
		}

		// In a self-referencing table, a refused row may refer to a row that was stored after it,
		// so retry foreign key violations as long as a pass stores anything. Retrying in reverse
		// order resolves a whole chain at once.
		progress := len(failed) < len(rows)
		rows = nil
		for _, r := range slices.Backward(failed) {
			if progress && s.selfReferencing && r.code == foreignKeyViolation {
				rows = append(rows, r)
			} else {
				refused = append(refused, r.err)
			}
		}
	}

	slices.SortFunc(refused, func(a, b *format.DataError) int { return int(a.Row - b.Row) })
	return refused, nil
}

// pass stores rows in order, and returns those that it had to leave out.
func (s *sifter) pass(ctx context.Context, rows []candidate) (failed []candidate, err error) {
	try := func(rows []candidate) (*sift.Refusal, error) { return s.try(ctx, rows) }
	err = sift.Rows(rows, try, func(r candidate, err error) error {
		refusal := err.(*pgconn.PgError)
		if s.stopAt != nil && s.stopAt(r.row, refusal) {
			return refusal
		}

		r.err = s.rowError(refusal, 0).Err
		r.err.Row = int64(r.row) + 1
		r.code = refusal.Code
		failed = append(failed, r)
		return nil
	})
	return failed, err
}

// encode returns a batch's encoded rows, and an error for each row that cannot be encoded.
func (s *sifter) encode(b *columnar.Batch) (rows []candidate, refused []*format.DataError) {
	p := &s.part
	p.records.Reset()
	cursors := p.cursors(b)

	for row := range b.Rows {
		start := len(p.records.Data) + 4 // skip the record's length
		i, err := p.row(b, cursors)
		if err == nil {
			rows = append(rows, candidate{row: row, data: p.records.Data[start:]}) // data stays valid if the buffer grows
			continue
		}

		err.Row = int64(row) + 1
		refused = append(refused, err)

		// Move the remaining cursors to the next row. The failed field's cursor may have stopped
		// inside a nested value, so it is positioned again from the start.
		if f := p.fields[i]; f.from.Kind.Nested() {
			cursors[i].Reset(&b.Columns[f.index], f.from)
			for range row + 1 {
				cursors[i].Skip()
			}
		}
		for later := i + 1; later < len(cursors); later++ {
			cursors[later].Skip()
		}
	}
	return rows, refused
}

var _ stage.Sifter = (*writer)(nil)
