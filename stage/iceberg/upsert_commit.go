//go:build !slim

package iceberg

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/stage"
)

// upsertCommit adds a run's files, and deletes the rows that its changes replace.
type upsertCommit struct {
	*commit
	tempDir  string
	keySlots int

	counts       stage.Changes
	replacedRows map[string]*positions // by data file; files never change, so attempts share it
	written      []iceberg.DataFile    // the delete files of the last attempt
}

func (c *upsertCommit) addSnapshot(ctx context.Context, t *table.Table, m table.Metadata, tx *table.Transaction, _ replacement) (iceberg.Properties, error) {
	c.written = nil
	export, err := c.checkOrder(ctx, t)
	if err != nil {
		return nil, err
	}

	// These steps do not depend on the table's rows, so later attempts reuse their results.
	if c.entries == nil {
		if err := c.publishFiles(ctx, m); err != nil {
			return nil, err
		}
	}
	if c.replacedRows == nil {
		if err := c.net(ctx); err != nil {
			return nil, err
		}
	}

	files, truncated, err := c.affected(ctx, t)
	if err != nil {
		return nil, readingTable(err)
	}

	// The run's own files can lose rows too, if it changes a key more than once.
	added, rows := buildEntries(t.Metadata(), c.entries)
	for _, f := range added {
		files = append(files, tableFile{ManifestEntry: iceberg.NewManifestEntry(iceberg.EntryStatusADDED, nil, nil, nil, f)})
	}
	oldVectors, err := c.deleteReplaced(ctx, m, files)
	if err != nil {
		return nil, readingTable(err)
	}

	if err := c.apply(ctx, tx, truncated, added, oldVectors); err != nil {
		return nil, fmt.Errorf("%w: %w", errManifests, err)
	}
	properties := c.records(t, export)
	if rows > 0 || len(c.written) > 0 || len(truncated.data) > 0 {
		properties[lastCommitProperty] = withCommit(c.run, t.Metadata())
	}
	return properties, nil
}

// affected returns the files of t that can lose rows. If the run truncates the table, it returns all files
// as truncated. Otherwise it searches the data files for the changed keys, and returns them as searched.
func (c *upsertCommit) affected(ctx context.Context, t *table.Table) (searched []tableFile, truncated replacement, _ error) {
	data, deletes, err := c.tableFiles(ctx, t)
	switch {
	case err != nil:
	case c.truncates() > 0:
		for _, f := range data {
			truncated.data = append(truncated.data, f.DataFile())
		}
		for _, f := range deletes {
			truncated.deletes = append(truncated.deletes, f.DataFile())
		}
	case len(c.artifacts[0].Keys.Fields) > 0:
		searched = data
		err = c.search(ctx, t, data)
	}
	return searched, truncated, err
}

// deleteReplaced writes a delete file or vector for each data file that loses rows, and sets c.written. It
// returns the vectors that the new ones replace.
func (c *upsertCommit) deleteReplaced(ctx context.Context, m table.Metadata, files []tableFile) (oldVectors []iceberg.DataFile, _ error) {
	written := make([]iceberg.DataFile, len(files))
	err := parallel(len(files), func(i int) (err error) {
		written[i], err = c.deleteFrom(ctx, m, files[i])
		return err
	})

	for i, f := range written {
		if f == nil {
			continue
		}
		c.written = append(c.written, f)
		if vector := files[i].vector(); vector != nil {
			oldVectors = append(oldVectors, vector)
		}
	}
	return oldVectors, err
}

// deleteFrom returns nil if the file has no live row to delete.
func (c *upsertCommit) deleteFrom(ctx context.Context, m table.Metadata, f tableFile) (iceberg.DataFile, error) {
	replaced := c.replacedRows[f.DataFile().FilePath()]
	if replaced.IsEmpty() {
		return nil, nil
	}
	deleted, err := c.deletedPositions(ctx, f)
	if err != nil {
		return nil, err
	}

	rows := newPositions()
	for position := range replaced.Positions() {
		if !deleted.Contains(position) {
			rows.Set(position)
		}
	}
	if rows.IsEmpty() {
		return nil, nil
	}

	if m.Version() >= 3 { // the new vector replaces the old one
		rows.Or(deleted)
	}
	return c.writeDeletes(ctx, dataDir(m)+"/"+deletesPrefix+rand.Text(), m, f.DataFile(), rows)
}

// apply adds the run's snapshot. The library cannot remove data files and add delete files in one, so a
// run that does both first adds an empty snapshot, which is never the current one.
func (c *upsertCommit) apply(ctx context.Context, tx *table.Transaction, truncated replacement, added, oldVectors []iceberg.DataFile) error {
	summary := iceberg.Properties{summaryRun: string(c.run), summaryMode: modeUpsert}
	if len(c.written) == 0 {
		return truncated.apply(ctx, tx, added, summary)
	}
	if err := truncated.apply(ctx, tx, nil, nil); err != nil {
		return err
	}
	delta := tx.NewRowDelta(summary).AddRows(added...).AddDeletes(c.written...).RemoveDeletes(oldVectors...)
	err := delta.Commit(ctx)
	// The transaction would later check the delta's vectors against the old snapshot, and refuse those of
	// the run's own files. Its assertion of the main branch makes that check unnecessary.
	*delta = *tx.NewRowDelta(nil)
	return err
}

func (c *upsertCommit) refused(ctx context.Context) {
	for _, f := range c.written {
		_ = fileIO{ctx, c.storage}.Remove(f.FilePath()) // otherwise it is an orphan, which no reader sees
	}
}
