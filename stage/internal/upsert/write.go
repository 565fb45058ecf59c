package upsert

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// This file stages rows. They are validated, encoded and written to spool files, one per artifact.
// The table receives them after the commit decision; see publish.go. A JointLoad or Mirror writes
// them earlier, in a transaction that commits only after the decision.

// Source returns the columns of a schema that the table stores, and the positions of the primary key
// among them. It returns stage.ErrRefused if the schema does not suit the primary key.
func (s Settings) Source(schema *columnar.Schema) (Source, error) {
	source := Source{Columns: slices.Clone(schema.Columns)}
	if !s.readsRowKind() {
		return source, nil
	}

	source.Columns = slices.DeleteFunc(source.Columns, s.describesChange)
	numbers := columnar.Numbers(source.Columns)
	for _, name := range s.PrimaryKey {
		source.Key = append(source.Key, numbers[name])
	}

	return source, stage.Refuse(errors.Join(stage.CheckChangelog(schema.Columns, s.PrimaryKey)...))
}

// isRowKind reports whether c is the column that says if a row is an insert, update or delete.
func isRowKind(c columnar.Column) bool { return c.Name == stage.RowKind }

// readsRowKind reports whether the rows are changes, as opposed to rows to append.
func (s Settings) readsRowKind() bool { return len(s.PrimaryKey) > 0 || s.Changes }

// describesChange reports whether a column describes a change, such as its kind or its position in
// the source's log, and so is not stored in the table.
func (s Settings) describesChange(c columnar.Column) bool {
	if s.readsRowKind() && isRowKind(c) {
		return true
	}
	return s.Changes && changecolumn.Is(c.Name)
}

// encoding says how the rows of one schema become spool records. It is the connector's Layout, with
// column indexes that refer to the whole schema.
type encoding struct {
	Columns
	schema  []columnar.Column
	fields  []Field        // the key's fields, then the values'; Field.Source is an index in schema
	rowKind int            // index of the row kind column in schema, or -1
	version int            // position of the version column among the values, from 1, or 0
	check   func(Op) error // Layout.Check; may be nil
	changes bool           // the rows are captured changes for a Mirror
}

// encodingOf returns the encoding of a schema for this table. With create, it first creates a
// missing table. The result is cached, so that all writers share it.
func (s *Sink) encodingOf(ctx context.Context, schema *columnar.Schema, create bool) (*encoding, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.encoding != nil && reflect.DeepEqual(s.encoding.schema, schema.Columns) {
		return s.encoding, nil
	}

	source, err := s.cfg.Source(schema)
	if err != nil {
		return nil, err
	}
	var layout Layout
	err = s.guarded(ctx, func() (err error) {
		layout, err = s.store.Layout(ctx, source, create)
		return err
	})
	if err != nil {
		return nil, err
	}

	e := &encoding{
		schema:  schema.Columns,
		fields:  slices.Concat(layout.Key, layout.Values),
		rowKind: -1,
		check:   layout.Check,
		changes: s.cfg.Changes,
	}
	if s.cfg.readsRowKind() {
		e.rowKind = slices.IndexFunc(e.schema, isRowKind)
	}

	// The connector has seen only the stored columns. Translate its indexes to those of the schema,
	// which also has the columns that describe a change.
	var schemaIndexes []int
	for i, c := range e.schema {
		if !s.cfg.describesChange(c) {
			schemaIndexes = append(schemaIndexes, i)
		}
	}
	var names []string
	for i, f := range e.fields {
		names = append(names, f.Name)
		e.fields[i].Source = schemaIndexes[f.Source]
	}

	e.Key, e.Values = names[:len(layout.Key)], names[len(layout.Key):]
	if e.version, err = s.cfg.Version(e.Columns); err != nil {
		return nil, err
	}

	s.encoding = e
	return e, nil
}

// CheckSchema implements stage.Table. It checks that the table can store the schema, after
// creating the table if create_table is set. It also notes whether the table was last written by a
// host whose clock was ahead.
func (s *Sink) CheckSchema(ctx context.Context, schema *columnar.Schema) error {
	var c claim
	if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
		return err
	}

	// Exports are ordered by the start time in their IDs, and a newer one supersedes this run.
	// Exempt an export whose ID is from the future, which proves a wrong clock. Any other ID may
	// belong to a run that really overtook this one while it was opening its source.
	if c.newest().Began().After(s.cfg.Now()) {
		s.mu.Lock()
		s.futureExport = c.newest()
		s.mu.Unlock()
	}

	_, err := s.encodingOf(ctx, schema, s.cfg.CreateTable)
	return err
}

// Open implements stage.Stager. It returns a writer for a new spool file.
func (s *Sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	// During its first attempt, a replace does not give way to newer appends and upserts; see
	// overtaker.
	if a.Attempt <= 1 {
		s.mu.Lock()
		s.firstAttempt = a.Run
		s.mu.Unlock()
	}

	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

// RestageRows implements stage.Table. It returns a writer that must reproduce the lost spool
// file byte for byte. Open passes a zero handle, for a file that has nothing to reproduce.
func (s *Sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	e, err := s.stagingEncoding(ctx, schema)
	if err != nil {
		return nil, err
	}

	// Older releases did not mark update_after rows. A file of theirs must be rebuilt without the
	// marks, or its digest would differ.
	isNewFile := lost.Digest == ""
	w := &writer{
		ctx:          ctx,
		sink:         s,
		encoding:     e,
		wantDigest:   lost.Digest,
		marksUpdates: e.rowKind >= 0 && (isNewFile || marksUpdates(lost)),
		bulkTypes:    bulkTypes(e.fields),
	}

	err = s.guarded(ctx, func() (err error) {
		w.file, err = s.spool.Create(a)
		return err
	})
	if err != nil {
		return nil, err
	}
	return w, nil
}

// stagingEncoding returns the encoding of a schema for a run that has already begun. If the table is
// missing or unsuitable, the error is also a stage.ErrUnpublishable, which aborts the run.
func (s *Sink) stagingEncoding(ctx context.Context, schema *columnar.Schema) (*encoding, error) {
	e, err := s.encodingOf(ctx, schema, false)
	if errors.Is(err, stage.ErrRefused) {
		err = cause.Tag(err, stage.ErrUnpublishable)
	}
	return e, err
}

// writer is the stage.Writer that writes one artifact to a spool file.
type writer struct {
	ctx      context.Context // for Field.Verify, because Part.Encode takes none
	sink     *Sink
	encoding *encoding
	file     *spool.Writer

	wantDigest   string // the digest that a rebuilt file must have; "" for a new file
	marksUpdates bool   // the records distinguish update_after from insert; see markAfter

	// A mirror's copy of a whole table is encoded for bulk insertion if the connector supports that.
	// bulkTypes then has each field's BulkType, and hasBulk says whether the file has any such row.
	bulkTypes []string
	hasBulk   bool

	pairs   pairing // finds the update_before rows that still wait for their update_after
	tracked int64   // the number of rows that pairs has seen
	trial   *trial  // the transaction in which Sift tries rows; nil until its first call

	early *earlyStart // nil unless a mirror may load the file while it is written
}

// NewPart implements stage.Writer. It returns an empty part, into which a worker encodes rows.
func (w *writer) NewPart() format.Part {
	p, ok := w.sink.parts.Get().(*part)
	if !ok {
		p = &part{}
	}

	// A part from the pool keeps its memory, but nothing else from its last use.
	p.out.Reset()
	p.ctx = w.ctx
	p.encoding = w.encoding
	p.marksUpdates = w.marksUpdates
	p.isUpdateAfter = false
	p.hasBefore = false
	p.unchanged = nil
	p.allowsBulk = w.bulkTypes != nil
	p.inBulk = false
	p.hasBulk = false
	return p
}

// Append implements stage.Writer. It writes a part's records to the spool file, and returns the part
// to the pool.
func (w *writer) Append(ctx context.Context, encoded format.Part) error {
	defer w.sink.parts.Put(encoded)

	p := encoded.(*part)
	w.hasBulk = w.hasBulk || p.hasBulk
	if err := w.track(p); err != nil {
		return err
	}

	return w.sink.guarded(ctx, func() error {
		if err := w.file.Append(&p.out); err != nil {
			return err
		}
		w.early.appended(w)
		return nil
	})
}

// Size implements stage.Writer. It returns the size of the spool file in bytes.
func (w *writer) Size() int64 { return w.file.Size() }

// Prepare implements stage.Writer. It makes the spool file durable and returns its handle. It
// returns stage.ErrNotReproduced if a rebuilt file differs from the lost one.
func (w *writer) Prepare(ctx context.Context) (h runstate.Handle, err error) {
	w.release()
	if w.wantDigest != "" && w.wantDigest != w.file.Digest() {
		return h, stage.ErrNotReproduced
	}

	s := w.sink
	err = s.guarded(ctx, func() (err error) {
		h, err = w.file.Prepare()
		return err
	})

	// Another process may apply the file, so the handle says which table the records are for and how
	// they are encoded.
	p := payload{Identity: s.Identity(), Columns: w.encoding.Columns, MarksUpdates: w.marksUpdates}
	if w.hasBulk {
		p.BulkTypes = w.bulkTypes
	}
	h.Place = s.cfg.Place.To
	h.Backend = s.cfg.Backend
	h.Payload = marshal(p)

	w.early.prepared(h)
	return h, err
}

// Discard implements stage.Writer. It deletes the spool file.
func (w *writer) Discard(context.Context) error {
	w.release()
	w.early.discarded()
	return w.file.Discard()
}

// release frees what is needed only while rows are appended: the temporary file that tracks update
// pairs, and the trial transaction, which is rolled back. Either may be absent.
func (w *writer) release() {
	w.pairs.waiting.close()
	w.trial.end()
	w.trial = nil
}
