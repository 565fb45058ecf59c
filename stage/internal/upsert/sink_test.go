package upsert

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// memory is the weakest store allowed: a set of keys whose writes are ordered only by timestamp.
type memory struct {
	Store
	records map[string][]byte
	written map[string]int64
	present map[string]bool
	step    func() // called before each operation
}

func (m *memory) Get(_ context.Context, name string) ([]byte, error) {
	m.step()
	return bytes.Clone(m.records[name]), nil
}

func (m *memory) Swap(_ context.Context, s Swap) error {
	m.step()
	if !bytes.Equal(m.records[s.Name], s.Old) {
		return ErrConflict
	}
	m.records[s.Name] = s.New
	return nil
}

func (m *memory) Layout(_ context.Context, s Source, _ bool) (Layout, error) {
	return s.Layout([]Field{{Name: "id", Encode: AppendText}}), nil
}

func (m *memory) Table(context.Context, Columns) (Table, error) { return memoryTable{m: m}, nil }

type memoryTable struct {
	Table
	m *memory
}

func (t memoryTable) Apply(ctx context.Context, b Batch) error {
	for _, op := range b.Ops {
		key, _ := op.Key.Next()
		t.m.step()
		if b.Base+op.Seq > t.m.written[string(key)] {
			t.m.written[string(key)], t.m.present[string(key)] = b.Base+op.Seq, !op.Delete
		}
	}
	return t.m.Swap(ctx, b.Receipt)
}

const oldRun, newRun runstate.Token = "20260101t000000z00000000", "20260102t000000z00000000"

var changelog = &columnar.Schema{Columns: []columnar.Column{
	{Name: stage.RowKind, Type: columnar.Type{Kind: columnar.String}}, {Name: "id", Type: columnar.Type{Kind: columnar.String}}}}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}

// twoProcesses returns two sinks of one store, with different batch sizes and a clock that stands still.
func twoProcesses(t *testing.T, dir string) (m *memory, a, b *Sink) {
	m = &memory{records: map[string][]byte{}, written: map[string]int64{}, present: map[string]bool{}, step: func() {}}
	open := func(rows int) *Sink {
		s, err := Open(t.Context(), Config{Settings: Settings{PrimaryKey: []string{"id"}, BatchRows: rows}, Place: stage.Place{Spool: dir},
			Random: rand.Reader, Now: oldRun.Began, Watch: time.Microsecond}, m, true)
		must(t, err)
		return s
	}
	return m, open(2), open(3)
}

// batchOf parses alternating row kinds and keys.
func batchOf(rows string) *columnar.Batch {
	var b columnar.Batch
	b.Reset(changelog.Columns)
	for i, word := range strings.Fields(rows) {
		b.Columns[i%2].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(word))})
		b.Data, b.Rows = append(b.Data, word...), b.Rows+i%2
	}
	return &b
}

// spoolRows stages one file.
func spoolRows(t *testing.T, s *Sink, run runstate.Token, rows string) []runstate.Handle {
	w, err := s.Open(t.Context(), runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}, changelog)
	must(t, err)
	must(t, stage.Write(t.Context(), w, batchOf(rows)))
	h, err := w.Prepare(t.Context())
	must(t, err)
	return []runstate.Handle{h}
}

func commit(t *testing.T, s *Sink, run runstate.Token, handles []runstate.Handle) {
	must(t, s.Claim(t.Context(), run, run, nil))
	must(t, s.PublishAll(t.Context(), handles))
}

func TestStallAtEveryStep(t *testing.T) {
	for stall, steps := 1, 1; stall <= steps; stall++ {
		m, a, b := twoProcesses(t, t.TempDir())
		older := spoolRows(t, a, oldRun, "insert w insert x delete w insert z delete y")
		newer := spoolRows(t, b, newRun, "insert y delete x")
		steps, m.step = 0, func() {
			steps++
			if steps == stall {
				commit(t, b, oldRun, older)
				commit(t, b, newRun, newer)
			}
		}
		commit(t, a, oldRun, older)
		if steps < stall {
			break
		}
		c, err := a.Changes(t.Context(), oldRun)
		if want := map[string]bool{"w": false, "x": false, "y": true, "z": true}; err != nil || !maps.Equal(m.present, want) || c.Upserts+c.Deletes+c.Netted != 5 {
			t.Errorf("step %d: %v, %+v, %v", stall, m.present, c, err)
		}
	}
}

func TestFenceStopsARunningPublisher(t *testing.T) {
	m, a, b := twoProcesses(t, t.TempDir())
	handles := spoolRows(t, a, oldRun, "insert w insert x insert y insert z")
	m.step = func() {
		if m.present["w"] {
			m.step = func() {}
			must(t, b.Fence(t.Context(), handles[0]))
		}
	}
	commit(t, a, oldRun, handles)
	if e, err := a.Inspect(t.Context(), handles[0]); m.present["y"] || e.State != stage.Gone || e.NeverPublished {
		t.Errorf("%v, %+v, %v", m.present, e, err)
	}
}

func TestClaim(t *testing.T) {
	ctx := t.Context()
	m, a, b := twoProcesses(t, t.TempDir())
	must(t, b.Claim(ctx, newRun, newRun, nil))
	if err := a.Claim(ctx, oldRun, oldRun, nil); !errors.Is(err, stage.ErrBusy) {
		t.Errorf("claimed twice: %v", err)
	}
	if holder, err := a.Claimant(ctx, oldRun); err != nil || holder.Run != newRun || !holder.Dead {
		t.Errorf("without progress: %+v, %v", holder, err)
	}
	m.step = func() { m.records[receiptRecord(newRun)] = []byte(rand.Text()) }
	if holder, err := a.Claimant(ctx, oldRun); err != nil || holder.Dead {
		t.Errorf("with progress: %+v, %v", holder, err)
	}
	m.step, m.records[receiptRecord(newRun)] = func() {}, nil
	commit(t, b, newRun, spoolRows(t, b, newRun, "insert x"))
	if err := a.Claim(ctx, oldRun, oldRun, nil); !errors.Is(err, stage.ErrSuperseded) {
		t.Errorf("after a newer run: %v", err)
	}
	// A run that begins now is not superseded by one whose clock was ahead.
	must(t, a.CheckSchema(ctx, changelog))
	must(t, a.Claim(ctx, oldRun, oldRun, nil))
}
