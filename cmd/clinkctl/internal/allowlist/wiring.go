package allowlist

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Restrict returns a wiring that opens only what l lists. Checking where a connection is opened covers
// every way in which settings reach a worker: the workflow, a submission, a task or a journal.
func (l List) Restrict(w wiring.Wiring) wiring.Wiring {
	restricted := w
	restricted.Backends, restricted.Connectors = slices.Clone(w.Backends), slices.Clone(w.Connectors)
	for i, b := range w.Backends {
		restricted.Backends[i] = l.guard(b, func(at stage.Place) error { return l.checkPlace(w, b, at) })
	}
	for i, c := range w.Connectors {
		restricted.Connectors[i].Open = func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			entries, err := urlEntries(stage.Place{To: p.Source.Path, URL: p.Source.URL, URLEnv: p.Source.URLEnv}, w.Getenv, c.ParseURL)
			if err = cmp.Or(err, l.check(entries)); err != nil {
				return nil, err
			}
			return c.Open(ctx, p)
		}
	}
	return restricted
}

func (l List) checkPlace(w wiring.Wiring, b stage.Backend, at stage.Place) (err error) {
	entries := []string{locationEntry(at.To)}
	if b.Capabilities != nil {
		entries, err = urlEntries(at, w.Getenv, b.ParseURL)
	}
	if at.SpoolBackend != nil {
		entries = append(entries, locationEntry(at.Spool))
	}
	return cmp.Or(err, l.check(slices.Concat(entries, optionEntries(b, at.Reach, w.Backends), optionEntries(b, at.Shape, w.Backends))))
}

// guard returns a backend that calls check before it connects. Workers never call Diagnose.
func (l List) guard(b stage.Backend, check func(stage.Place) error) stage.Backend {
	guarded := b
	guarded.Open = func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
		if err := check(at); err != nil {
			return nil, err
		}
		return b.Open(ctx, at, create)
	}
	if b.Columns != nil {
		guarded.Columns = func(ctx context.Context, at stage.Place, inferred []columnar.Column) ([]columnar.Column, error) {
			if err := check(at); err != nil {
				return nil, err
			}
			return b.Columns(ctx, at, inferred)
		}
	}
	if b.Tables != nil {
		guarded.Tables = guardedTables{b.Tables, check}
	}
	if b.State != nil {
		guarded.State = func(ctx context.Context, at stage.Place) (runstate.Objects, error) {
			if err := check(at); err != nil {
				return nil, err
			}
			return b.State(ctx, at)
		}
	}
	if b.Store != nil {
		guarded.Store = func(ctx context.Context, at stage.Place) (stage.Store, error) {
			if err := check(at); err != nil {
				return nil, err
			}
			store, err := b.Store(ctx, at)
			return guardedStore{store, l}, err
		}
	}
	return guarded
}

// guardedStore checks each path, because an object store's client can read any bucket.
type guardedStore struct {
	store stage.Store
	list  List
}

func (s guardedStore) check(path string) error { return s.list.check([]string{locationEntry(path)}) }

func (s guardedStore) List(ctx context.Context, pattern string) ([]string, error) {
	if err := s.check(pattern); err != nil {
		return nil, err
	}
	return s.store.List(ctx, pattern)
}

func (s guardedStore) Stat(ctx context.Context, path string) (stage.Object, error) {
	if err := s.check(path); err != nil {
		return stage.Object{}, err
	}
	return s.store.Stat(ctx, path)
}

func (s guardedStore) Fingerprint(ctx context.Context, path string) (stage.Object, error) {
	if err := s.check(path); err != nil {
		return stage.Object{}, err
	}
	return s.store.Fingerprint(ctx, path)
}

func (s guardedStore) Peek(ctx context.Context, path string, n int64) (stage.Object, []byte, error) {
	if err := s.check(path); err != nil {
		return stage.Object{}, nil, err
	}
	return features.Peek(ctx, s.store, path, n)
}

func (s guardedStore) StatAll(ctx context.Context, paths []string) map[string]stage.Object {
	if slices.ContainsFunc(paths, func(path string) bool { return s.check(path) != nil }) {
		return nil
	}
	return features.StatAll(ctx, s.store, paths)
}

func (s guardedStore) Open(ctx context.Context, path, version string, offset int64) (io.ReadCloser, error) {
	if err := s.check(path); err != nil {
		return nil, err
	}
	return s.store.Open(ctx, path, version, offset)
}

// mover returns the store as a stage.Mover, if it may change these paths.
func (s guardedStore) mover(paths ...string) (stage.Mover, error) {
	for _, path := range paths {
		if err := s.check(path); err != nil {
			return nil, err
		}
	}

	mover, ok := s.store.(stage.Mover)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return mover, nil
}

func (s guardedStore) Move(ctx context.Context, from stage.Object, to string) error {
	mover, err := s.mover(from.Path, to)
	if err != nil {
		return err
	}
	return mover.Move(ctx, from, to)
}

func (s guardedStore) Create(ctx context.Context, path string, data []byte) error {
	mover, err := s.mover(path)
	if err != nil {
		return err
	}
	return mover.Create(ctx, path, data)
}

func (s guardedStore) Remove(ctx context.Context, f stage.Object) error {
	mover, err := s.mover(f.Path)
	if err != nil {
		return err
	}
	return mover.Remove(ctx, f)
}

func (s guardedStore) Copies() bool {
	mover, err := s.mover()
	return err == nil && mover.Copies()
}

func (s guardedStore) Close() error {
	if c, ok := s.store.(io.Closer); ok {
		return c.Close()
	}
	return nil
}

// guardedTables calls check before it connects.
type guardedTables struct {
	tables stage.Tables
	check  func(stage.Place) error
}

func (g guardedTables) Describe(ctx context.Context, at stage.Place) ([]stage.TableColumn, error) {
	if err := g.check(at); err != nil {
		return nil, err
	}
	return g.tables.Describe(ctx, at)
}

func (g guardedTables) Alter(ctx context.Context, at stage.Place, changes []stage.ColumnChange, dryRun bool) ([]string, error) {
	if err := g.check(at); err != nil {
		return nil, err
	}
	return g.tables.Alter(ctx, at, changes, dryRun)
}

// Keys implements features.KeyReader.
func (g guardedTables) Keys(ctx context.Context, at stage.Place) (features.Keys, error) {
	if err := g.check(at); err != nil {
		return features.Keys{}, err
	}
	return features.KeysOf(ctx, g.tables, at)
}

// TableHasRows implements features.RowFinder.
func (g guardedTables) TableHasRows(ctx context.Context, at stage.Place) (bool, error) {
	if err := g.check(at); err != nil {
		return false, err
	}
	if finder, ok := g.tables.(features.RowFinder); ok {
		return finder.TableHasRows(ctx, at)
	}
	return false, stage.ErrUnverifiable
}

// Unreadable implements features.ReaderAdvisor. Opening the sink reports a place that is not listed.
func (g guardedTables) Unreadable(ctx context.Context, at stage.Place, c columnar.Column, adds bool) (string, columnar.Type) {
	if advisor, ok := g.tables.(features.ReaderAdvisor); ok && g.check(at) == nil {
		return advisor.Unreadable(ctx, at, c, adds)
	}
	return "", c.Type
}
