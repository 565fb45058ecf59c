package task_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/csv"
	"github.com/clinkctl/clinkctl/format/ndjson"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// recorder is a sink, its writer and a part. It keeps the first two columns of each row.
type recorder struct {
	stage.Sink
	stage.Writer
	rows []string
}

func (r *recorder) Open(context.Context, runstate.Artifact, *columnar.Schema) (stage.Writer, error) {
	return r, nil
}
func (r *recorder) NewPart() format.Part                             { return &recorder{} }
func (r *recorder) End() error                                       { return nil }
func (r *recorder) Size() int64                                      { return 0 }
func (r *recorder) Prepare(context.Context) (runstate.Handle, error) { return runstate.Handle{}, nil }
func (r *recorder) Discard(context.Context) error                    { r.rows = nil; return nil }

func (r *recorder) InPair() bool {
	return len(r.rows) > 0 && strings.HasPrefix(r.rows[len(r.rows)-1], "update_before")
}

func (r *recorder) Encode(b *columnar.Batch) error {
	for i := range b.Rows {
		r.rows = append(r.rows, fmt.Sprintf("%s %d", b.Bytes(b.Columns[0].Str[i]), b.Columns[1].I64[i]))
	}
	return nil
}

func (r *recorder) Append(_ context.Context, p format.Part) error {
	r.rows = append(r.rows, p.(*recorder).rows...)
	return nil
}

// randomChangelog returns the text of a source, the rows that a sink should get and the rejected lines.
// A negative value is filtered and "x" is invalid.
func randomChangelog(random *rand.Rand, name string, removes bool) (text string, rows, rejected []string) {
	line, form := 0, `{"__row_kind":%q,"id":%d,"v":%s}`+"\n"
	if name == "csv" {
		text = "__row_kind,id,v\n"
		line, form = 1, "%s,%d,%s\n"
	}
	add := func(kind string, id int) string {
		v := "1"
		if removes {
			v = []string{"1", "1", "-1", `"x"`}[random.IntN(4)]
		}
		text, line = text+fmt.Sprintf(form, kind, id, v), line+1
		return v
	}
	keep := func(ok bool, kind string, id int) {
		if ok {
			rows = append(rows, fmt.Sprint(kind, " ", id))
		}
	}
	reject := func(ok bool, line int) {
		if ok {
			rejected = append(rejected, fmt.Sprint("/in ", line))
		}
	}
	for id := 0; id < 60; id += 2 {
		switch kind := []string{"insert", "update_after", "delete", "update_before", "update_before"}[random.IntN(5)]; kind {
		case "delete":
			keep(add(kind, id) != "-1", kind, id)
		case "update_before":
			newID := id + random.IntN(2)
			before, after := add(kind, id) != "-1", add("update_after", newID)
			keep(before && after == "1", kind, id)
			keep(before && after == "-1", "delete", id)
			keep(after == "1", "update_after", newID)
			reject(before && after == `"x"`, line-1)
			reject(after == `"x"`, line)
		default:
			v := add(kind, id)
			keep(v == "1", kind, id)
			reject(v == `"x"`, line)
		}
	}
	return text, rows, rejected
}

func openChangelog(t *testing.T, p plan.Plan, text string) (cfg task.Config) {
	disk := vfs.NewMem(1)
	err := vfs.WriteNew(disk, "/in", []byte(text))
	sources := files.Sources{
		Stores: func(context.Context, stage.Place) (stage.Store, error) { return file.NewStore(disk), nil },
		Formats: func(name string, options map[string]any) (format.Format, error) {
			return map[string]format.Kind{"csv": csv.Kind(), "ndjson": ndjson.Kind()}[name].New(options)
		}}
	now := time.Unix(0, 0)
	cfg = task.Config{Plan: p, Workers: 3, Warn: func(...message.Message) {}, Now: func() time.Time { now = now.Add(time.Second); return now }}
	if err == nil {
		cfg.Source, _, err = sources.Find(t.Context(), p)
	}
	if err == nil {
		cfg.Splits, err = cfg.Source.Split(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// remaining returns the ranges that follow a position.
func remaining(splits []runstate.Split, at int64) (ranges []runstate.Range) {
	for i, s := range splits {
		if s.To > at {
			ranges = append(ranges, runstate.Range{Split: i, From: max(s.From, at), To: s.To, End: true})
		}
	}
	return ranges
}

func TestPairsDoNotDependOnBoundaries(t *testing.T) {
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		name, removes := []string{"csv", "ndjson"}[random.IntN(2)], random.IntN(4) > 0
		p := plan.Plan{Source: plan.Source{Path: "/in", Format: name, SplitBytes: 200 * random.Int64N(3)}, Subtasks: 1, MaxRejects: 100,
			Columns:    []runstate.Column{{Name: stage.RowKind, Type: "string"}, {Name: "id", Type: "int64"}, {Name: "v", Type: "int32"}},
			Sinks:      []plan.Sink{{Records: &stage.Capabilities{Ordered: true, PrimaryKey: []string{"id"}}}},
			Checkpoint: plan.Checkpoint{Rows: random.Int64N(6), Bytes: 70 * random.Int64N(3), Interval: plan.Duration(random.IntN(2))}}
		p.CommitCheckpoints = !removes || random.IntN(2) == 0
		if removes {
			p.Where, p.Sinks = "v > 0", append(p.Sinks, plan.Sink{Rejects: true})
		}
		text, wantRows, wantRejected := randomChangelog(random, name, removes)
		cfg := openChangelog(t, p, text)
		table, bad := &recorder{}, &recorder{}
		cfg.Sinks = []*features.Sink{{Stager: table}, {Stager: bad}}[:len(p.Sinks)]
		var rows, rejected []string
		var units []runstate.UnitState
		var staged [][]string
		at := int64(0)
		for round := 0; len(remaining(cfg.Splits, at)) > 0; round++ {
			stop, work := make(chan struct{}), remaining(cfg.Splits, at)
			cfg.Stop, cfg.Progress = stop, func(int, int64, int64) {}
			closeOnce := sync.OnceFunc(func() { close(stop) })
			if round%2 == 0 {
				cfg.Progress = func(int, int64, int64) { closeOnce() }
			}
			cfg.Emit = func(u runstate.Unit) error {
				if table.InPair() {
					t.Errorf("seed %d: a unit ends in a pair: %q", seed, table.rows)
				}
				units, staged = append(units, runstate.UnitState{Unit: u, Round: work}), append(staged, slices.Concat(table.rows, bad.rows))
				rows = append(rows, table.rows...)
				rejected = append(rejected, bad.rows...)
				at = u.Ranges[len(u.Ranges)-1].To
				table.rows, bad.rows = nil, nil
				return nil
			}
			if err := task.Run(t.Context(), cfg, []task.Assignment{{Ranges: work}}); err != nil && !errors.Is(err, publish.ErrStopped) {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if diff := cmp.Diff(wantRows, rows) + cmp.Diff(wantRejected, rejected); diff != "" {
			t.Fatalf("seed %d:\n%s\n%s", seed, text, diff)
		}
		cfg.Stop, cfg.Emit = nil, func(runstate.Unit) error { return nil }
		for i, u := range units {
			err := task.Replay(t.Context(), cfg, u, 1)
			if got := slices.Concat(table.rows, bad.rows); err != nil || !slices.Equal(got, staged[i]) {
				t.Fatalf("seed %d: unit %d was %q, and its replay is %q, %v", seed, i, staged[i], got, err)
			}
			table.rows, bad.rows = nil, nil
		}
	}
}
