//go:build !slim

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog/rest"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	receiptPrefix = "clinkctl.run." // of a table property; the run ID follows

	// Keys in the snapshot summary.
	summaryRun    = "clinkctl.run"
	summaryMode   = "clinkctl.mode"
	summarySource = "source-snapshot-id" // of a cherry-pick
)

// errConflict means that the table changed during a commit, possibly through that commit.
var errConflict = errors.New("another writer changed the table")

func (s *sink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	files, leave, err := s.enter(ctx, handles...)
	if err != nil {
		return err
	}
	defer leave()
	if len(handles) == 0 {
		return nil
	}
	a, err := runstate.ParseName(handles[0].Name)
	if err != nil {
		return err
	}
	c := commit{sink: s, run: a.Run, files: files}
	return conflictPolicy().Do(ctx, func() error {
		t, done, err := s.receipt(ctx, a.Run, handles...)
		if err != nil || done {
			return err
		}
		// Only the receipt tells the outcome, whatever the catalog replies.
		failed := c.attempt(ctx, t)
		after, done, err := s.receipt(ctx, a.Run, handles...)
		switch {
		case err != nil:
			return errors.Join(failed, err)
		case done:
			return nil
		case failed == nil:
			return fmt.Errorf("the catalog accepted the commit, but table %s does not show it", s.table)
		case after.MetadataLocation() != t.MetadataLocation() && !isAny(failed, stage.ErrRestage, stage.ErrRejected):
			return fmt.Errorf("%w: %w", errConflict, failed)
		}
		return failed
	})
}

// receipt loads the table and reports whether a run has committed. If so, it adds the run's
// artifacts to s.committed.
func (s *sink) receipt(ctx context.Context, run runstate.Token, handles ...runstate.Handle) (t *table.Table, done bool, err error) {
	if t, err = s.reload(ctx); err != nil {
		return nil, false, err
	}
	// The manifest is read second, because gc removes the property once the manifest exists.
	names, err := s.manifestArtifacts(ctx, run)
	if errors.Is(err, fs.ErrNotExist) {
		if _, ok := t.Properties()[receiptPrefix+string(run)]; !ok {
			return t, false, nil
		}
		for _, h := range handles {
			names = append(names, h.Name)
		}
	} else if err != nil {
		return nil, false, err
	}
	for _, name := range names {
		s.committed.Store(name, true)
	}
	return t, true, nil
}

// manifest is the part of a run's manifest that this package reads.
type manifest struct{ Artifacts []manifestArtifact }

type manifestArtifact struct {
	Name string
	Rows int64
}

func (s *sink) manifestArtifacts(ctx context.Context, run runstate.Token) (names []string, err error) {
	var m manifest
	err = s.readJSON(ctx, runstate.ManifestName(run), &m)
	for _, a := range m.Artifacts {
		names = append(names, a.Name)
	}
	return names, err
}

func (s *sink) isCommitted(ctx context.Context, h runstate.Handle) (bool, error) {
	a, err := runstate.ParseName(h.Name)
	if _, known := s.committed.Load(h.Name); !known && err == nil {
		_, _, err = s.receipt(ctx, a.Run, h)
	}
	_, known := s.committed.Load(h.Name)
	return known, err
}

// commit adds a run's files to the table.
type commit struct {
	*sink
	run     runstate.Token
	files   []dataFile
	entries []*iceberg.DataFileBuilder // set once the files are in the data directory
}

// attempt commits on top of t, which has no receipt for the run.
func (c *commit) attempt(ctx context.Context, t *table.Table) error {
	tx := t.NewTransaction()
	// Without the assertion, the library would retry on a newer snapshot, which may have these files.
	if err := tx.AssertRefSnapshotID(table.MainBranch); err != nil {
		return err
	}
	properties := iceberg.Properties{receiptPrefix + string(c.run): c.mode}
	switch err := c.addSnapshot(ctx, t, tx); {
	case errors.Is(err, errSuperseded):
		properties[receiptPrefix+string(c.run)] = "superseded"
	case err != nil:
		return err
	default:
		if c.mode == modeReplace {
			properties[lastReplaceProperty] = string(c.run)
		}
		if slices.ContainsFunc(c.files, func(f dataFile) bool { return f.Rows > 0 }) {
			properties[lastCommitProperty] = lastCommit(c.run, t.Metadata())
		}
	}
	if err := tx.SetProperties(properties); err != nil {
		return err
	}
	_, err := tx.Commit(ctx)
	if errors.Is(err, rest.ErrBadRequest) {
		err = fmt.Errorf("%w: %w", stage.ErrRejected, err)
	}
	return explain("commit to table "+c.table, err)
}

func (c *commit) addSnapshot(ctx context.Context, t *table.Table, tx *table.Transaction) (err error) {
	var oldData, oldDeletes, added []iceberg.DataFile
	if c.mode == modeReplace {
		if oldData, oldDeletes, err = c.replaced(ctx, t); err != nil {
			return err
		}
	}
	if c.entries == nil {
		if err := c.publishFiles(ctx, t.Metadata()); err != nil {
			return err
		}
	}
	rowID := t.Metadata().NextRowID()
	for i, entry := range c.entries {
		if t.Metadata().Version() >= 3 {
			entry.FirstRowID(rowID)
			rowID += c.files[i].Rows
		}
		added = append(added, entry.Build())
	}
	// With nothing to remove this is an append. The receipt makes a scan for duplicates unnecessary.
	return tx.ReplaceFiles(ctx, oldData, added, oldDeletes, iceberg.Properties{summaryRun: string(c.run), summaryMode: c.mode},
		table.WithoutDuplicateCheck(), table.WithoutAutoNameMapping())
}

// publishFiles moves the files into the data directory, where readers still ignore them, and sets
// c.entries.
func (c *commit) publishFiles(ctx context.Context, m table.Metadata) error {
	// If one is lost, the others of its artifact would become orphans.
	if err := c.checkFiles(ctx, c.files, stage.Staged, stage.Published); err != nil {
		return err
	}
	err := c.eachFile(ctx, c.files, func(dir directory, h runstate.Handle) error {
		err := dir.Publish(ctx, h)
		if errors.Is(err, stage.ErrRestage) { // make Inspect report the loss
			return errors.Join(err, dir.Abort(ctx, h))
		}
		return err
	})
	if err == nil {
		err = c.checkFiles(ctx, c.files, stage.Published)
	}
	if err != nil {
		return err
	}
	entries := make([]*iceberg.DataFileBuilder, len(c.files))
	err = parallel(len(entries), func(i int) (err error) {
		entries[i], err = c.describe(ctx, m, c.files[i])
		return err
	})
	if err == nil {
		c.entries = entries
	}
	return err
}
