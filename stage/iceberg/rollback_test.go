//go:build !slim

package iceberg

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
)

func TestRolledBack(t *testing.T) {
	// Snapshots are numbered from 1, in the order of the steps that make one.
	for _, c := range []struct{ steps, want string }{
		{"append append foreign compact replace", "[]"},
		{"append append append expire:1 expire:2", "[]"},
		{"append append append append expire:3", "[]"}, // as if a tag kept 1 and 2
		{"append append foreign foreign expire:2 expire:3", "[]"},
		{"append append foreign expire:2", "[]"},
		{"append append append back:1", "[2 3]"},
		{"append append back:1 append foreign", "[2]"},
		{"append append back:1 foreign expire:1", "[2]"},
		{"append append back:1 back:2", "[]"},
		{"append append back:1 foreign pick:2", "[]"},
		{"append append back:1 foreign pick:2 expire:2", "[]"},
		{"append replace back:1", "[2]"},
		{"append append back:1 expire:2", "[2]"},
		{"append append append back:1 foreign expire:2 expire:3", "[2 3]"},
		{"append append append back:1 expire:2 expire:3 append", "[2 3]"},
		{"append append empty back:1 expire:2", "[2]"},
	} {
		t.Run(c.steps, func(t *testing.T) {
			tt := newTestTable(t)
			var snapshots []int64
			var runs []runstate.Token
			for step := range strings.FieldsSeq(c.steps) {
				step, number, _ := strings.Cut(step, ":")
				var id int64
				if n, err := strconv.Atoi(number); err == nil {
					id = snapshots[n-1]
				}
				s, run := tt.apply(step, id)
				if loaded, _ := tt.load(s); !slices.Contains(snapshots, loaded.CurrentSnapshot().SnapshotID) {
					snapshots, runs = append(snapshots, loaded.CurrentSnapshot().SnapshotID), append(runs, run)
				}
			}
			s, _ := tt.begin(modeAppend)
			var got []int
			for i, run := range runs {
				undone, err := s.RolledBack(t.Context(), run)
				tt.check(err)
				if undone {
					got = append(got, i+1)
				}
			}
			if fmt.Sprint(got) != c.want {
				t.Errorf("the runs of snapshots %v are rolled back, want %s", got, c.want)
			}
		})
	}
}

// apply changes the table, as a run or as another tool would.
func (t *testTable) apply(step string, snapshot int64) (*sink, runstate.Token) {
	mode := modeAppend
	if step == modeReplace {
		mode = modeReplace
	}
	s, a := t.begin(mode)
	update := func(u table.Update) {
		_, _, err := s.CommitTable(t.Context(), s.identifier(), nil, []table.Update{u})
		t.check(err)
	}
	switch step {
	case modeAppend, modeReplace:
		t.check(s.PublishAll(t.Context(), t.stage(s, a, 1)))
	case "empty":
		t.check(s.PublishAll(t.Context(), t.stage(s, a)))
	case "foreign":
		t.foreignCommit(s, iceberg.EntryContentEqDeletes)
	case "compact":
		t.foreignCommit(s, iceberg.EntryContentData)
	case "pick":
		loaded, _ := t.load(s)
		b, err := iceberg.NewDataFileBuilder(loaded.Spec(), iceberg.EntryContentData, t.dir+"/picked", iceberg.ParquetFile, nil, nil, nil, 1, 1)
		t.check(err)
		tx := loaded.NewTransaction()
		t.check(tx.AddDataFiles(t.Context(), []iceberg.DataFile{b.Build()}, iceberg.Properties{summarySource: fmt.Sprint(snapshot)}))
		_, err = tx.Commit(t.Context())
		t.check(err)
	case "back":
		update(table.NewSetSnapshotRefUpdate(table.MainBranch, snapshot, table.BranchRef, -1, -1, -1))
	case "expire":
		update(table.NewRemoveSnapshotsUpdate([]int64{snapshot}, false))
	}
	return s, a.Run
}
