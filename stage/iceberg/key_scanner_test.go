//go:build !slim

package iceberg

import (
	"strconv"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/stagetest/recordtest"
)

func TestCopyInStepsLaws(t *testing.T) { recordtest.RunCopyInSteps(t, newDatabase) }

// upsertRange upserts the IDs from first to last.
func (t *testTable) upsertRange(first, last int64) upsertSink {
	var changes []change
	for id := first; id <= last; id++ {
		changes = append(changes, change{"insert", id, 0})
	}
	s, _ := t.applyChanges(keyedByID(), changes)
	return s
}

// scanInto adds the IDs of one scan to a set.
func (t *testTable) scanInto(visited map[int]bool, s upsertSink, after []byte, limit int) []byte {
	scan := stage.KeyScan{Key: []stage.QueryColumn{{Name: "id", Kind: columnar.Int64}}, After: after, Limit: limit}
	next, err := s.ScanKeys(t.Context(), scan, func(key [][]byte) error {
		id, err := strconv.Atoi(string(key[0]))
		visited[id] = true
		return err
	})
	t.check(err)
	return next
}

// Between scans, more rows are rewritten than a scan visits. The first maintenance compacts all files,
// including the bookmark's.
func TestKeyScansEndBesideMaintenance(t *testing.T) {
	for name, c := range map[string]struct {
		firstMaintenance time.Duration
		scans            int
	}{
		"the snapshot stays":   {0, 4},
		"the snapshot expires": {month, 5},
	} {
		t.Run(name, func(t *testing.T) {
			tt := newTestTable(t)
			s := tt.upsertRange(1, 40)
			visited := map[int]bool{}
			after := tt.scanInto(visited, s, nil, 10)
			s = tt.upsertRange(1, 2) // the snapshot of the last run never expires
			tt.maintainIn(s.sink, c.firstMaintenance)

			for range c.scans - 1 {
				s = tt.upsertRange(1, 14)
				tt.maintainIn(s.sink, 0)
				if after == nil {
					t.Fatal("the series has ended early")
				}
				after = tt.scanInto(visited, s, after, 10)
			}
			if after != nil || len(visited) != 40 {
				t.Errorf("visited %d of 40 keys, and ended with %s", len(visited), after)
			}
		})
	}
}

func TestKeyScansStartAgainAfterARollback(t *testing.T) {
	tt := newTestTable(t)
	s := tt.upsertRange(1, 4)
	before, _ := tt.load(s.sink)
	tt.applyChanges(keyedByID(), []change{{"delete", 1, 0}})

	visited := map[int]bool{}
	after := tt.scanInto(visited, s, nil, 1)
	tt.updateTable(s.sink, table.NewSetSnapshotRefUpdate(table.MainBranch, *currentSnapshot(before), table.BranchRef, 0, 0, 0))
	tt.scanInto(visited, s, after, 10)
	if len(visited) != 4 {
		t.Errorf("visited %v, want the restored row too", visited)
	}
}
