//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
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
	// receiptPrefix and a run ID name the table property that proves the run's commit.
	receiptPrefix = "clinkctl.run."

	// Keys in the snapshot summary.
	summaryRun    = "clinkctl.run"
	summaryMode   = "clinkctl.mode"
	summarySource = "source-snapshot-id" // of a cherry-pick
	summaryScope  = "clinkctl.replace-where"

	// modeScoped is the summaryMode of a scoped replace.
	modeScoped = "replace_where"
)

// errConflict means that the table changed during a commit, possibly through that commit.
var errConflict = errors.New("another writer changed the table")

var errManifests = errors.New("write the table's manifests")

// snapshotter is the part of a commit that depends on the mode.
type snapshotter interface {
	// addSnapshot returns the table properties to set with the snapshot, which has the schema of m.
	addSnapshot(ctx context.Context, t *table.Table, m table.Metadata, tx *table.Transaction, r replacement) (iceberg.Properties, error)
	// refused cleans up after the catalog has refused that snapshot.
	refused(ctx context.Context)
}

func (s *sink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	return s.publishAll(ctx, handles, func(c *commit) snapshotter { return c })
}

// publishAll commits a run's artifacts, unless the table has the run's receipt already. It starts again
// from the table's new version after a conflict with another writer.
func (s *sink) publishAll(ctx context.Context, handles []runstate.Handle, mode func(*commit) snapshotter) error {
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
	artifacts, err := s.payloads(handles)
	if err != nil {
		return err
	}

	release, err := s.reserve(ctx, handles)
	if err != nil {
		return err
	}
	defer release()

	c := commit{sink: s, run: a.Run, artifacts: artifacts, files: files}
	c.snapshots = mode(&c)
	return conflictPolicy().Do(ctx, func() error {
		t, done, err := s.receipt(ctx, a.Run, handles...)
		if err != nil || done {
			return err
		}
		if err := c.ensureBase(ctx); err != nil {
			return err
		}

		// Only the receipt decides the outcome, because the catalog's reply can be lost or wrong.
		failed := c.attempt(ctx, t)
		after, done, err := c.outcome(ctx, failed == nil, handles)
		switch {
		case err != nil:
			return errors.Join(failed, err)
		case done:
			return nil
		case failed == nil:
			return fmt.Errorf("the catalog accepted the commit, but table %s does not show it", s.table)
		case after.MetadataLocation() != t.MetadataLocation() && mayBeConflict(failed):
			if errors.Is(failed, table.ErrCommitFailed) {
				c.snapshots.refused(ctx)
			}
			return fmt.Errorf("%w: %w", errConflict, failed)
		case isAny(failed, errTableFiles, errManifests):
			return s.explainDamage(ctx, t, failed)
		}
		return failed
	})
}

// mayBeConflict reports whether another writer's commit could explain the failure of an attempt.
func mayBeConflict(failed error) bool {
	if errors.Is(failed, rest.ErrBadRequest) { // some catalogs answer 400 to a lost race
		return true
	}
	return !isAny(failed, stage.ErrRestage, stage.ErrRejected)
}

// outcome loads the table after an attempt, and reports whether the run has committed, as receipt does.
// If the catalog has accepted the attempt and shows a receipt, the commit has exactly these handles, so
// the run's manifest is not read.
func (c *commit) outcome(ctx context.Context, accepted bool, handles []runstate.Handle) (*table.Table, bool, error) {
	if accepted {
		t, err := c.reload(ctx)
		if err != nil {
			return nil, false, err
		}
		if hasReceipt(t, c.run) {
			for _, h := range handles {
				c.committed.Store(h.Name, true)
			}
			return t, true, nil
		}
	}
	return c.receipt(ctx, c.run, handles...)
}

func hasReceipt(t *table.Table, run runstate.Token) bool {
	_, ok := t.Properties()[receiptPrefix+string(run)]
	return ok
}

// ensureBase creates an empty base note for a run that has none, so that a later loss of its receipt can
// be detected; see restored. A replace needs the real note that recordBase has written.
func (c *commit) ensureBase(ctx context.Context) error {
	if _, stored := c.bases.Load(c.run); stored || c.mode == modeReplace {
		return nil
	}
	return c.putBase(ctx, c.run, []byte("{}"))
}

// putBase creates a run's base note unless it has one.
func (s *sink) putBase(ctx context.Context, run runstate.Token, note []byte) error {
	err := s.PutNote(ctx, baseNote(run), note)
	if err == nil {
		s.bases.Store(run, note)
	}
	return ignore(err, fs.ErrExist)
}

// readBase decodes a run's base note, which never changes.
func (s *sink) readBase(ctx context.Context, run runstate.Token, into any) error {
	if note, stored := s.bases.Load(run); stored {
		return json.Unmarshal(note.([]byte), into)
	}
	return s.readJSON(ctx, baseNote(run), into)
}

// receipt loads the table and reports whether a run has committed. If so, it adds the run's
// artifacts to s.committed.
func (s *sink) receipt(ctx context.Context, run runstate.Token, handles ...runstate.Handle) (t *table.Table, done bool, err error) {
	t, err = s.reload(ctx)
	if err != nil {
		return nil, false, err
	}

	// The manifest is read second, because gc removes the property once the manifest exists.
	names, err := s.manifestArtifacts(ctx, run)
	if errors.Is(err, fs.ErrNotExist) {
		if !hasReceipt(t, run) {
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

// isCommitted reports whether an artifact is part of a commit. It asks the catalog unless it already
// knows that it is.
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
	snapshots snapshotter
	run       runstate.Token
	artifacts []payload
	files     []dataFile
	entries   []*iceberg.DataFileBuilder // set once the files are in the data directory
}

// attempt commits on top of t, which has no receipt for the run.
func (c *commit) attempt(ctx context.Context, t *table.Table) error {
	tx, properties, err := c.change(ctx, t, true)
	if errors.Is(err, errManifests) { // the library cannot rewrite every manifest of other writers
		tx, properties, err = c.change(ctx, t, false)
	}
	if errors.Is(err, errSuperseded) {
		properties = iceberg.Properties{receiptPrefix + string(c.run): superseded}
		tx, err = c.transaction(ctx, t, t.Metadata(), false)
	}
	if err != nil {
		return err
	}

	if err := errors.Join(tx.SetProperties(properties), tx.RemoveProperties(c.retire(ctx, oldReceipts(t)))); err != nil {
		return err
	}
	_, err = tx.Commit(ctx)
	if errors.Is(err, rest.ErrBadRequest) {
		err = fmt.Errorf("%w: %w", stage.ErrRejected, err)
	}
	return explain("commit to table "+c.table, err)
}

// change prepares, but does not commit, the transaction that adds the run's snapshot to t. It also
// returns the table properties to set with it. merge allows the transaction to merge manifests.
func (c *commit) change(ctx context.Context, t *table.Table, merge bool) (*table.Transaction, iceberg.Properties, error) {
	r, err := c.replaced(ctx, t)
	if err != nil {
		return nil, nil, readingTable(err)
	}

	schema, err := c.committedSchema(t, r)
	if err != nil {
		return nil, nil, err
	}
	m, err := c.withSchema(ctx, t, schema)
	if err != nil {
		return nil, nil, err
	}

	tx, err := c.transaction(ctx, t, m, merge)
	if err != nil {
		return nil, nil, err
	}
	properties, err := c.snapshots.addSnapshot(ctx, t, m, tx, r)
	return tx, properties, err
}

// refused has nothing to do: the next attempt adds the same files.
func (*commit) refused(context.Context) {}

func (c *commit) addSnapshot(ctx context.Context, t *table.Table, m table.Metadata, tx *table.Transaction, r replacement) (iceberg.Properties, error) {
	if c.entries == nil {
		if err := c.publishFiles(ctx, m); err != nil {
			return nil, err
		}
	}

	entries, err := c.withoutReplaced(t, r.newer)
	if err != nil {
		return nil, err
	}
	added, rows := buildEntries(t.Metadata(), entries)

	receipt := receiptPrefix + string(c.run)
	properties := iceberg.Properties{receipt: c.mode}
	summary := iceberg.Properties{summaryRun: string(c.run), summaryMode: c.mode}
	if scope := c.replaceWhere.String(); scope != "" {
		properties[receipt] = replaceReceipt{Removed: new(r.rows()), Scope: scope, Permanent: rows == 0}.String()
		summary[summaryMode] = modeScoped
		summary[summaryScope] = scope
	} else if c.mode == modeReplace {
		properties[receipt] = replaceReceipt{Removed: new(r.rows())}.String()
		properties[lastReplaceProperty] = string(c.run)
	}
	if rows > 0 {
		properties[lastCommitProperty] = withCommit(c.run, t.Metadata())
	}

	if err := r.apply(ctx, tx, added, summary); err != nil {
		return nil, fmt.Errorf("%w: %w", errManifests, err)
	}
	return properties, nil
}

// buildEntries completes the files that the next snapshot of m adds.
func buildEntries(m table.Metadata, entries []*iceberg.DataFileBuilder) (added []iceberg.DataFile, rows int64) {
	for _, entry := range entries {
		if m.Version() >= 3 {
			entry.FirstRowID(m.NextRowID() + rows)
		}
		file := entry.Build()
		added = append(added, file)
		rows += file.Count()
	}
	return added, rows
}

// apply is an append if there is nothing to remove. The receipt makes a scan for duplicates unnecessary.
func (r replacement) apply(ctx context.Context, tx *table.Transaction, added []iceberg.DataFile, summary iceberg.Properties) error {
	return tx.ReplaceFiles(ctx, r.data, added, r.deletes, summary, table.WithoutDuplicateCheck(), table.WithoutAutoNameMapping())
}

func (c *commit) dataFiles() []dataFile {
	return slices.DeleteFunc(slices.Clone(c.files), dataFile.isKeyFile)
}

// publishFiles moves the files into the data directory, where readers still ignore them, and sets
// c.entries.
func (c *commit) publishFiles(ctx context.Context, m table.Metadata) error {
	// Check all files first. If one is lost, publishing the others of its artifact would leave orphans.
	listed := c.takeListed(c.files)
	if !listed {
		if err := c.checkFiles(ctx, c.files, stage.Staged, stage.Published); err != nil {
			return err
		}
	}

	err := c.eachFile(ctx, c.files, func(dir stage.Directory, h runstate.Handle) error {
		err := dir.Publish(ctx, h)
		if errors.Is(err, stage.ErrRestage) { // make Inspect report the loss
			return errors.Join(err, dir.Abort(ctx, h))
		}
		return err
	})
	if err != nil && listed { // one may have been lost since the listing
		return cmp.Or(c.checkFiles(ctx, c.files, stage.Staged, stage.Published), err)
	}
	if err != nil {
		return err
	}

	// The table never refers to a key file, and reading one verifies its digest.
	files := c.dataFiles()
	if err := c.checkFiles(ctx, files, stage.Published); err != nil {
		return err
	}

	entries := make([]*iceberg.DataFileBuilder, len(files))
	err = parallel(len(entries), func(i int) (err error) {
		entries[i], err = c.describe(ctx, m, files[i])
		return err
	})
	if err == nil {
		c.entries = entries
	}
	return err
}
