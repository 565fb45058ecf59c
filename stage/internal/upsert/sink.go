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
	Prefix  string // of the identity, such as "db:mysql:"; it ranks the sink as a home for marks
	Random  io.Reader
	Atomic  bool // Table.Apply is one transaction

	BatchBytes int              // a batch ends once it is this large; 0 means 4 MiB
	Now        func() time.Time // nil means time.Now
	Watch      time.Duration    // a claimant without progress for this long is dead; 0 means 3 s
}

// Sink is an open table. A connector embeds it to add optional interfaces such as stage.Warner.
type Sink struct {
	cfg   Config
	store Store
	id    []byte
	spool spool.Dir
	gate  stage.Gate
	parts sync.Pool
	name  atomic.Pointer[string] // Traits.Name, once it is known

	mu           sync.Mutex
	encoding     *encoding
	futureExport runstate.Token // the last export that had committed when this process began a run
	listed       runstate.Token // the run whose files are cached
	listing      []File

	firstAttempt runstate.Token // the run whose first attempt this process has staged
}

var _ interface {
	stage.Sink
	stage.Stager
	stage.RowRestager
	stage.SchemaChecker
	stage.GroupPublisher
	stage.Claimer
	stage.Rewinder
	features.Retractor
	features.NoteReplacer
	stage.Replacer
	stage.Sweeper
	stage.Lister
	stage.MarkLister
	stage.ManifestLister
} = (*Sink)(nil)

// Open reads the table's ID, which it first stores if create is set. It closes the store on failure.
func Open(ctx context.Context, cfg Config, store Store, create bool) (*Sink, error) {
	cfg.BatchBytes = cmp.Or(cfg.BatchBytes, batchBytes)
	cfg.Watch = cmp.Or(cfg.Watch, 3*time.Second)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	id, err := store.Get(ctx, stage.IDNote)
	if err == nil && id == nil && create {
		id = make([]byte, 12)
		if _, err = io.ReadFull(cfg.Random, id); err == nil {
			err = store.Swap(ctx, Swap{Name: stage.IDNote, New: id})
		}
		if errors.Is(err, ErrConflict) {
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

// get reads a record. It reports one as absent only if the table's ID is still there.
func (s *Sink) get(ctx context.Context, name string) (data []byte, err error) {
	err = s.guarded(ctx, func() (err error) {
		if data, err = s.store.Get(ctx, name); err != nil || data != nil {
			return err
		}
		id, err := s.store.Get(ctx, stage.IDNote)
		if err == nil && !slices.Equal(id, s.id) {
			return stage.ErrElsewhere
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) { // a missing Unix socket must not pass for an absent note
		err = errors.New(err.Error())
	}
	return data, err
}

// load decodes a record into v, if it exists, and returns its bytes.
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

func (s *Sink) swap(ctx context.Context, swap Swap) error {
	return s.guarded(ctx, func() error { return s.store.Swap(ctx, swap) })
}

func marshal(record any) []byte {
	data, _ := json.Marshal(record) // records hold only strings and integers
	return data
}

// untilSwapped repeats a read-modify-write that lost a race.
func untilSwapped(f func() error) error {
	for {
		if err := f(); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// PutNote implements stage.Notes.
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

func (s *Sink) list(ctx context.Context, prefix string) (names []string, err error) {
	err = s.guarded(ctx, func() (err error) {
		names, err = s.store.List(ctx, prefix)
		return err
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// MarksWithPrefix implements stage.MarkLister.
func (s *Sink) MarksWithPrefix(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.list(ctx, prefix)
	for i, name := range names {
		names[i] = strings.TrimPrefix(name, stage.Hidden+"/")
	}
	return stage.Marks(names), err
}

// Manifests implements stage.ManifestLister.
func (s *Sink) Manifests(ctx context.Context) ([]string, error) {
	names, err := s.list(ctx, "")
	return stage.Manifests(names, nil), err
}

// Sweep implements stage.Sweeper.
func (s *Sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return s.guarded(ctx, func() error { return s.spool.Sweep(run, live) })
}
