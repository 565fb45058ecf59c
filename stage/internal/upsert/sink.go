package upsert

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// Config describes a sink.
type Config struct {
	Settings
	Place   stage.Place
	Backend string
	Prefix  string    // starts the identity, such as "db:mysql:"; the sink that sorts first stores commit records
	Random  io.Reader // generates the ID of a new table
	Atomic  bool      // Table.Apply is one transaction

	// CheckedID is the table's ID if the store has read it, and checks it with every request.
	CheckedID []byte

	BatchBytes int              // a batch ends once it is this large; 0 means 4 MiB
	Now        func() time.Time // nil means time.Now
	Watch      time.Duration    // a claim holder without progress for this long is dead; 0 means 3 s
}

// Sink is an open table. A connector embeds it to add optional interfaces such as stage.Warner.
type Sink struct {
	cfg   Config
	store Store
	id    []byte                 // the table's random ID, stored as stage.IDNote
	spool spool.Dir              // where encoded rows wait until the run commits
	gate  stage.Gate             // stops calls once the sink is closed
	parts sync.Pool              // holds *part values for reuse
	name  atomic.Pointer[string] // Traits.Name, once it is known

	mu       sync.Mutex // guards the fields below
	encoding *encoding  // cached by encodingOf

	// futureExport is an export that had already committed when this process began a run, although
	// its ID says that it began later. Its host's clock was ahead, so it does not count as newer.
	futureExport runstate.Token

	// listing caches the list of files of the run named by listed. That list never changes.
	listed  runstate.Token
	listing []File

	firstAttempt runstate.Token // the run whose first attempt this process has staged
}

var _ interface {
	stage.Table
	stage.Claimer
	stage.GroupPublisher
	stage.Replacer
	features.Retractor
	features.NoteReplacer
} = (*Sink)(nil)

// Open reads the table's ID, which it first stores if create is set. It closes the store on failure.
func Open(ctx context.Context, cfg Config, store Store, create bool) (*Sink, error) {
	cfg.BatchBytes = cmp.Or(cfg.BatchBytes, batchBytes)
	cfg.Watch = cmp.Or(cfg.Watch, 3*time.Second)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	var err error
	id := cfg.CheckedID
	if id == nil {
		id, err = store.Get(ctx, stage.IDNote)
	}
	if err == nil && id == nil && create {
		id = make([]byte, 12)
		if _, err = io.ReadFull(cfg.Random, id); err == nil {
			err = store.Swap(ctx, Swap{Name: stage.IDNote, New: id})
		}
		if errors.Is(err, ErrConflict) { // another process has stored an ID first
			id, err = store.Get(ctx, stage.IDNote)
		}
	}
	if err == nil && id == nil {
		err = fmt.Errorf("nothing has been written to %s: %w", cfg.Table, fs.ErrNotExist)
	}
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}

	s := &Sink{cfg: cfg, store: store, id: id}
	s.spool = spool.At(cfg.Place, s.Identity())
	return s, nil
}

// Identity implements stage.Sink.
func (s *Sink) Identity() string { return s.cfg.Prefix + hex.EncodeToString(s.id) }

// Close implements stage.Sink.
func (s *Sink) Close() error { return errors.Join(s.gate.Close(), s.store.Close()) }

// guarded runs f unless the sink is closed. Calls must not be nested.
func (s *Sink) guarded(ctx context.Context, f func() error) error {
	leave, err := s.gate.Enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return f()
}

// get reads a metadata record, and returns nil if it is absent. If the table's ID is gone or
// different too, the destination has been replaced, and get returns stage.ErrElsewhere instead.
func (s *Sink) get(ctx context.Context, name string) (data []byte, err error) {
	err = s.guarded(ctx, func() (err error) {
		if data, err = s.store.Get(ctx, name); err != nil || data != nil || s.cfg.CheckedID != nil {
			return err
		}

		id, err := s.store.Get(ctx, stage.IDNote)
		if err == nil && !slices.Equal(id, s.id) {
			return stage.ErrElsewhere
		}
		return err
	})

	// Callers take fs.ErrNotExist to mean that a note is absent. A connection error, such as a
	// missing Unix socket, must not pass for that.
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New(err.Error())
	}
	return data, err
}

// load decodes a metadata record into v, and returns its bytes for use as Swap.Old. If the record
// does not exist, it returns nil and leaves v unchanged.
func (s *Sink) load(ctx context.Context, name string, v any) ([]byte, error) {
	data, err := s.get(ctx, name)
	if err != nil || data == nil {
		return nil, err
	}

	if err := json.Unmarshal(data, v); err != nil {
		return nil, fmt.Errorf("decode the metadata record %s: %w", name, err)
	}
	return data, nil
}

// swap performs a compare-and-swap of a metadata record, unless the sink is closed.
func (s *Sink) swap(ctx context.Context, swap Swap) error {
	return s.guarded(ctx, func() error { return s.store.Swap(ctx, swap) })
}

// marshal encodes a metadata record as JSON.
func marshal(record any) []byte {
	data, _ := json.Marshal(record) // cannot fail: records hold only strings, integers and booleans
	return data
}

// untilSwapped calls f, a read-modify-write of metadata, again for as long as it loses a race with
// another process and returns ErrConflict.
func untilSwapped(f func() error) error {
	for {
		if err := f(); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// PutNote implements stage.Notes. It returns fs.ErrExist if the note exists already.
func (s *Sink) PutNote(ctx context.Context, name string, data []byte) error {
	if err := stage.CheckNote(name); err != nil {
		return err
	}

	err := s.swap(ctx, Swap{Name: name, New: append([]byte{}, data...)})
	if errors.Is(err, ErrConflict) {
		return fmt.Errorf("%s: %w", name, fs.ErrExist)
	}
	return err
}

// Note implements stage.Notes.
func (s *Sink) Note(ctx context.Context, name string) ([]byte, error) {
	data, err := s.get(ctx, name)
	if err == nil && data == nil {
		err = fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return data, err
}

// list returns the names of the metadata records that start with prefix, sorted and distinct.
func (s *Sink) list(ctx context.Context, prefix string) (names []string, err error) {
	err = s.guarded(ctx, func() (err error) {
		names, err = s.store.List(ctx, prefix)
		return err
	})

	slices.Sort(names)
	return slices.Compact(names), err
}

// MarksWithPrefix implements stage.MarkLister. Marks are the records that decide a run's commit.
func (s *Sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.list(ctx, prefix)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, stage.Hidden+"/")
	}
	return stage.Marks(names), err
}

// Manifests implements stage.Sink.
func (s *Sink) Manifests(ctx context.Context) ([]string, error) {
	names, err := s.list(ctx, "")
	return stage.Manifests(names, nil), err
}

// Sweep implements stage.Sink. It removes the run's spool files, except those in live.
func (s *Sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return s.guarded(ctx, func() error { return s.spool.Sweep(run, live) })
}
