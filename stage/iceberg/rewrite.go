//go:build !slim

package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"
	"uuid"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// rewrite builds a snapshot that has the same rows as its parent in other files. The library's
// rewrites neither merge delete manifests nor name their files before they write them.
type rewrite struct {
	*maintainer
	t       *table.Table
	id      int64     // of the new snapshot
	uuid    uuid.UUID // in the names of its files, which a table bucket checks
	added   []iceberg.DataFile
	intents []intent
	counts  map[string]int64 // for the snapshot's summary
}

func (m *maintainer) newRewrite(t *table.Table) *rewrite {
	digest := sha256.Sum256(fmt.Append(nil, m.ID, m.next()))
	return &rewrite{maintainer: m, uuid: uuid.New(), t: t, id: int64(binary.BigEndian.Uint64(digest[:]) >> 1), counts: map[string]int64{}}
}

// announce records the intent to create a file. It must be called before the file is created.
func (r *rewrite) announce(ctx context.Context, location string) error {
	base := baseSnapshot{r.t.CurrentSnapshot().SnapshotID, r.t.Metadata().LastSequenceNumber()}
	in, err := r.recordIntent(ctx, &base, sizedFile{Location: location})
	r.intents = append(r.intents, in)
	return err
}

// discard deletes the files of a rewrite whose commit was never sent.
func (r *rewrite) discard(ctx context.Context) error {
	for _, in := range r.intents {
		if err := r.deleteFile(ctx, r.t, in.Files[0].Location); err != nil {
			return err
		}
	}
	return r.closeIntents(ctx, r.intents...)
}

// commit makes the snapshot current, and returns the resulting table.
func (r *rewrite) commit(ctx context.Context, s *table.Snapshot) (*table.Table, error) {
	var main table.SnapshotRef
	for name, ref := range r.t.Metadata().Refs() {
		if name == table.MainBranch {
			main = ref
		}
	}

	// Setting a reference also sets its retention limits, so repeat those that it has.
	move := table.NewSetSnapshotRefUpdate(table.MainBranch, r.id, table.BranchRef,
		*cmp.Or(main.MaxRefAgeMs, new(int64)), *cmp.Or(main.MaxSnapshotAgeMs, new(int64)), *cmp.Or(main.MinSnapshotsToKeep, new(int)))

	applied := func(after *table.Table) bool { return after.SnapshotByID(r.id) != nil }
	after, err := r.send(ctx, r.t, applied, table.NewAddSnapshotUpdate(s), move)
	if err != nil {
		_, _, cleanup := r.settle(ctx, r.intents)
		return nil, errors.Join(err, ignore(cleanup, errConflict))
	}
	return after, r.closeIntents(ctx, r.intents...)
}

// manifestKind is what the entries of one manifest have in common.
type manifestKind struct {
	spec    int32
	content iceberg.ManifestContent
}

// manifestEntries is the most that a new manifest holds.
const manifestEntries = 5000

// mergeable reports whether a manifest is small, and may be merged with others.
func mergeable(t *table.Table, m iceberg.ManifestFile) bool {
	return t.Properties().GetBool(table.ManifestMergeEnabledKey, true) && m.AddedDataFiles()+m.ExistingDataFiles() < manifestEntries/5
}

// manifests returns those of the new snapshot. It rewrites the small ones and those with a removed file.
func (r *rewrite) manifests(ctx context.Context, old []iceberg.ManifestFile, removes func(iceberg.DataFile) bool) (all []iceberg.ManifestFile, _ error) {
	pending := map[manifestKind][]iceberg.ManifestEntry{}

	// flush writes the pending entries of each kind, for as long as at least minEntries of them are left.
	flush := func(minEntries int) error {
		for kind := range pending {
			for len(pending[kind]) >= minEntries {
				n := min(len(pending[kind]), manifestEntries)
				m, err := r.writeManifest(ctx, kind, pending[kind][:n], removes)
				if err != nil {
					return err
				}
				all = append(all, m)
				pending[kind] = pending[kind][n:]
			}
		}
		return nil
	}

	for _, f := range r.added {
		kind := manifestKind{f.SpecID(), iceberg.ManifestContentDeletes}
		if f.ContentType() == iceberg.EntryContentData {
			kind.content = iceberg.ManifestContentData
		}
		pending[kind] = append(pending[kind], iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &r.id, nil, nil, f))
		r.count(f, "added", "added")
		r.count(f, "total", "total")
	}

	for _, m := range old {
		var entries []iceberg.ManifestEntry
		rewritten := mergeable(r.t, m)
		for entry, err := range m.Entries(fileIO{ctx, r.storage}, true) {
			if err != nil {
				return nil, err
			}
			entries = append(entries, entry)
			if removes(entry.DataFile()) {
				rewritten = true
				r.count(entry.DataFile(), "deleted", "removed")
			} else {
				r.count(entry.DataFile(), "total", "total")
			}
		}

		if !rewritten && len(entries) > 0 {
			all = append(all, m)
			continue
		}
		kind := manifestKind{m.PartitionSpecID(), m.ManifestContent()}
		pending[kind] = append(pending[kind], entries...)
		if err := flush(manifestEntries); err != nil {
			return nil, err
		}
	}

	err := flush(1)
	return all, err
}

// count adds a file to the snapshot's summary. The two prefixes differ because Iceberg has the keys
// deleted-data-files and deleted-records, but removed-delete-files and removed-files-size.
func (r *rewrite) count(f iceberg.DataFile, dataPrefix, prefix string) {
	r.counts[prefix+"-files-size"] += *cmp.Or(f.ContentSizeInBytes(), new(f.FileSizeBytes()))
	switch f.ContentType() {
	case iceberg.EntryContentData:
		r.counts[dataPrefix+"-data-files"]++
		r.counts[dataPrefix+"-records"] += f.Count()
	case iceberg.EntryContentPosDeletes:
		r.counts[prefix+"-delete-files"]++
		r.counts[prefix+"-position-deletes"] += f.Count()
	default:
		r.counts[prefix+"-delete-files"]++
		r.counts[prefix+"-equality-deletes"] += f.Count()
	}
}

func (r *rewrite) writeManifest(ctx context.Context, kind manifestKind, entries []iceberg.ManifestEntry, removes func(iceberg.DataFile) bool) (iceberg.ManifestFile, error) {
	meta := r.t.Metadata()
	spec := meta.PartitionSpecByID(int(kind.spec))
	if spec == nil {
		return nil, fmt.Errorf("a manifest has the unknown partition spec %d", kind.spec)
	}

	var data bytes.Buffer
	w, err := iceberg.NewManifestWriter(meta.Version(), &data, avroSpec(*spec), meta.CurrentSchema(), r.id, iceberg.WithManifestWriterContent(kind.content))
	if err != nil {
		return nil, err
	}

	for _, entry := range entries {
		write := w.Existing
		if entry.SnapshotID() == r.id {
			write = w.Add
		} else if removes(entry.DataFile()) {
			write = w.Delete
		}
		if err := write(entry); err != nil {
			return nil, fmt.Errorf("%w: %w", errManifests, err)
		}
	}

	if err := w.Close(); err != nil {
		return nil, err
	}
	location := fmt.Sprintf("%s/%s-m%d.avro", metadataDir(meta), r.uuid, r.next())
	if err := r.writeFile(ctx, location, data.Bytes()); err != nil {
		return nil, err
	}
	return w.ToManifestFile(location, int64(data.Len()))
}

func (r *rewrite) writeFile(ctx context.Context, location string, data []byte) error {
	if err := r.announce(ctx, location); err != nil {
		return err
	}
	f, err := tableIO{fileIO{ctx, r.storage}, r.t.Metadata()}.Create(location)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Close())
}

// snapshot writes the manifest list.
func (r *rewrite) snapshot(ctx context.Context, manifests []iceberg.ManifestFile) (*table.Snapshot, error) {
	meta := r.t.Metadata()
	properties := iceberg.Properties{"clinkctl.maintenance": string(r.ID)}
	for _, name := range []string{"data-files", "delete-files", "records", "files-size", "position-deletes", "equality-deletes"} {
		properties["total-"+name] = "0"
	}
	for name, n := range r.counts {
		properties[name] = strconv.FormatInt(n, 10)
	}

	s := &table.Snapshot{
		SnapshotID:       r.id,
		ParentSnapshotID: currentSnapshot(r.t),
		SequenceNumber:   meta.LastSequenceNumber() + 1,
		TimestampMs:      time.Now().UnixMilli(), // the library's clock, which dates all other snapshots
		ManifestList:     fmt.Sprintf("%s/snap-%d-0-%s.avro", metadataDir(meta), r.id, r.uuid),
		Summary:          &table.Summary{Operation: table.OpReplace, Properties: properties},
		SchemaID:         new(meta.CurrentSchema().ID),
	}

	// From version 3, the snapshot assigns row IDs to the data manifests that have none yet.
	if meta.Version() >= 3 {
		s.FirstRowID = new(meta.NextRowID())
		s.AddedRows = new(int64)
		for _, m := range manifests {
			if m.ManifestContent() == iceberg.ManifestContentData && m.FirstRowID() == nil {
				*s.AddedRows += m.AddedRows() + m.ExistingRows()
			}
		}
	}

	var list bytes.Buffer
	if err := iceberg.WriteManifestList(meta.Version(), &list, r.id, s.ParentSnapshotID, &s.SequenceNumber, meta.NextRowID(), manifests); err != nil {
		return nil, err
	}
	return s, r.writeFile(ctx, s.ManifestList, list.Bytes())
}
