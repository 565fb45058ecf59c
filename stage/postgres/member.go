package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// memberFeatures are the methods of sink that a member exposes. Embedding this interface instead of
// *sink hides the other optional interfaces of a single table.
type memberFeatures interface {
	ledger
	CheckSchema(ctx context.Context, schema *columnar.Schema) error
	stage.Replacer
	features.Replaceable
	features.Revoker
	stage.Reviewer
	stage.Droppable
	stage.Populated
}

// member is an appended or replaced table in a job of many tables. It only stages its rows in a
// spool file. The set's root then loads the files of all members in one transaction.
type member struct {
	memberFeatures
	table  *sink        // the sink behind memberFeatures
	staged atomic.Value // the receipt of the artifact that this process has staged in a first attempt
}

var _ stage.Table = (*member)(nil)

// RestageRows implements stage.Table. The rebuilt file gets a receipt of its own, because no transaction
// that has loaded the lost one can commit any more.
func (m *member) RestageRows(ctx context.Context, a runstate.Artifact, schema *columnar.Schema, _ runstate.Handle) (stage.Writer, error) {
	return m.Open(ctx, a, schema)
}

// Open implements stage.Stager. It matches the source's columns with the table's, and creates a
// spool file.
func (m *member) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	fields, err := m.table.writableFields(ctx, m.table.lookup, schema)
	w := &spoolWriter{member: m, artifact: a, fields: fields}
	if err == nil {
		w.types = typesOf(columnsOf(w.fields))
		w.file, err = m.table.spool.Create(a)
	}
	if err != nil {
		return nil, m.table.explain(ctx, err, 0)
	}
	return w, nil
}

// Publish checks that the root has committed the artifact, and removes the spool file. It never
// loads the file, because loading one table alone would break the set's atomicity.
func (m *member) Publish(ctx context.Context, h runstate.Handle) error {
	switch committed, err := m.table.hasReceipt(ctx, h); {
	case err != nil:
		return err
	case !committed:
		return fmt.Errorf("the transaction that loads %s and the other tables has not committed", m.table.name)
	}
	return m.table.spool.Remove(h)
}

// Sweep removes a run's spool files, except those of the live handles.
func (m *member) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	leave, err := m.table.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return m.table.spool.Sweep(run, live)
}

// hasReceipt reports whether an artifact has been committed. It returns stage.ErrForeign if a
// different artifact has been committed under the same name.
func (s *sink) hasReceipt(ctx context.Context, h runstate.Handle) (bool, error) {
	a, p, err := s.decode(h)
	if err != nil {
		return false, err
	}

	receipt, err := s.receipt(ctx, a)
	if receipt != "" && receipt != p.Receipt {
		return false, stage.ErrForeign
	}
	return receipt != "", err
}

// spoolWriter is the stage.Writer that writes a member's rows to a spool file. It needs no
// connection.
type spoolWriter struct {
	*member
	artifact runstate.Artifact
	fields   []field
	types    tupleTypes // nil if the rows are encoded as text
	hasText  bool       // some binary rows contain a value as text
	file     *spool.Writer
	parts    sync.Pool // appended parts, for reuse
}

// NewPart returns an empty buffer that encodes rows for the table.
func (w *spoolWriter) NewPart() format.Part { return newPart(&w.parts, w.fields, w.types) }

// Append writes a part's rows to the spool file, and recycles the part.
func (w *spoolWriter) Append(_ context.Context, encoded format.Part) error {
	p := encoded.(*part)
	if !p.fits(w.fields) {
		return fmt.Errorf("the columns of %s changed during the load", w.table.name)
	}
	defer w.parts.Put(p)

	w.hasText = w.hasText || p.hasText
	return w.file.Append(&p.records)
}

func (w *spoolWriter) Size() int64 { return w.file.Size() }

// Prepare makes the spool file durable, and returns a handle with all that the root needs to load
// it.
func (w *spoolWriter) Prepare(context.Context) (runstate.Handle, error) {
	h, err := w.file.Prepare()
	if err != nil {
		return runstate.Handle{}, err
	}

	t := w.table
	p := payload{ID: t.id, Receipt: newReceipt(w.artifact, h.Digest), Mode: t.Mode, Scope: t.ReplaceWhere,
		Spooled: true, Types: w.types, HasText: w.hasText}
	for _, f := range w.fields {
		p.Columns = append(p.Columns, f.name)
	}

	// Unless its receipt is recorded here, the root treats an artifact as resumed, and checks a
	// replace more strictly against newer runs.
	if w.artifact.Attempt <= 1 {
		w.staged.Store(p.Receipt)
	}

	h.Place, h.Backend = t.to, backendName
	h.Payload, err = json.Marshal(p)
	return h, err
}

func (w *spoolWriter) Discard(context.Context) error { return w.file.Discard() }
