package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// writer stages one artifact.
type writer struct {
	*load
	sifter *sifter       // set once Sift is loading the rows
	file   *spool.Writer // nil if the transaction will be prepared
	digest *runstate.Hasher
	handle runstate.Handle // Digest is preset for a rebuild
	gid    string          // set once PREPARE TRANSACTION has been sent
}

var errEnded = errors.New("the transaction has already ended")

func (s *sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.newWriter(ctx, a, schema, payload{ID: s.id, Mode: s.Mode, Scope: s.ReplaceWhere}, "")
}

func (s *sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	_, p, err := s.decode(lost)
	if err != nil {
		return nil, err
	}
	return s.newWriter(ctx, a, schema, p, lost.Digest)
}

func (s *sink) newWriter(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, p payload, digest string) (stage.Writer, error) {
	original := p.Types
	p.Columns, p.Types = nil, nil
	l, err := s.beginLoad(ctx, a, p)
	if err != nil {
		return nil, err
	}
	w := &writer{load: l, digest: runstate.NewHasher(), handle: runstate.Handle{
		Name: a.Name(), Sink: a.Sink, Attempt: a.Attempt, Subtask: a.Subtask, Checkpoint: a.Checkpoint,
		Place: s.to, Backend: backendName, Digest: digest}}
	l.payload.Spooled = !s.prepares || l.notifies
	err = w.mapColumns(ctx, schema)
	if digest != "" {
		w.encodeAs(original)
	}
	if err == nil && l.payload.Spooled {
		w.file, err = s.spool.Create(a)
	}
	if err != nil {
		return nil, l.fail(ctx, err)
	}
	return w, nil
}

// mapColumns reads the table's definition, which the load's lock keeps from changing.
func (l *load) mapColumns(ctx context.Context, schema *columnar.Schema) (err error) {
	l.fields, err = l.writableFields(ctx, l.conn, schema)
	for _, f := range l.fields {
		l.payload.Columns = append(l.payload.Columns, f.name)
	}
	if !l.needsText {
		l.payload.Types = typesOf(columnsOf(l.fields))
	}
	l.binary = l.payload.Types != nil
	return err
}

// encodeAs makes a rebuild produce the records of the original, whose columns may have had other types.
func (l *load) encodeAs(types tupleTypes) {
	l.binary = !l.needsText && types.suit(columnsOf(l.fields))
	l.payload.Types = types
	for i := range min(len(types), len(l.fields)) {
		if f := &l.fields[i]; f.base != types[i] {
			f.base = types[i]
			f.kind = kinds[f.base]
			f.direct = false
		}
	}
}

func (s *sink) writableFields(ctx context.Context, conn *pgconn.PgConn, schema *columnar.Schema) ([]field, error) {
	matched, err := s.match(ctx, conn, schema.Columns)
	if err != nil {
		return nil, err
	}
	fields := s.withOptions(newFields(schema.Columns, matched))
	if len(fields) == 0 {
		return nil, permanent{fmt.Errorf("the source has none of the writable columns of %s", s.name)}
	}
	return fields, nil
}

func (w *writer) NewPart() format.Part { return newPart(&w.parts, w.fields, w.payload.Types) }

func (w *writer) Append(ctx context.Context, encoded format.Part) error {
	if w.conn == nil {
		return errEnded
	}
	p := encoded.(*part)
	if !p.fits(w.fields) {
		return w.fail(ctx, fmt.Errorf("the columns of %s changed during the load", w.name))
	}
	var err error
	if w.sifter == nil { // otherwise it has loaded these rows
		err = w.send(ctx, &p.records)
	}
	if err == nil && w.file != nil {
		err = w.file.Append(&p.records)
	}
	if err != nil {
		return w.fail(ctx, err)
	}
	_, _ = w.digest.Write(p.records.Data) // cannot fail
	w.payload.HasText = w.payload.HasText || p.hasText
	w.handle.Rows += p.records.Records
	w.handle.Bytes += p.Size()
	w.parts.Put(p)
	return nil
}

func (w *writer) Size() int64 { return w.handle.Bytes }

func (w *writer) Prepare(ctx context.Context) (_ runstate.Handle, err error) {
	switch digest := w.digest.Digest(); {
	case w.conn == nil:
		err = errEnded
	case w.rows != w.handle.Rows && !w.committed && !w.superseded:
		err = fmt.Errorf("%d rows were loaded into %s, but %d were appended", w.rows, w.name, w.handle.Rows)
	case w.handle.Digest == "":
		w.handle.Digest = digest
		w.payload.Receipt = newReceipt(w.artifact, digest)
	case w.handle.Digest != digest:
		err = stage.ErrNotReproduced
	}
	if err == nil {
		w.handle.Payload, err = w.payload.encode()
	}
	if err == nil {
		err = w.prepare(ctx)
	}
	if err != nil {
		return runstate.Handle{}, w.fail(ctx, err)
	}
	return w.handle, nil
}

func (w *writer) prepare(ctx context.Context) error {
	if err := w.complete(ctx); err != nil {
		return err
	}
	if w.committed { // Inspect tells whether the receipt is this artifact's
		return w.Discard(ctx)
	}
	gid := w.transactionID(w.artifact, w.payload)
	if w.file != nil {
		if _, err := w.file.Prepare(); err != nil {
			return err
		}
		w.keepOpen(gid, w.load)
		return nil
	}
	w.gid = gid
	err := w.finish(ctx, "PREPARE TRANSACTION", gid)
	switch sqlState(err) { // %v, so that these are not classified again
	case outOfMemory:
		return fmt.Errorf("%w: %v; raise max_prepared_transactions, or use --set sinks.0.postgres.two_phase=off", stage.ErrBusy, err)
	case notSupported:
		return permanent{fmt.Errorf("%v; use --set sinks.0.postgres.two_phase=off", err)}
	}
	return err
}

func (w *writer) Discard(ctx context.Context) error {
	w.close()
	if w.file != nil {
		return w.file.Discard()
	}
	if w.gid != "" { // only the reply may have been lost
		return w.finishPrepared(ctx, "ROLLBACK PREPARED", w.gid)
	}
	return nil
}
