//go:build !slim

package iceberg

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// testTable has a decimal and a float column, in a SQLite catalog.
type testTable struct {
	*testing.T
	dir    string
	schema columnar.Schema
}

func newTestTable(t *testing.T) *testTable {
	columns, err := columnar.ParseColumns("d:decimal(18,0),f:float64")
	tt := &testTable{t, t.TempDir(), columnar.Schema{Columns: columns}}
	tt.check(err)
	return tt
}

func (t *testTable) check(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// begin opens the table and starts a run.
func (t *testTable) begin(mode string) (*sink, runstate.Artifact) {
	return t.beginWith(map[string]any{"mode": mode})
}

func (t *testTable) beginWith(options map[string]any) (*sink, runstate.Artifact) {
	s, a := t.openRun(options)
	return s.(*sink), a
}

func (t *testTable) openRun(options map[string]any) (stage.Sink, runstate.Artifact) {
	options["create_table"] = true
	backend := Backend([]stage.Backend{file.Backend(vfs.OS(), cryptorand.Reader)}, cryptorand.Reader)
	at, err := backend.Expand("iceberg+sqlite://"+t.dir+"/c.db?table=a.b", options, 0)
	t.check(err)
	at.Schema = func(context.Context) (*columnar.Schema, error) { return &t.schema, nil }
	s, err := backend.Open(t.Context(), at, true)
	t.check(err)
	t.Cleanup(func() { t.check(s.Close()) })
	run, err := runstate.NewToken(time.Now(), cryptorand.Reader)
	t.check(errors.Join(err, s.(stage.Prober).Probe(t.Context(), run)))
	return s, runstate.Artifact{Run: run, Attempt: 1, Checkpoint: 1}
}

// stage writes each value as a row group.
func (t *testTable) stage(s *sink, a runstate.Artifact, values ...int64) []runstate.Handle {
	w, err := s.Open(t.Context(), a, &t.schema)
	t.check(err)
	for _, v := range values {
		columns := []columnar.Vector{{Valid: []byte{1}, I64: []int64{v}}, {Valid: []byte{1}, F64: []float64{float64(v)}}}
		t.check(stage.Write(t.Context(), w, &columnar.Batch{Rows: 1, Columns: columns}))
	}
	h, err := w.Prepare(t.Context())
	t.check(err)
	return []runstate.Handle{h}
}

func (t *testTable) add(value int64) *sink {
	s, a := t.begin(modeAppend)
	t.check(s.PublishAll(t.Context(), t.stage(s, a, value)))
	return s
}

func (t *testTable) load(s *sink) (loaded *table.Table, files []iceberg.DataFile) {
	loaded, err := s.reload(t.Context())
	t.check(err)
	t.check(s.eachEntry(t.Context(), loaded.CurrentSnapshot(), func(e iceberg.ManifestEntry) error { files = append(files, e.DataFile()); return nil }))
	return loaded, files
}

// expect checks each file's number of row groups, decimal bounds and lowest float.
func (t *testTable) expect(s *sink, want ...string) {
	t.Helper()
	var got []string
	_, files := t.load(s)
	for _, f := range files {
		low, err := decodeValue(iceberg.Float64Type{}, f.LowerBoundValues()[2])
		t.check(err)
		got = append(got, fmt.Sprintf("%d %x %x %v", len(f.SplitOffsets()), f.LowerBoundValues()[1], f.UpperBoundValues()[1], low))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the files are %q, want %q", got, want)
	}
}

// foreignCommit adds a delete file, or a data file that compacts all others. Neither is ever read.
func (t *testTable) foreignCommit(s *sink, content iceberg.ManifestEntryContent) {
	loaded, files := t.load(s)
	b, err := iceberg.NewDataFileBuilder(loaded.Spec(), content, t.dir+"/"+cryptorand.Text(), iceberg.ParquetFile, nil, nil, nil, 1, 1)
	t.check(err)
	tx := loaded.NewTransaction()
	if content == iceberg.EntryContentEqDeletes {
		t.check(tx.NewRowDelta(nil).AddDeletes(b.EqualityFieldIDs([]int{1}).Build()).Commit(t.Context()))
	} else {
		rewrite := tx.NewRewrite(nil).AddDataFile(b.Build())
		for _, f := range files {
			rewrite.DeleteFile(f)
		}
		t.check(rewrite.Commit(t.Context()))
	}
	_, err = tx.Commit(t.Context())
	t.check(err)
}

// Two sinks stage for one run, as workers on different hosts do.
func TestRowGroupsFromSeveralWriters(t *testing.T) {
	tt := newTestTable(t)
	first, a := tt.begin(modeAppend)
	second, _ := tt.begin(modeAppend)
	handles := tt.stage(first, a, -2, 128, -129)
	a.Subtask, second.maxFileBytes = 1, 1
	tt.check(first.PublishAll(t.Context(), append(handles, tt.stage(second, a, 1, -2)...)))
	tt.expect(first, "1 01 01 1", "1 fe fe -2", "3 ff7f 0080 -129")
}

func TestReplaceRemovesDeleteFiles(t *testing.T) {
	tt := newTestTable(t)
	tt.foreignCommit(tt.add(1), iceberg.EntryContentEqDeletes)
	s, a := tt.begin(modeReplace)
	tt.check(s.PublishAll(t.Context(), tt.stage(s, a, 2)))
	tt.expect(s, "1 02 02 2")
}

func TestReplaceAfterCompaction(t *testing.T) {
	tt := newTestTable(t)
	tt.add(1)
	s, a := tt.begin(modeReplace)
	tt.foreignCommit(s, iceberg.EntryContentData)
	tt.add(3)
	tt.check(s.PublishAll(t.Context(), tt.stage(s, a, 2)))
	tt.expect(s, "1 02 02 2", "1 03 03 3")

	s, a = tt.begin(modeReplace)
	tt.foreignCommit(tt.add(4), iceberg.EntryContentData)
	if err := s.PublishAll(t.Context(), tt.stage(s, a, 5)); !errors.Is(err, stage.ErrRejected) {
		t.Errorf("replacing a file with old and new rows: got %v, want a rejection", err)
	}
}
