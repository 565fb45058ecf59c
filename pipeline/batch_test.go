package pipeline_test

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// oneFilePerRow is a job that puts each of n rows into a partition of its own.
func oneFilePerRow(n int) *shape {
	var text strings.Builder
	text.WriteString("id,name,part\n")
	for i := range n {
		fmt.Fprintf(&text, "%d,name-%d,%d\n", i, i, i)
	}
	return &shape{files: map[string]string{"1.csv": text.String()}, rows: sourceRows(n), plan: func(p *plan.Plan) {
		p.Columns = []runstate.Column{idName[0], idName[1], {Name: "part", Type: "string"}}
		p.Subtasks, p.Checkpoint.Bytes = 1, 1<<20
		p.Sinks = []plan.Sink{{To: outA, Format: "csv", Ext: "csv", PartitionBy: []string{"part"}, MaxFolders: 100}}
	}}
}

// countSyncs runs that job, and returns its syncs by what they make durable.
func countSyncs(t *testing.T, files int) map[string]int {
	w := newShaped(t, *seed, oneFilePerRow(files))
	var mu sync.Mutex
	counts := map[string]int{}
	w.mem.OnOp(func(op vfs.Op) vfs.Fault {
		if op.Name != vfs.OpSync && op.Name != vfs.OpSyncDir {
			return vfs.Fault{}
		}
		mu.Lock()
		defer mu.Unlock()
		switch name := path.Base(op.Path); {
		case strings.HasPrefix(name, "journal"):
			counts["journal"]++
		case !strings.HasPrefix(name, "part="):
			counts["shared"]++
		case op.Name == vfs.OpSync:
			counts["file"]++
		default:
			counts["partition"]++
		}
		return vfs.Fault{}
	})
	e, _ := w.process()
	if results := e.Run(t.Context(), w.plan(), "", 0); outcome.WorstOf(results) != outcome.Done {
		t.Fatal(show(results))
	}
	w.mem.OnOp(nil)
	must(t, w.whole(outA, w.shape.rows))
	return counts
}

func TestTwoSyncsPerPartition(t *testing.T) {
	const batches = 3
	few, many := countSyncs(t, 64), countSyncs(t, 64+batches*64)
	// A batch syncs the partitions' parent, the staging directory and each page of the journal.
	for what, most := range map[string]int{"file": batches * 64, "partition": batches * 64, "shared": batches * 2, "journal": batches * 4} {
		if more := many[what] - few[what]; more < 1 || more > most {
			t.Errorf("%d more files take %d more %s syncs, want at most %d", batches*64, more, what, most)
		}
	}
}

// The run has more than one batch, and its journal records of a batch span pages.
func TestPowerLossInBatches(t *testing.T) {
	t.Parallel()
	w := newShaped(t, *seed, oneFilePerRow(70))
	all := w.atEveryOperation(func(e *pipeline.Engine) { e.Run(t.Context(), w.plan(), "k", 0) })
	for k, w := range all {
		w.mem.PowerLoss()
		e, _ := w.process()
		results := e.Resume(t.Context(), nil, run.ResumeOptions{})
		if results = append(results, e.Run(t.Context(), w.plan(), "k", 0)...); outcome.WorstOf(results) != outcome.Done {
			t.Fatalf("at operation %d: %s", k*stride, show(results))
		}
		if err := w.whole(outA, w.shape.rows); err != nil {
			t.Fatalf("at operation %d: %v", k*stride, err)
		}
	}
}
