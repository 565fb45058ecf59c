//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// compact rewrites what is due, and returns the last version of the table that it has seen.
func (m *maintainer) compact(ctx context.Context, t *table.Table) (*table.Table, error) {
	for t.CurrentSnapshot() != nil {
		manifests, listErr := t.CurrentSnapshot().Manifests(fileIO{ctx, m.storage})
		data, deletes, err := m.tableFiles(ctx, t)
		err = cmp.Or(listErr, err)
		if err != nil {
			return t, m.report(features.MaintenanceStep{Kind: "compaction", Name: "all"}, m.orConflict(ctx, t, err))
		}

		c := m.planCompaction(t, manifests, data, deletes)
		if !c.due() {
			break
		}

		step := c.step()
		l, err := m.compactionLayout(t.Metadata())
		if err != nil {
			step.Skipped = "cannot compact it: " + err.Error()
			step.Warn = true
			return t, m.report(step, nil)
		}

		step.Skipped, err = m.pendingReplace(ctx, t)
		if step.Skipped != "" || err != nil || m.DryRun {
			return t, m.report(step, err)
		}

		after, err := m.newRewrite(t).run(ctx, c, l)

		// One commit rewrites a limited amount. Maintenance after a run makes only one such commit.
		continues := after != nil && err == nil && c.more && !m.AfterRun
		if !continues {
			return cmp.Or(after, t), m.report(step, err)
		}
		t = after
		m.steps = append(m.steps, step)
	}
	return t, nil
}

// pendingReplace describes a replace that has staged files, if there is one. It could not commit after
// the rows that it replaces had been compacted with newer ones.
func (m *maintainer) pendingReplace(ctx context.Context, t *table.Table) (string, error) {
	staged, err := m.Found(ctx)
	if errors.Is(err, features.ErrCannotListStaged) {
		staged, err = m.uncommittedRuns(ctx, t)
	}

	checked := map[runstate.Token]bool{}
	for _, f := range staged {
		if checked[f.Run] || f.Run.Began().Before(m.KeepSince) {
			continue
		}
		checked[f.Run] = true
		if _, err := m.Note(ctx, baseNote(f.Run)); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("run %s is replacing rows of the table", f.Run), err
		}
	}
	return "", err
}

// uncommittedRuns returns the runs that have a base note but no receipt. They include every replace that
// has staged files, and also those that were aborted.
func (m *maintainer) uncommittedRuns(ctx context.Context, t *table.Table) (runs []stage.Found, _ error) {
	notes, err := m.walk(ctx, m.dir, stage.Hidden)
	for _, note := range notes {
		_, id, _ := strings.Cut(strings.TrimSuffix(note.Name, ".json"), "-")
		run, invalid := runstate.ParseToken(id)
		if invalid == nil && note.Name == baseNote(run) && !hasReceipt(t, run) {
			runs = append(runs, stage.Found{Run: run})
		}
	}
	return runs, err
}

// withLineage is a table with the columns of a rewritten file. From version 3, a row that moves must
// keep its ID and sequence number.
type withLineage struct{ table.Metadata }

func (w withLineage) CurrentSchema() *iceberg.Schema {
	if w.Version() < 3 {
		return w.Metadata.CurrentSchema()
	}
	return iceberg.SchemaWithRowLineage(w.Metadata.CurrentSchema())
}

// compactionLayout returns the layout of rewritten files, or why the table cannot have any.
func (m *maintainer) compactionLayout(meta table.Metadata) (*layout, error) {
	switch {
	case meta.Version() < 2:
		return nil, errors.New("it has format version 1")
	case below(meta.Location(), dataDir(meta)) == "" || below(meta.Location(), metadataDir(meta)) == "":
		return nil, errors.New("write.data.path or write.metadata.path is not below its location")
	case dataDir(meta) != dataDir(m.opened):
		return nil, errors.New("its data directory has just changed")
	}

	for _, spec := range meta.PartitionSpecs() {
		if _, err := partitionFields(meta, spec, nil); err != nil {
			return nil, err
		}
	}

	meta = withLineage{meta}
	columns, err := readableColumns(meta.CurrentSchema().Fields())
	if err != nil {
		return nil, err
	}
	return settings{maxFileBytes: m.maxFileBytes}.newLayout(meta, columns)
}

// run carries out a compaction. It returns the resulting table if it has committed.
func (r *rewrite) run(ctx context.Context, c *compaction, l *layout) (*table.Table, error) {
	s, err := r.prepare(ctx, c, l)
	if err != nil {
		return nil, errors.Join(r.orConflict(ctx, r.t, err), r.discard(ctx))
	}
	return r.commit(ctx, s)
}

// prepare writes the data files, delete files and manifests of a compaction, and returns its snapshot.
func (r *rewrite) prepare(ctx context.Context, c *compaction, l *layout) (*table.Snapshot, error) {
	for _, group := range c.groups {
		if err := r.rewriteData(ctx, *l, group); err != nil {
			return nil, err
		}
	}
	for _, f := range c.merges {
		if err := r.mergeDeletes(ctx, f); err != nil {
			return nil, err
		}
	}

	manifests, err := r.manifests(ctx, c.manifests, c.removes)
	if err != nil {
		return nil, err
	}
	return r.snapshot(ctx, manifests)
}

// mergeDeletes writes one delete file in place of those of a data file.
func (r *rewrite) mergeDeletes(ctx context.Context, f tableFile) error {
	rows, err := r.deletedPositions(ctx, f)
	if err != nil {
		return err
	}
	stem := fmt.Sprintf("%s/%s%s-%d", dataDir(r.t.Metadata()), deletesPrefix, r.ID, r.next())
	if err := r.announce(ctx, stem+".parquet"); err != nil {
		return err
	}
	merged, err := r.writeDeletes(ctx, stem, r.t.Metadata(), f.DataFile(), rows)
	r.added = append(r.added, merged)
	return err
}

// announcing is a data directory that records an intent before it creates each file of a rewrite.
type announcing struct {
	stage.Directory
	rewrite *rewrite
}

func (d announcing) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	if err := d.rewrite.announce(ctx, dataDir(d.rewrite.opened)+"/"+a.Name()); err != nil {
		return nil, err
	}
	return d.Directory.Create(ctx, a)
}

// rewriteData writes the live rows of some files of one partition as a run writes a checkpoint.
func (r *rewrite) rewriteData(ctx context.Context, l layout, group []tableFile) error {
	dir, err := r.storage.directory(ctx, dataDir(r.opened), true)
	if err != nil {
		return err
	}

	l.regroup = l.regroup && int(group[0].DataFile().SpecID()) != l.specID
	w := r.writerIn(ctx, &l, announcing{dir, r}, runstate.Artifact{Run: r.ID, Attempt: 1, Checkpoint: r.next()})
	err = r.copyRows(ctx, w, group)
	if err == nil {
		_, err = w.Prepare(ctx)
	}
	if err != nil {
		return errors.Join(err, w.Discard(ctx))
	}

	for _, f := range w.files {
		f.staged.artifact = &payload{Dir: dataDir(r.opened), Schema: r.t.Schema().ID, Spec: l.specID}
		if err := dir.Publish(ctx, f.staged.Handle); err != nil {
			return err
		}
		entry, err := r.describe(ctx, r.t.Metadata(), f.staged)
		if err != nil {
			return err
		}
		r.added = append(r.added, entry.Build())
	}
	return nil
}

// copyRows appends the undeleted rows of a group of files to w. It holds one row group of the new files
// in memory.
func (r *rewrite) copyRows(ctx context.Context, w *writer, group []tableFile) error {
	part := w.NewPart()
	size := int64(0)
	limit := min(r.PartBytes(), w.maxFileBytes)
	flush := func() error {
		full := part
		part = w.NewPart()
		size = 0
		if err := full.End(); err != nil {
			return err
		}
		return w.Append(ctx, full)
	}

	fields := withLineage{r.t.Metadata()}.CurrentSchema().Fields()
	for _, f := range group {
		err := r.undeletedRows(ctx, f, fields, w.source, func(b *columnar.Batch) error {
			size += b.Size()
			if err := part.Encode(b); err != nil || size < limit {
				return err
			}
			return flush()
		})
		if err != nil {
			return err
		}
	}
	return flush()
}

// undeletedRows applies a file's deletes from a bitmap, which needs far less memory than the library's
// set, and checks that every row was read.
func (r *rewrite) undeletedRows(ctx context.Context, f tableFile, fields []iceberg.NestedField, columns []columnar.Column, each func(*columnar.Batch) error) error {
	deleted, err := r.deletedPositions(ctx, f)
	if err != nil {
		return err
	}

	file := f.DataFile()
	task := table.FileScanTask{File: file, Length: file.FileSizeBytes(), FirstRowID: file.FirstRowID(), DataSequenceNumber: new(f.SequenceNum())}
	var position int64
	var drop []int
	err = taskRows(ctx, r.t, task, fields, func(b *columnar.Batch) error {
		drop = drop[:0]
		for row := range b.Rows {
			if deleted.Contains(uint64(position)) {
				drop = append(drop, row)
			}
			position++
		}
		b.Drop(columns, drop)
		return each(b)
	})

	if err == nil && position != file.Count() {
		return fmt.Errorf("%s has %d rows, but the table's manifest says %d", file.FilePath(), position, file.Count())
	}
	return err
}
