package postgres

import (
	"context"
	"errors"
	"iter"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// maxOtherRefusals ends a search after this many rows have failed with other errors. That happens
// when many rows refer to rows of later batches.
const maxOtherRefusals = 10_000

// rowFinder finds the row behind an error that names no line of a COPY. It loads the rows again
// with a sifter, which isolates the rows that the server refuses, until a single row gives the same
// error. Its transaction is never committed.
type rowFinder struct {
	failed *load
	cause  *pgconn.PgError
}

// fail rolls back the load and explains err. If the server has rejected a row without saying which,
// the result carries a rowFinder that can search for the row, unless the load was sifted or a
// deferred trigger has raised the error.
func (w *writer) fail(ctx context.Context, err error) error {
	cause, _ := errors.AsType[*pgconn.PgError](err)
	err = w.load.fail(ctx, err)

	// Once all rows are sent, an error without a constraint's name is an exception in a deferred
	// trigger. That is usually about several rows, so no search is offered.
	e, ok := errors.AsType[*stage.RowError](err)
	needsSearch := ok && e.Row == 0 && w.sifter == nil
	if needsSearch && (!w.sent || cause.ConstraintName != "") {
		e.Finder = rowFinder{w.load, cause}
	}
	return err
}

// FindRow implements stage.RowFinder. It returns the rejected row's number, from 1, or 0 if the
// search fails.
func (f rowFinder) FindRow(ctx context.Context, batches iter.Seq[*columnar.Batch]) int64 {
	p := f.failed.payload
	p.Receipt = "" // with a receipt, the load would count as a replay
	l, err := f.failed.beginLoad(ctx, f.failed.artifact, p)
	if err != nil {
		return 0
	}
	defer l.close()

	l.fields = f.failed.fields
	s, err := l.newSifter(ctx)
	if err != nil || l.committed {
		return 0
	}

	var before, found, others int64
	s.stopAt = func(row int, e *pgconn.PgError) bool {
		others++
		if e.Code == f.cause.Code && e.Message == f.cause.Message && e.Detail == f.cause.Detail {
			found = before + int64(row) + 1
		}
		return found > 0 || others > maxOtherRefusals
	}

	for b := range batches {
		if _, err := s.sift(ctx, b); err != nil {
			break
		}
		before += int64(b.Rows)
	}
	return found
}
