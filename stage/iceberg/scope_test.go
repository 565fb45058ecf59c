//go:build !slim

package iceberg

import (
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// newScopedTable has the partitions a and b. A row's a, b and n are the digits of a number.
func newScopedTable(t *testing.T) *testTable {
	tt := newTestTable(t)
	var err error
	tt.schema.Columns, err = columnar.ParseColumns("a:int64,b:int64,n:int64")
	tt.check(err)
	return tt
}

// stagedRun can be committed at any later time.
type stagedRun struct {
	*sink
	id      runstate.Token
	handles []runstate.Handle
}

// start stages a run. where is "append", "" for the whole table, or a scope.
func (t *testTable) start(where string, rows ...int64) stagedRun {
	options := map[string]any{"mode": modeReplace, "partition_by": "a,b"}
	if where == modeAppend {
		options["mode"] = modeAppend
	} else if where != "" {
		options["replace_where"] = where
	}
	s, a := t.beginWith(options)
	w, err := s.Open(t.Context(), a, &t.schema)
	t.check(err)
	for _, row := range rows {
		b := &columnar.Batch{Rows: 1}
		for _, digit := range []int64{row / 100, row / 10 % 10, row % 10} {
			b.Columns = append(b.Columns, columnar.Vector{Valid: []byte{1}, I64: []int64{digit}})
		}
		t.check(stage.Write(t.Context(), w, b))
	}
	h, err := w.Prepare(t.Context())
	t.check(err)
	return stagedRun{s, a.Run, []runstate.Handle{h}}
}

func (t *testTable) commit(r stagedRun) stagedRun {
	t.Helper()
	t.check(r.PublishAll(t.Context(), r.handles))
	return r
}

// expectRows assumes one row per file. n is 0 in the files of foreignFile.
func (t *testTable) expectRows(r stagedRun, want ...int64) {
	t.Helper()
	var got []int64
	_, files := t.load(r.sink)
	for _, f := range files {
		row := f.Partition()[1000].(int64)*100 + f.Partition()[1001].(int64)*10
		if n := f.LowerBoundValues()[3]; n != nil {
			row += int64(n[0])
		}
		got = append(got, row)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the rows are %v, want %v", got, want)
	}
}

func (t *testTable) expectRemoved(r stagedRun, want int64) {
	t.Helper()
	if got, known, err := r.Removed(t.Context(), r.id); got != want || !known || err != nil {
		t.Errorf("removed %d rows (%v, %v), want %d", got, known, err, want)
	}
}

// foreignFile commits a file to the partition (a, 1): a delete file, or a compaction of its data files.
func (t *testTable) foreignFile(r stagedRun, content iceberg.ManifestEntryContent, a, rows int64) {
	loaded, files := t.load(r.sink)
	b, err := iceberg.NewDataFileBuilder(loaded.Spec(), content, t.dir+"/"+cryptorand.Text(), iceberg.ParquetFile, map[int]any{1000: a, 1001: int64(1)}, nil, nil, rows, 1)
	t.check(err)
	tx := loaded.NewTransaction()
	if content == iceberg.EntryContentData {
		rewrite := tx.NewRewrite(nil).AddDataFile(b.Build())
		for _, f := range files {
			if f.Partition()[1000] == a {
				rewrite.DeleteFile(f)
			}
		}
		t.check(rewrite.Commit(t.Context()))
	} else {
		t.check(tx.NewRowDelta(nil).AddDeletes(b.Build()).Commit(t.Context()))
	}
	_, err = tx.Commit(t.Context())
	t.check(err)
}

func TestReplacesCommitInAnyOrder(t *testing.T) {
	type run struct {
		where string
		rows  []int64
	}
	for _, c := range []struct {
		older, newer run
		want         []int64
	}{
		{run{"a = 1", []int64{112}}, run{"a = 2", []int64{213}}, []int64{112, 213}},
		{run{"a = 1", []int64{112}}, run{"a = 1", []int64{123}}, []int64{123, 211}},
		{run{"a = 3", []int64{312}}, run{"a = 3", nil}, []int64{111, 121, 211}},
		{run{"a = 1", []int64{112, 122}}, run{"b = 1", []int64{213}}, []int64{122, 213}},
		{run{"a = 1 AND b = 1", []int64{112}}, run{"a = 1", []int64{123}}, []int64{123, 211}},
		{run{"", []int64{112, 212}}, run{"a = 1", []int64{123}}, []int64{123, 212}},
		{run{"a = 1", []int64{112}}, run{"", []int64{213}}, []int64{213}},
	} {
		for _, order := range [][]int{{0, 1}, {1, 0}} {
			t.Run(fmt.Sprint(c.older.where, ",", c.newer.where, order), func(t *testing.T) {
				tt := newScopedTable(t)
				tt.commit(tt.start(modeAppend, 111, 121, 211))
				runs := []stagedRun{tt.start(c.older.where, c.older.rows...), tt.start(c.newer.where, c.newer.rows...)}
				tt.commit(runs[order[0]])
				tt.expectRows(tt.commit(runs[order[1]]), c.want...)
			})
		}
	}
}

func TestScopeAfterCompactionAndDeletes(t *testing.T) {
	tt := newScopedTable(t)
	first := tt.commit(tt.start(modeAppend, 111, 211))
	tt.foreignFile(first, iceberg.EntryContentData, 1, 5)
	tt.foreignFile(first, iceberg.EntryContentPosDeletes, 1, 2)
	r := tt.start("a = 1", 112)
	// Changes to other partitions do not hold up a late commit.
	tt.commit(tt.start(modeAppend, 213))
	tt.foreignFile(first, iceberg.EntryContentData, 2, 2)
	tt.foreignFile(first, iceberg.EntryContentPosDeletes, 2, 1)
	tt.commit(tt.start(modeAppend, 124))
	tt.expectRows(tt.commit(r), 112, 124, 210, 210)
	tt.expectRemoved(r, 3)

	r = tt.start("a = 1", 115)
	tt.foreignFile(first, iceberg.EntryContentPosDeletes, 1, 1)
	if err := r.PublishAll(t.Context(), r.handles); !errors.Is(err, stage.ErrRejected) {
		t.Errorf("replacing a partition with a newer delete: got %v, want a rejection", err)
	}
}
