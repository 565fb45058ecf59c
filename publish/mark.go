package publish

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime/debug"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// MarkFormat is the format of commit marks.
const MarkFormat = 1

// Mark is the commit record of a run with an idempotency key. It is stored at the destination and
// holds everything that another process needs to finish the run.
type Mark struct {
	Format     int            `json:"clinkctl_mark"`
	Run        runstate.Token `json:"run"`
	Key        string         `json:"key"`
	Again      int            `json:"again,omitempty"`
	PlanDigest string         `json:"plan_digest"`
	Journal    string         `json:"journal"`   // journal lines up to the last unit; see Settler.Redact
	Manifests  []string       `json:"manifests"` // indexed by sink

	state *runstate.State // replay of Journal
}

// State returns the replayed journal of the mark: a fully staged, undecided run.
func (m *Mark) State() *runstate.State { return m.state }

// RowSinks returns the sinks that identify a key: those that receive rows, or the roots of a run's
// tables. The rejects sink takes no part, because users routinely empty it.
func RowSinks(sinks []stage.Sink, ids []runstate.SinkID) []stage.Sink {
	var rows []stage.Sink
	for i, s := range sinks {
		if ids[i].Stream > 0 {
			break
		}
		if !ids[i].Rejects {
			rows = append(rows, s)
		}
	}
	return rows
}

// MarkName returns the note name of a key's first slot. It does not depend on the order of sinks.
func MarkName(key string, again int, sinks []stage.Sink) string {
	return newSequence(key, again, sinks...).name(0)
}

// FindMark returns the validated, durable mark of a key at exactly the given row sinks, or nil.
func FindMark(ctx context.Context, key string, again int, sinks []stage.Sink) (*Mark, error) {
	last, err := newSequence(key, again, sinks...).last(ctx)
	if err != nil {
		return nil, err
	}
	return last.mark, nil
}

// Fence tombstones the slot of a keyed run whose journal is unusable, so that a stalled owner
// cannot commit it later. If the slot already holds a mark, Fence returns it.
func Fence(ctx context.Context, b *runstate.Begun, rowSinks []stage.Sink) (*Mark, error) {
	s, err := newSequence(b.MarkKey(), b.Again, rowSinks...).putFence(ctx, b.Slot, fence{Run: b.Run})
	return s.mark, err
}

// BadMarkError reports an unreadable mark. Whether the key is committed is then unknown.
type BadMarkError struct {
	Name string
	Err  error
}

func (e *BadMarkError) Error() string {
	if base := runstate.LostBase(e.Err); base != "" {
		return fmt.Sprintf("cannot read commit record %s, because its base plan %s is missing or damaged. "+
			"Restore that from a backup, or delete any damaged copy and run the job with a state that has %s/%s. "+
			"If every copy is lost, move the job's commit records away, and the next run says how to continue",
			e.Name, slotname.BaseNote(e.Name, base), runstate.BasesDir, base)
	}
	return fmt.Sprintf("cannot read commit record %s: %v. Restore it from a backup, or move it away if the destinations hold no output of this key",
		e.Name, e.Err)
}

func (e *BadMarkError) Unwrap() error { return e.Err }

// readMark decodes a mark. See runstate.ParseLinesWith for bases.
func readMark(name string, data []byte, bases runstate.BaseReader) (*Mark, error) {
	var m Mark
	if err := json.Unmarshal(data, &m); err != nil {
		return nil, &BadMarkError{name, err}
	}
	if m.Format < 1 || m.Format > MarkFormat {
		return nil, &BadMarkError{name, fmt.Errorf("its format %d is not supported (expected %d)", m.Format, MarkFormat)}
	}
	state, err := runstate.ParseLinesWith(name, []byte(m.Journal), bases)
	if failed, ok := errors.AsType[*runstate.BaseError](err); ok && failed.Err != nil {
		return nil, err
	}
	if err != nil {
		return nil, &BadMarkError{name, err}
	}
	if err := Gate(state); err != nil {
		return nil, &BadMarkError{name, err}
	}
	m.state = state
	if err := m.check(); err != nil {
		return nil, &BadMarkError{name, err}
	}
	return &m, nil
}

// check verifies that the mark's fields agree with its journal.
func (m *Mark) check() error {
	b := m.state.Begun
	if b.Run != m.Run || b.MarkKey() != m.Key || b.Again != m.Again || b.PlanDigest != m.PlanDigest {
		return fmt.Errorf("its header (run %s, key %q) does not match its journal (run %s, key %q) or plan", m.Run, m.Key, b.Run, b.Key)
	}
	if len(m.Manifests) != len(b.OwnSinks()) {
		return fmt.Errorf("it has %d manifests for %d sinks", len(m.Manifests), len(b.Sinks))
	}
	for _, text := range m.Manifests {
		manifest, err := ReadManifest([]byte(text))
		if err != nil {
			return err
		}
		if manifest.Run != m.Run || manifest.Outcome != runstate.Done {
			return fmt.Errorf("it has a manifest of run %s, outcome %s", manifest.Run, manifest.Outcome)
		}
	}
	return nil
}

// Gate is the coverage check: a run may commit only if its prepared units cover the source exactly
// once at every sink.
// A link of a chain leaves the rest to the next link.
func Gate(s *runstate.State) error {
	if s.Decision == runstate.Abort {
		return errors.New("the run is being aborted")
	}
	return s.Committable()
}

// largeMark is the size of the mark of about 30,000 source files.
const largeMark = 16 << 20

// putMark creates the run's mark with put-if-absent. If the slot then holds exactly what it wrote,
// it returns those bytes and the mark's manifests, which saves decoding the journal again.
func (s *Settler) putMark(ctx context.Context) (stored json.RawMessage, manifests []string, err error) {
	b, q := s.state().Begun, s.key().own()
	m := Mark{Format: MarkFormat, Run: b.Run, Key: b.MarkKey(), Again: b.Again, PlanDigest: b.PlanDigest}
	for i := range b.OwnSinks() {
		_, text, err := manifest(s.state(), i)
		if err != nil {
			return nil, nil, err
		}
		m.Manifests = append(m.Manifests, string(text))
	}
	journal, err := s.redactedJournal()
	if err != nil {
		return nil, nil, err
	}
	data, err := encodeMark(m, journal)
	if err != nil {
		return nil, nil, err
	}
	if err := putBase(ctx, q.home, q.name(b.Slot), b.Base); err != nil {
		return nil, nil, err
	}
	size, digest := len(data), runstate.DigestOf(data)
	if s.stopped() { // the claims may have taken long, and this is the last chance
		return nil, nil, ErrStopped
	}
	if err := q.home.PutNote(ctx, q.name(b.Slot), data); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, nil, fmt.Errorf("write the commit record: %w", err)
	}
	makeRoom(journal.Size()) // data is garbage now
	if stored, err = q.home.Note(ctx, q.name(b.Slot)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("read the commit record: %w", err)
	}
	if len(stored) != size || runstate.DigestOf(stored) != digest {
		return nil, nil, nil
	}
	return stored, m.Manifests, s.withdrawLateMark(ctx)
}

// redactedJournal returns the lines that the run's mark has.
func (s *Settler) redactedJournal() (*io.SectionReader, error) {
	if s.Redact == nil {
		return s.Journal.LinesReader(), nil
	}
	redacted, err := s.Redact(s.state().Begun)
	if err != nil || redacted == s.state().Begun {
		return s.Journal.LinesReader(), err
	}

	lines, err := s.Journal.Lines()
	if err != nil {
		return nil, err
	}
	lines, err = runstate.ReplacePlans(lines, redacted)
	return io.NewSectionReader(bytes.NewReader(lines), 0, int64(len(lines))), err
}

// makeRoom returns free memory to the system before a large allocation, which seldom fits into it.
func makeRoom(size int64) {
	if size > largeMark {
		debug.FreeOSMemory()
	}
}

// copyMark copies the mark to the run's other single-file destinations. A copy decides nothing. It
// lets `replace: ours` recognize the file if the run dies before writing its manifest.
func (s *Settler) copyMark(ctx context.Context, mark any) error {
	q, b := s.key().own(), s.state().Begun
	for h := range s.state().Kept() {
		sink := s.Sinks[h.Sink]
		singleFile := h.As != "" && stage.FolderOf(sink.Identity()) != sink.Identity()
		if !singleFile || sink.Identity() == q.home.Identity() || b.Sinks[h.Sink].Stream > 0 { // a table's next run finds the root
			continue
		}
		if err := putBase(ctx, sink, q.name(b.Slot), b.Base); err != nil {
			return err
		}
		if err := putJSON(ctx, sink, q.name(b.Slot), mark); err != nil {
			return fmt.Errorf("copy the commit record to %s: %w", b.Sinks[h.Sink].To, err)
		}
	}
	return nil
}
