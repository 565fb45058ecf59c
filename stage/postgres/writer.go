package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// writer is the stage.Writer of a single appended or replaced table. It sends the rows of one
// artifact into a transaction as they arrive. In the end, it either prepares that transaction, or
// keeps it open with a spool file, a copy of the rows from which the load can be replayed.
type writer struct {
	*load
	sifter *sifter       // set once Sift is loading the rows
	file   *spool.Writer // nil if the transaction will be prepared
	digest *runstate.Hasher
	handle runstate.Handle // Digest is preset for a rebuild
	gid    string          // set once PREPARE TRANSACTION has been sent
}

var errEnded = errors.New("the transaction has already ended")

// Open implements stage.Stager. It begins the transaction that loads a new artifact.
func (s *sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.newWriter(ctx, a, schema, payload{ID: s.id, Mode: s.Mode, Scope: s.ReplaceWhere}, "")
}

// RestageRows implements stage.Table. It begins a rebuild, which loads the rows of a lost
// artifact from the source again, under the same receipt.
func (s *sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	_, p, err := s.decode(lost)
	if err != nil {
		return nil, err
	}
	return s.newWriter(ctx, a, schema, p, lost.Digest)
}

// newWriter begins a load and maps the source's columns to the table. For a rebuild, p and digest
// are those of the lost artifact; otherwise digest is "".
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

// mapColumns matches the source's columns with the table's, and chooses between a binary and a text
// COPY. The load's lock keeps the table's definition from changing afterwards.
func (l *load) mapColumns(ctx context.Context, schema *columnar.Schema) (err error) {
	l.fields, err = l.writableFields(ctx, lookupOn(l.conn), schema)
	for _, f := range l.fields {
		l.payload.Columns = append(l.payload.Columns, f.name)
	}

	if !l.needsText {
		l.payload.Types = typesOf(columnsOf(l.fields))
	}
	l.binary = l.payload.Types != nil
	return err
}

// encodeAs makes a rebuild encode its rows with the original's types, so that the digests can match
// even if the table's columns have other types by now.
func (l *load) encodeAs(types tupleTypes) {
	l.binary = !l.needsText && types.suit(columnsOf(l.fields))
	l.payload.Types = types

	for i := range min(len(types), len(l.fields)) {
		if f := &l.fields[i]; f.tupleType() != types[i] {
			f.base, f.array = strings.CutSuffix(types[i], arraySuffix)
			f.kind = kinds[f.base]
			f.direct = false
		}
	}
}

// writableFields returns a field for each source column whose table column is not generated. It
// fails if that leaves none.
func (s *sink) writableFields(ctx context.Context, lookup lookupFunc, schema *columnar.Schema) ([]field, error) {
	matched, err := s.match(ctx, lookup, schema.Columns)
	if err != nil {
		return nil, err
	}

	fields := s.withOptions(newFields(schema.Columns, matched))
	if len(fields) == 0 {
		return nil, permanent{fmt.Errorf("the source has none of the writable columns of %s", s.name)}
	}
	return fields, nil
}

// NewPart returns an empty buffer that encodes rows for the table.
func (w *writer) NewPart() format.Part { return newPart(&w.parts, w.fields, w.payload.Types) }

// Append sends a part's rows to the server and to the spool file, if any, and recycles the part. It
// sends nothing to the server if Sift has loaded the rows, if the artifact is already committed, or
// if a later replace has superseded it. The rows are still spooled, hashed and counted. An error
// rolls back the transaction.
func (w *writer) Append(ctx context.Context, encoded format.Part) error {
	if w.conn == nil {
		return errEnded
	}
	p := encoded.(*part)
	if !p.fits(w.fields) {
		return w.fail(ctx, fmt.Errorf("the columns of %s changed during the load", w.name))
	}

	var err error
	if w.sifter == nil { // otherwise Sift has already loaded these rows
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

// Prepare makes the load durable without committing it, and returns its handle. A rebuild fails
// with stage.ErrNotReproduced unless its rows are those of the original.
func (w *writer) Prepare(ctx context.Context) (_ runstate.Handle, err error) {
	switch digest := w.digest.Digest(); {
	case w.conn == nil:
		err = errEnded
	case w.rows != w.handle.Rows && !w.committed && !w.superseded:
		err = fmt.Errorf("%d rows were loaded into %s, but %d were appended", w.rows, w.name, w.handle.Rows)
	case w.handle.Digest == "": // a new artifact, not a rebuild
		w.handle.Digest = digest
		w.payload.Receipt = newReceipt(w.artifact, digest)
	case w.handle.Digest != digest:
		err = stage.ErrNotReproduced
	}

	if err == nil {
		w.handle.Payload, err = json.Marshal(w.payload)
	}
	if err == nil {
		err = w.prepare(ctx)
	}
	if err != nil {
		return runstate.Handle{}, w.fail(ctx, err)
	}
	return w.handle, nil
}

// prepare completes the load. It then makes the spool file durable and keeps the transaction open
// or, without a spool file, runs PREPARE TRANSACTION.
func (w *writer) prepare(ctx context.Context) error {
	if err := w.complete(ctx); err != nil {
		return err
	}

	// A receipt with this name exists already. Inspect tells whether it is this artifact's.
	if w.committed {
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

	// The cause is formatted with %v and not wrapped, so that fail does not classify it again.
	switch sqlState(err) {
	case outOfMemory:
		return advice.Errorf("%w: %v; raise max_prepared_transactions, or use %s",
			stage.ErrBusy, err, advice.ConnectorValue("postgres", "two_phase", "off"))
	case notSupported:
		return permanent{advice.Errorf("%v; use %s", err, advice.ConnectorValue("postgres", "two_phase", "off"))}
	}
	return err
}

// Discard rolls back the transaction and removes the spool file, if any.
func (w *writer) Discard(ctx context.Context) error {
	w.close()
	if w.file != nil {
		return w.file.Discard()
	}

	// A PREPARE TRANSACTION that seemed to fail may have lost only its reply.
	if w.gid != "" {
		return w.finishPrepared(ctx, "ROLLBACK PREPARED", w.gid)
	}
	return nil
}
