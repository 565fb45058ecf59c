package postgres

import (
	"context"
	"errors"
	"iter"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
)

// maxOtherRefusals ends a search in which many rows refer to those of later batches.
const maxOtherRefusals = 10_000

// rowFinder finds the row behind an error that names no line of a COPY. It sifts the rows in a
// transaction that it never commits, until the server gives the same error for a single row.
type rowFinder struct {
	failed *load
	cause  *pgconn.PgError
}

// fail is that of the load, but offers to search for a rejected row. An exception in a deferred trigger
// is usually about several rows, so it gets no line.
func (w *writer) fail(ctx context.Context, err error) error {
	cause, _ := errors.AsType[*pgconn.PgError](err)
	err = w.load.fail(ctx, err)
	e, ok := errors.AsType[*stage.RowError](err)
	needsSearch := ok && e.Row == 0 && w.sifter == nil
	if needsSearch && (!w.sent || cause.ConstraintName != "") {
		e.Finder = rowFinder{w.load, cause}
	}
	return err
}

func (f rowFinder) FindRow(ctx context.Context, batches iter.Seq[*columnar.Batch]) int64 {
	p := f.failed.payload
	p.Receipt = ""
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
