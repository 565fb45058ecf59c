package pipeline_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"path"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/verify"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// uncompressed stands for another release: it writes the same rows as other, and more, bytes.
type uncompressed struct{ catalog }

func (c uncompressed) Format(name string, options map[string]any) (format.Format, error) {
	if name == "parquet" {
		options = maps.Clone(options)
		options["compression"] = "none"
	}
	return c.catalog.Format(name, options)
}

func (w *world) otherRelease() *pipeline.Engine {
	e, _ := w.process()
	e.Catalog = uncompressed{e.Catalog.(catalog)}
	return e
}

// parquetWorld returns a job with a few checkpoints of several row groups each.
func parquetWorld(t *testing.T) (*world, plan.Plan) {
	w := newWorld(t, 1, 2)
	must(t, write(w.mem.Outside(), "/src/typed.csv", typedRows(20_000)))

	p := w.divided("parquet")
	p.Checkpoint.Bytes = 400 << 10
	p.Sinks[0].PartitionBy, p.Sinks[0].MaxFolders, p.Sinks[0].MaxFileBytes = nil, 0, 0
	return w, p
}

func requireVerified(t *testing.T, e *pipeline.Engine, p plan.Plan) {
	t.Helper()
	v, err := verify.Verify(t.Context(), e.Scanner(), history.Scope{Job: p.Name, Plan: &p}, verify.VerifyOptions{Source: true}, &history.Activity{})
	if err != nil || len(v.Problems) > 0 || len(v.Exports) != 1 {
		t.Fatalf("verify: %+v, %v", v, err)
	}
}

func TestPartitionsAreRebuiltWithOtherBytes(t *testing.T) {
	w, p := parquetWorld(t)
	p.Sinks[0].PartitionBy, p.Sinks[0].MaxFolders = []string{"day"}, 100
	w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 3)

	w.expect(t, w.otherRelease().Resume(t.Context(), nil, rebuild), outcome.Done)
	requireVerified(t, w.other(), p)
}

// receiptSink recognizes any copy of a file by its name, as a sink with receipts or tokens does.
type receiptSink struct {
	stage.Directory
}

func (s receiptSink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	e, err := s.Directory.Inspect(ctx, h)
	if e.State == stage.Foreign {
		e.State = stage.Published
	}
	return e, err
}

func (s receiptSink) Publish(ctx context.Context, h runstate.Handle) error {
	if e, err := s.Directory.Inspect(ctx, h); err != nil || e.State == stage.Foreign {
		return err
	}
	return s.Directory.Publish(ctx, h)
}

// The process that writes the manifest has only the commit record, which describes the lost bytes.
func TestManifestDescribesAnotherProcessCopy(t *testing.T) {
	for name, wrap := range map[string]func(stage.Sink) stage.Sink{
		"by content": nil,
		"by receipt": func(s stage.Sink) stage.Sink { return receiptSink{s.(stage.Directory)} },
	} {
		t.Run(name, func(t *testing.T) {
			w, p := parquetWorld(t)
			w.loseStaged(t, w.interrupt(t, p, "k", isDecision), 1)

			e := w.otherRelease()
			stopAt(e, func(r runstate.Record) bool { return r.Finished != nil })
			w.expect(t, e.Resume(t.Context(), nil, rebuild), outcome.Incomplete)

			w.wrap = wrap
			w.expect(t, w.other().Run(t.Context(), p, "k", 0), outcome.Done)
			w.wrap = nil
			requireVerified(t, w.other(), p)
		})
	}
}

// Larger files reach their size limit at other rows, so a copy would repeat or omit some.
func TestFilesThatEndAtOtherRowsAreNotRebuilt(t *testing.T) {
	w, p := parquetWorld(t)
	p.Checkpoint.Bytes, p.Sinks[0].MaxFileBytes = 1<<30, 400<<10
	run := w.interrupt(t, p, "k", isDecision)
	w.loseStaged(t, run, 1)

	e := w.otherRelease()
	results := e.Resume(t.Context(), nil, rebuild)
	w.expect(t, results, outcome.NeedsIntervention)
	if r := results[0]; !strings.Contains(r.Error, "into other files") || !strings.Contains(r.Next.String(), "--all --as lost") {
		t.Fatal(show(results))
	}

	if r := e.ResolveAll(t.Context(), run, "", runstate.AsLost, "test"); r.Outcome != runstate.Partial {
		t.Fatalf("%+v", r)
	}
	p.Overwrite = true
	w.expect(t, e.Run(t.Context(), p, "k", 0), outcome.Done)
	requireVerified(t, e, p)
}

// timesWorld returns a job that writes a time column as TIME, in several checkpoints.
func timesWorld(t *testing.T) (*world, plan.Plan) {
	w, p := parquetWorld(t)
	w.replace(t, "/src/typed.csv", []byte("at\n"+strings.Repeat("10:00:00\n11:30:00.5\n", 10)))
	p.Columns, p.Checkpoint.Bytes = []runstate.Column{{Name: "at", Type: "time"}}, 50
	p.Sinks[0].Options = map[string]any{"compat": false}
	return w, p
}

// asFirstRelease rewrites a run's journal as that of 0.1.0 with compat, which wrote time columns as TIME too.
func (w *world) asFirstRelease(t *testing.T, run runstate.Token) {
	name := path.Join(state, "job", string(run), "journal")
	journal, err := vfs.ReadFile(w.mem.Outside(), name)
	must(t, err)

	edits := strings.NewReplacer(`"compat":false`, `"compat":true`, fmt.Sprintf(`,"revision":%d`, plan.LatestRevision), "")
	var edited []byte
	var sum uint32
	for line := range strings.Lines(string(journal)) {
		_, record, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		record = edits.Replace(record)
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), []byte(record))
		edited = fmt.Appendf(edited, "%08x %s\n", sum, record)
	}
	w.replace(t, name, edited)
}

func TestTimesOfFirstReleaseAreVerified(t *testing.T) {
	w, p := timesWorld(t)
	w.asFirstRelease(t, w.interrupt(t, p, "", isDecision))

	w.resumeWith(t, run.ResumeOptions{}, outcome.Done)
	e, _ := w.process()
	requireVerified(t, e, p)
}

func TestTimesOfFirstReleaseAreNotMixedWithStrings(t *testing.T) {
	w, p := timesWorld(t)
	w.asFirstRelease(t, w.interrupt(t, p, "", func(r runstate.Record) bool { return r.Prepared != nil }))

	results := w.resumeWith(t, run.ResumeOptions{}, outcome.Usage)
	if r := results[0]; r.Outcome != runstate.Aborted || !strings.Contains(r.Error, "0.1.0") {
		t.Fatal(show(results))
	}

	e, _ := w.process()
	w.expect(t, e.Run(t.Context(), p, "", 0), outcome.Done)
	requireVerified(t, e, p)
}
