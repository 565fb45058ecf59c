//go:build !slim

package iceberg

import (
	cryptorand "crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

const month = 30 * 24 * time.Hour

// maintenanceIn returns the request of a gc at a later time.
func (t *testTable) maintenanceIn(d time.Duration) features.Maintenance {
	id, err := runstate.NewToken(time.Now(), cryptorand.Reader)
	t.check(err)
	return features.Maintenance{ID: id, Now: time.Now().Add(d), KeepSince: time.Now().Add(d - time.Hour)}
}

func (t *testTable) maintainIn(s *sink, d time.Duration) *table.Table {
	t.Helper()
	_, err := s.Maintain(t.Context(), t.maintenanceIn(d))
	t.check(err)
	loaded, _ := t.load(s)
	return loaded
}

func (t *testTable) updateTable(s *sink, update table.Update) {
	_, _, err := s.CommitTable(t.Context(), s.identifier(), nil, []table.Update{update})
	t.check(err)
}

func (t *testTable) countFiles(pattern string) int {
	names, err := filepath.Glob(filepath.Join(t.dir, pattern))
	t.check(err)
	return len(names)
}

func (t *testTable) expectLive(loaded *table.Table, want ...int64) {
	t.Helper()
	var got []int64
	t.check(liveRows(t.Context(), loaded, loaded.Schema().Fields(), func(b *columnar.Batch) error {
		got = append(got, b.Columns[0].I64...)
		return nil
	}))
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the rows are %v, want %v", got, want)
	}
}

func TestExpiryOfThreeReplaces(t *testing.T) {
	for name, c := range map[string]struct {
		property         string
		ref              table.RefType // of the first snapshot
		after            time.Duration
		snapshots, files int
	}{
		"old":           {"a=b", "", month, 1, 1},
		"young":         {"a=b", "", month / 10, 3, 3},
		"shorter limit": {"history.expire.max-snapshot-age-ms=1", "", month / 10, 1, 1},
		"resumable":     {"history.expire.max-snapshot-age-ms=1", "", time.Minute, 3, 3},
		"minimum":       {"history.expire.min-snapshots-to-keep=2", "", month, 2, 2},
		"disabled":      {"gc.enabled=False", "", month, 3, 3},
		"tag":           {"history.expire.max-ref-age-ms=1", table.TagRef, month, 2, 2},
		"branch":        {"history.expire.max-ref-age-ms=1", table.BranchRef, month, 2, 2},
		"outside":       {"write.data.path=DIR/a/b2/data", "", month, 1, 3},
		"version 1":     {"format-version=1", "", month, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			tt := newTestTable(t)
			var s *sink
			for i := range int64(3) {
				var a runstate.Artifact
				s, a = tt.beginWith(map[string]any{"mode": modeReplace, "properties": []any{strings.Replace(c.property, "DIR", tt.dir, 1)}})
				tt.check(s.PublishAll(t.Context(), tt.stage(s, a, i)))
				loaded, _ := tt.load(s)
				if i == 0 && c.ref != "" {
					tt.updateTable(s, table.NewSetSnapshotRefUpdate("first", *currentSnapshot(loaded), c.ref, 0, 0, 0))
				}
			}
			uncommitted := strings.TrimPrefix(dataDir(s.opened), "file://") + "/other.parquet"
			tt.check(os.WriteFile(uncommitted, nil, 0o600))
			loaded := tt.maintainIn(s, c.after)
			tt.check(os.Remove(uncommitted))
			tt.expectLive(loaded, 2)
			if snapshots, files := len(loaded.Metadata().Snapshots()), tt.countFiles("a/*/data/*.parquet"); snapshots != c.snapshots || files != c.files {
				t.Errorf("got %d snapshots and %d files, want %d and %d", snapshots, files, c.snapshots, c.files)
			}
		})
	}
}

func TestMistypedHistoryLimit(t *testing.T) {
	tt := newTestTable(t)
	s := tt.add(1)
	tt.check(s.setProperties(t.Context(), s.opened, iceberg.Properties{table.MaxSnapshotAgeMsKey: "90d"}))
	if _, err := s.Maintain(t.Context(), tt.maintenanceIn(month)); err == nil || !strings.Contains(err.Error(), "history.expire.max-snapshot-age-ms") {
		t.Errorf("got %v, want an error that names the property", err)
	}
}

func TestRollbackOutlivesExpiry(t *testing.T) {
	tt := newTestTable(t)
	var runs []runstate.Token
	for i := range int64(5) {
		s, a := tt.begin(modeAppend)
		tt.check(s.PublishAll(t.Context(), tt.stage(s, a, i)))
		runs = append(runs, a.Run)
		if i == 2 {
			tt.updateTable(s, table.NewSetSnapshotRefUpdate(table.MainBranch, s.opened.CurrentSnapshot().SnapshotID, table.BranchRef, 0, 0, 0))
		}
		tt.maintainIn(s, month)
	}
	s, _ := tt.begin(modeAppend)
	for i, run := range runs {
		if undone, err := s.RolledBack(t.Context(), run); err != nil || undone != (i == 2) {
			t.Errorf("run %d: rolled back = %v, %v", i, undone, err)
		}
	}
}

func TestCompactionWaitsForReplace(t *testing.T) {
	tt := newTestTable(t)
	for i := range int64(smallFiles) {
		tt.add(i)
	}
	s, a := tt.begin(modeReplace)
	staged := tt.stage(s, a, 20)
	tt.maintainIn(tt.add(21), 0)
	tt.check(s.PublishAll(t.Context(), staged))
	tt.expectLive(tt.maintainIn(s, month), 20, 21)
}

func TestCompactionLeavesFilesWithEqualityDeletes(t *testing.T) {
	tt := newTestTable(t)
	s := tt.add(-1)
	tt.foreignCommit(s, iceberg.EntryContentEqDeletes)
	for i := range int64(smallFiles) {
		tt.add(i)
	}
	data, deletes, err := s.tableFiles(t.Context(), tt.maintainIn(s, month))
	if err != nil || len(data) != 2 || len(deletes) != 1 {
		t.Errorf("got %d data and %d delete files, want 2 and 1: %v", len(data), len(deletes), err)
	}
}

func TestDeletesAreMergedAndThenApplied(t *testing.T) {
	tt := newTestTable(t)
	var rows []int64
	for i := range int64(20) {
		rows = append(rows, i)
	}
	s, a := tt.begin(modeAppend)
	tt.check(s.PublishAll(t.Context(), tt.stage(s, a, rows...)))
	loaded, data := tt.load(s)
	for i, want := range []int{1, 2, 3, 4, 1, 0} {
		deleted := newPositions()
		deleted.Set(uint64(i))
		f, err := s.writeDeletes(t.Context(), dataDir(loaded.Metadata())+"/deletes-"+cryptorand.Text(), loaded.Metadata(), data[0], deleted)
		tt.check(err)
		tx := loaded.NewTransaction()
		tt.check(tx.NewRowDelta(nil).AddDeletes(f).Commit(t.Context()))
		_, err = tx.Commit(t.Context())
		tt.check(err)
		loaded = tt.maintainIn(s, month)
		tt.expectLive(loaded, rows[i+1:]...)
		if got := tt.countFiles("a/b/data/deletes-*"); got != want {
			t.Errorf("%d deletes are in %d files, want %d", i+1, got, want)
		}
	}
}

func TestOldMetadataOfThisTableOnly(t *testing.T) {
	tt := newTestTable(t)
	s, _ := tt.beginWith(map[string]any{"properties": []any{"write.metadata.previous-versions-max=1"}})
	foreign := tt.dir + "/a/b/metadata/00000-ab.metadata.json"
	tt.check(os.WriteFile(foreign, []byte(`{"table-uuid": "another"}`), 0o600))
	for _, value := range []string{"1", "2", "3"} {
		tt.check(s.setProperties(t.Context(), s.opened, iceberg.Properties{"n": value}))
	}
	tt.maintainIn(s, 0)
	tt.check(os.Remove(foreign))
	if got := tt.countFiles("a/b/metadata/*.json"); got != 2 {
		t.Errorf("got %d metadata files, want 2", got)
	}
}

func TestPermanentReceiptsAreBounded(t *testing.T) {
	tt := newTestTable(t)
	s, a := tt.begin(modeReplace)
	receipts := iceberg.Properties{}
	for range 2 * keptPermanent {
		run, err := runstate.NewToken(time.Now().Add(time.Minute), cryptorand.Reader)
		tt.check(errors.Join(err, s.PutNote(t.Context(), runstate.ManifestName(run), []byte("{}"))))
		receipts[receiptPrefix+string(run)] = replaceReceipt{Permanent: true}.String()
	}
	tt.check(s.setProperties(t.Context(), s.opened, receipts))
	if removed := len(tt.maintainIn(s, 0).Properties()) - len(tt.maintainIn(s, month).Properties()); removed != keptPermanent {
		t.Errorf("removed %d receipts, want %d", removed, keptPermanent)
	}
	if err := s.PublishAll(t.Context(), tt.stage(s, a, 1)); !errors.Is(err, features.ErrTooLate) {
		t.Errorf("an older replace: got %v, want ErrTooLate", err)
	}
}

func TestBelow(t *testing.T) {
	for _, c := range [][3]string{
		{"file:///t/", "file:/t/data/f", "data/f"},
		{"s3://b/t", "s3a://b/t/f", "f"},
		{"/t", "/t2/f", ""},
		{"/t", "/t/../u/f", ""},
		{"/t", "/t/%2e%2e/f", ""},
		{"", "/f", ""},
	} {
		if got := below(c[0], c[1]); got != c[2] {
			t.Errorf("below(%q, %q) = %q, want %q", c[0], c[1], got, c[2])
		}
	}
}
