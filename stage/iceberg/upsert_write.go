//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func (s upsertSink) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	return s.RestageRows(ctx, a, schema, runstate.Handle{})
}

func (s upsertSink) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, lost runstate.Handle) (stage.Writer, error) {
	data, err := s.newWriter(ctx, a, schema, lost)
	if err != nil {
		return nil, err
	}

	w := &upsertWriter{writer: data, columns: s.changeColumns(schema, data.layout), keyFile: &openFile{hasher: runstate.NewHasher()}}
	if lost.Digest != "" {
		if err := json.Unmarshal(lost.Payload, &w.lost); err != nil {
			return nil, err
		}
	}

	a.Ext = data.extension("keys")
	w.keyFile.dir = data.dir
	if location := s.workDir(dataDir(s.opened)); location != dataDir(s.opened) {
		w.keyFile.dir = s.notes
		w.keysDir = location
	}
	w.keyFile.ByteWriter, err = w.keyFile.dir.Create(ctx, a)
	if err != nil {
		return nil, fmt.Errorf("stage %s: %w", a.Name(), err)
	}
	return w, nil
}

// upsertWriter stages the upserted rows as data files, and every row's key in a key file.
type upsertWriter struct {
	*writer
	columns   *changeColumns
	lost      payload // of the artifact that is rebuilt
	keyFile   *openFile
	keysDir   string // see keyFile.Dir
	truncates int
	skipped   bool // a row is in no data file
	inPair    bool
}

func (w *upsertWriter) NewPart() format.Part {
	return &upsertPart{changeReader: newChangeReader(w.columns), data: w.writer.NewPart().(*part)}
}

func (w *upsertWriter) Size() int64 { return w.writer.Size() + w.keyFile.size }

// InPair implements stage.Pairer for adjacent rows.
func (w *upsertWriter) InPair() bool { return w.inPair }

func (w *upsertWriter) Append(ctx context.Context, encoded format.Part) error {
	p := encoded.(*upsertPart)
	if p.rows == 0 {
		return nil
	}

	w.keyFile.rows += p.rows
	w.keyFile.size += int64(len(p.records))
	w.truncates += p.truncates
	w.skipped = w.skipped || p.skipped
	w.inPair = p.inPair
	if _, err := io.MultiWriter(w.keyFile, w.keyFile.hasher, &w.keyFile.content).Write(p.records); err != nil {
		return fmt.Errorf("write the keys of %s: %w", w.artifact.Name(), err)
	}
	return w.unlocated(w.writer.Append(ctx, p.data))
}

// unlocated removes the row number from an error if it would be wrong. It counts only the rows of the
// data files, which omit deletes and truncates.
func (w *upsertWriter) unlocated(err error) error {
	if e, ok := errors.AsType[*stage.RowError](err); ok && w.skipped {
		e.Row, e.Err.Row = 0, 0
	}
	return err
}

// Prepare returns a handle whose digest and size cover only the data files, which verify can read later.
// The key file's own are in the payload.
func (w *upsertWriter) Prepare(ctx context.Context) (runstate.Handle, error) {
	if w.lost.Keys != nil && w.lost.Keys.Digest != w.keyFile.hasher.Digest() {
		return runstate.Handle{}, stage.ErrNotReproduced
	}

	if err := w.finish(ctx, w.keyFile); err != nil {
		return runstate.Handle{}, err
	}
	keys := &keyFile{Handle: w.keyFile.staged.Handle, Fields: fieldIDs(w.keyFields), Truncates: w.truncates, Dir: w.keysDir}
	h, err := w.prepare(ctx, keys)
	h.Rows = keys.Rows
	return h, w.unlocated(err)
}

func (w *upsertWriter) Discard(ctx context.Context) error {
	return errors.Join(w.writer.Discard(ctx), w.discard(ctx, w.keyFile))
}

// upsertPart encodes consecutive changes.
type upsertPart struct {
	*changeReader
	data      *part
	records   []byte // of the key file
	rows      int64
	truncates int
	skipped   bool
}

func (p *upsertPart) End() error  { return p.data.End() }
func (p *upsertPart) Size() int64 { return p.data.Size() + int64(len(p.records)) }

func (p *upsertPart) Encode(b *columnar.Batch) error {
	if err := p.read(b); err != nil {
		return err
	}
	upserts := p.upserts(b)
	if err := p.data.Encode(upserts); err != nil {
		return p.atSourceRow(err)
	}

	p.rows += int64(b.Rows)
	p.skipped = p.skipped || upserts.Rows < b.Rows

	// Write a record for each row, and one before an upsert whose partition differs from the last.
	keys := newRowKeys(&p.key.cast, p.key.stored.Columns)
	targets := p.data.targets
	partition := int32(-1)
	for row, kind := range p.kinds {
		key, null := keys.next()
		switch {
		case kind == truncateRecord:
			p.truncates++
		case null != "":
			return format.AtRow(stage.NullKey(null), row)
		case kind == upsertRecord && len(targets) > 0: // one target may stand for all rows
			if targets[0] != partition {
				partition = targets[0]
				p.records = appendRecord(p.records, partitionRecord, []byte(p.data.Key(partition)))
			}
			targets = targets[1:]
		}
		p.records = appendRecord(p.records, kind, key)
	}
	return nil
}
