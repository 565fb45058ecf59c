//go:build !slim

package iceberg

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

// change is a row of a mirror with the columns id and n.
type change struct {
	kind  string
	id, n int64
}

// stageChanges stages each list of changes as an artifact of one run. A file has up to four rows.
func (t *testTable) stageChanges(given map[string]any, artifacts ...[]change) (upsertSink, runstate.Token, []runstate.Handle) {
	var err error
	t.schema.Columns, err = columnar.ParseColumns("id:int64,__row_kind:string,n:int64")
	t.check(err)
	opened, a := t.openRun(options.Join(given, map[string]any{"mode": modeUpsert}))
	s := opened.(upsertSink)
	s.keySlots, s.maxFileBytes = 4, 1
	var handles []runstate.Handle
	for _, changes := range artifacts {
		w, err := s.Open(t.Context(), a, &t.schema)
		t.check(err)
		for group := range slices.Chunk(changes, 4) {
			var b columnar.Batch
			b.Reset(t.schema.Columns)
			for _, c := range group {
				c.addTo(&b)
			}
			t.check(stage.Write(t.Context(), w, &b))
		}
		h, err := w.Prepare(t.Context())
		t.check(err)
		handles = append(handles, h)
		a.Checkpoint++
	}
	return s, a.Run, handles
}

func (c change) addTo(b *columnar.Batch) {
	b.Rows++
	b.Columns[1].AddSpan(columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(c.kind))})
	b.Data = append(b.Data, c.kind...)
	for i, value := range map[int]int64{0: c.id, 2: c.n} {
		v := &b.Columns[i]
		if c.kind == changecolumn.Truncate {
			v.Null()
		} else {
			v.Valid, v.I64 = append(v.Valid, 1), append(v.I64, value)
		}
	}
}

func (t *testTable) applyChanges(given map[string]any, artifacts ...[]change) (upsertSink, runstate.Token) {
	s, run, handles := t.stageChanges(given, artifacts...)
	t.check(s.PublishAll(t.Context(), handles))
	return s, run
}

// expectValues compares the sorted column n.
func (t *testTable) expectValues(s upsertSink, want ...int64) {
	t.Helper()
	loaded, _ := t.load(s.sink)
	var got []int64
	t.check(liveRows(t.Context(), loaded, loaded.Schema().Fields(), func(b *columnar.Batch) error {
		got = append(got, b.Columns[1].I64...)
		return nil
	}))
	slices.Sort(got)
	populated, err := s.HasRows(t.Context())
	if !slices.Equal(got, want) || populated != (len(want) > 0) || err != nil {
		t.Fatalf("the table has %v, want %v; HasRows returns %v, %v", got, want, populated, err)
	}
}

func keyedByID() map[string]any { return map[string]any{"primary_key": []any{"id"}} }

// The keys need several passes, and the table is upgraded to format version 3 while it has delete files.
func TestMirrorMatchesModel(t *testing.T) {
	tt, random := newTestTable(t), rand.New(rand.NewPCG(1, 2))
	given := options.Join(keyedByID(), map[string]any{"changes": true})
	model := map[int64]int64{}
	for round := range 12 {
		changes := make([]change, 20)
		for i := range changes {
			c := change{"insert", (random.Int64N(24) - 12) * 100, int64(round*100 + i)}
			switch {
			case round%4 == 3 && i == round:
				c.kind = changecolumn.Truncate
				clear(model)
			case random.IntN(4) == 0:
				c.kind = "delete"
				delete(model, c.id)
			default:
				model[c.id] = c.n
			}
			changes[i] = c
		}
		s, _ := tt.applyChanges(given, changes[:9], nil, changes[9:])
		tt.expectValues(s, slices.Sorted(maps.Values(model))...)
		if round == 4 {
			_, _, err := s.CommitTable(t.Context(), s.identifier(), nil, []table.Update{table.NewUpgradeFormatVersionUpdate(3)})
			tt.check(err)
		}
	}
	s, _ := tt.applyChanges(given, []change{{kind: changecolumn.Truncate}})
	tt.expectValues(s)
}

func TestMirrorWithoutKey(t *testing.T) {
	tt, given := newTestTable(t), map[string]any{"changes": true}
	tt.applyChanges(given, []change{{kind: changecolumn.Truncate}, {"insert", 1, 1}})
	s, _ := tt.applyChanges(given, []change{{"insert", 1, 1}, {"insert", 1, 1}})
	tt.expectValues(s, 1, 1, 1)
	tt.applyChanges(given, []change{{"insert", 2, 2}, {kind: changecolumn.Truncate}, {"insert", 3, 3}})
	tt.expectValues(s, 3)
}

func TestRunThatOnlyDeletes(t *testing.T) {
	tt := newTestTable(t)
	tt.applyChanges(keyedByID(), []change{{"insert", 1, 1}})
	s, run := tt.applyChanges(keyedByID(), []change{{"delete", 1, 0}})
	tt.applyChanges(keyedByID(), []change{{"delete", 1, 0}}) // changes nothing
	tt.expectValues(s)
	loaded, _ := tt.load(s.sink)
	if last := lastCommits(loaded.Metadata())[0]; !strings.HasPrefix(last, string(run)) {
		t.Errorf("the last commit is %s, so a rollback of %s could go unnoticed", last, run)
	}
	data, deletes, err := s.tableFiles(t.Context(), loaded)
	tt.check(err)
	if len(deletes) != 1 || deleteTarget(deletes[0].DataFile()) != data[0].DataFile().FilePath() {
		t.Errorf("got %d delete files, want one whose bounds are the data file's path", len(deletes))
	}
}

func TestClaimAfterNewerUpsert(t *testing.T) {
	tt := newTestTable(t)
	tt.applyChanges(keyedByID(), []change{{"insert", 1, 1}})
	s, run, handles := tt.stageChanges(keyedByID(), []change{{"insert", 1, 2}})
	began := time.Now().Add(-time.Hour)
	export, err := runstate.NewToken(began, rand.NewChaCha8([32]byte{}))
	tt.check(err)
	if err := s.Claim(t.Context(), run, export, nil); !errors.Is(err, stage.ErrSuperseded) {
		t.Fatalf("got %v, want ErrSuperseded", err)
	}
	s.openedAt = began // now the other run's clock was ahead
	tt.check(s.Claim(t.Context(), run, export, nil))
	tt.check(s.PublishAll(t.Context(), handles))
	tt.expectValues(s, 2)
}

func TestOrderedIntegers(t *testing.T) {
	numbers := []int64{-1 << 63, -257, -256, -2, -1, 0, 1, 255, 256, 1<<63 - 1}
	for i, n := range numbers[1:] {
		if bytes.Compare(appendOrdered(nil, numbers[i]), appendOrdered(nil, n)) >= 0 {
			t.Errorf("%d does not sort before %d", numbers[i], n)
		}
	}
}
