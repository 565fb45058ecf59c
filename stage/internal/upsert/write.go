package upsert

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// Source validates a schema against the primary key.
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

func isRowKind(c columnar.Column) bool { return c.Name == stage.RowKind }

// readsRowKind reports whether the rows are changes, as opposed to rows to append.
func (s Settings) readsRowKind() bool { return len(s.PrimaryKey) > 0 || s.Changes }

// describesChange reports whether a column describes a change, and so is not stored.
func (s Settings) describesChange(c columnar.Column) bool {
	if s.readsRowKind() && isRowKind(c) {
		return true
	}
	return s.Changes && changecolumn.Is(c.Name)
}

// encoding is a Layout bound to a schema.
type encoding struct {
	Columns
	schema  []columnar.Column
	fields  []Field // key, then values; Source is an index in schema
	rowKind int     // index in schema, or -1
	version int     // position among the values, from 1, or 0
	check   func(Op) error
	changes bool // see Settings
}

// encodingOf caches the encoding, so that all writers share it.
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

// CheckSchema implements stage.SchemaChecker.
func (s *Sink) CheckSchema(ctx context.Context, schema *columnar.Schema) error {
	var c claim
	if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
		return err
	}
	// Only an ID from the future proves a wrong clock. Any other may be of a run that overtook this
	// one while it was opening its source.
	if c.newest().Began().After(s.cfg.Now()) {
		s.mu.Lock()
		s.futureExport = c.newest()
		s.mu.Unlock()
	}
	_, err := s.encodingOf(ctx, schema, s.cfg.CreateTable)
	return err
}

// Open implements stage.Stager.
func (s *Sink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	if a.Attempt <= 1 {
		s.mu.Lock()
		s.firstAttempt = a.Run
		s.mu.Unlock()
	}
	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

// RestageRows implements stage.RowRestager.
func (s *Sink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	e, err := s.stagingEncoding(ctx, schema)
	if err != nil {
		return nil, err
	}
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

// stagingEncoding is encodingOf for a run that has begun, which an unsuitable table aborts.
func (s *Sink) stagingEncoding(ctx context.Context, schema *columnar.Schema) (*encoding, error) {
	e, err := s.encodingOf(ctx, schema, false)
	if errors.Is(err, stage.ErrRefused) {
		err = fmt.Errorf("%w%.0w", err, stage.ErrUnpublishable)
	}
	return e, err
}

// writer spools one artifact.
type writer struct {
	ctx          context.Context // for Field.Verify, because Part.Encode takes none
	sink         *Sink
	encoding     *encoding
	file         *spool.Writer
	wantDigest   string   // that a rebuilt artifact must have
	marksUpdates bool     // see marksUpdates
	bulkTypes    []string // for the rows of a copy, if any
	hasBulk      bool
	pairs        pairing
	tracked      int64 // rows
	trial        *trial
}

func (w *writer) NewPart() format.Part {
	p, ok := w.sink.parts.Get().(*part)
	if !ok {
		p = &part{}
	}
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

func (w *writer) Append(ctx context.Context, encoded format.Part) error {
	defer w.sink.parts.Put(encoded)
	p := encoded.(*part)
	w.hasBulk = w.hasBulk || p.hasBulk
	if err := w.track(p); err != nil {
		return err
	}
	return w.sink.guarded(ctx, func() error { return w.file.Append(&p.out) })
}

func (w *writer) Size() int64 { return w.file.Size() }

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
	p := payload{Identity: s.Identity(), Columns: w.encoding.Columns, MarksUpdates: w.marksUpdates}
	if w.hasBulk {
		p.BulkTypes = w.bulkTypes
	}
	h.Place = s.cfg.Place.To
	h.Backend = s.cfg.Backend
	h.Payload = p.encode()
	return h, err
}

func (w *writer) Discard(context.Context) error {
	w.release()
	return w.file.Discard()
}

// release frees what only the appending of rows needs.
func (w *writer) release() {
	w.pairs.waiting.close()
	w.trial.end()
	w.trial = nil
}
