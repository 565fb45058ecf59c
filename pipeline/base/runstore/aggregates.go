package runstore

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// A run with checks keeps the aggregates of each unit (checkpoint) in a file beside its journal:
//
//	aggregates-<attempt>-<subtask>-<checkpoint>
//
// They can quote a row, so they are not in the journal, which becomes the commit record. A file is durable
// before its unit is journaled, and is deleted once the run is decided.
const aggregatesPrefix = "aggregates-"

// AggregateFiles are those files of one run.
type AggregateFiles struct {
	FS  vfs.FS
	Dir string // the run's directory
}

func (f AggregateFiles) ofUnit(u runstate.Unit) string {
	return path.Join(f.Dir, fmt.Sprintf("%s%d-%d-%d", aggregatesPrefix, u.Attempt, u.Subtask, u.Checkpoint))
}

// passed names the file which says that the checks hold for the units of s.
func (f AggregateFiles) passed(s *runstate.State) string {
	return path.Join(f.Dir, fmt.Sprintf("%spassed-%d", aggregatesPrefix, len(s.Units)))
}

// Save stores a unit's aggregates durably.
func (f AggregateFiles) Save(u runstate.Unit, data []byte) error {
	if err := f.write(f.ofUnit(u), data); err != nil {
		return fmt.Errorf("store the aggregates of the checks: %w", err)
	}
	return nil
}

// Load returns what Save was given, or fs.ErrNotExist.
func (f AggregateFiles) Load(u runstate.Unit) ([]byte, error) { return vfs.ReadFile(f.FS, f.ofUnit(u)) }

// SavePassed records that a fully staged run has passed its checks, for a run that stores no aggregates.
func (f AggregateFiles) SavePassed(s *runstate.State) error {
	if err := f.write(f.passed(s), []byte("passed\n")); err != nil {
		return fmt.Errorf("record that the checks have passed: %w", err)
	}
	return nil
}

// HasPassed reports whether SavePassed was called, and no unit was staged since.
func (f AggregateFiles) HasPassed(s *runstate.State) (bool, error) {
	_, err := vfs.ReadFile(f.FS, f.passed(s))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// write creates a file. It replaces one of the same name, which a journal from a backup does not know.
func (f AggregateFiles) write(name string, data []byte) error {
	if objects, ok := f.FS.(replacer); ok {
		return objects.Replace(name, data)
	}

	if err := f.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := vfs.WriteNew(f.FS, name, data); err != nil {
		return err
	}
	return f.FS.SyncDir(f.Dir)
}

// DeleteAll deletes the files.
func (f AggregateFiles) DeleteAll(ctx context.Context) error {
	names, err := f.FS.List(f.Dir)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, aggregatesPrefix) })
	if len(names) == 0 {
		return nil
	}

	errs := make([]error, len(names))
	batch.Each(ctx, len(names), batch.Width, func(ctx context.Context, i int) {
		errs[i] = removeFile(ctx, f.FS, path.Join(f.Dir, names[i]))
	})
	return errors.Join(append(errs, f.FS.SyncDir(f.Dir))...)
}
