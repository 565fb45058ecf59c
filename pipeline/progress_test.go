package pipeline_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// TestProgress: what is counted is what the journal says in the end, of this process and of those before it.
func TestProgress(t *testing.T) {
	w := newWorld(t, *seed, sweepRows)
	var records []string
	follow := func(s *runstate.State, r runstate.Record) {
		switch {
		case r.Begun != nil:
			records = append(records, "begun")
		case r.Ended != nil:
			records = append(records, string(r.Ended.Outcome))
		}
	}
	prepared := 0
	w.mem.OnOp(func(op vfs.Op) vfs.Fault { // the third artifact of the first destination cannot be made
		if op.Name == vfs.OpCreate && strings.HasPrefix(op.Path, outA+"/.clinkctl/2026") {
			if prepared++; prepared == 3 {
				return vfs.Fail(errors.New("no"))
			}
		}
		return vfs.Fault{}
	})
	p := w.plan()
	p.Subtasks = 1
	first, _ := w.process()
	first.OnRecord = follow
	w.expect(t, first.Run(t.Context(), p, "k", 0), outcome.Incomplete)
	kept := w.view(t).State
	then := first.Progress.Snapshot()
	if then.Units != int64(len(kept.Units)) || then.Bytes < 1 || then.Bytes >= then.Total || then.Decision != runstate.Undecided || then.Artifacts != 0 {
		t.Errorf("after a failure it is %+v", then)
	}
	second, _ := w.process()
	second.OnRecord = follow
	w.expect(t, second.Run(t.Context(), p, "k", 0), outcome.Done)
	now := second.Progress.Snapshot()
	whole := w.view(t).State
	if now.Kept+now.Total != then.Total || now.Bytes != now.Total || now.Rows != whole.Rows()-kept.Rows() || now.Units != int64(len(whole.Units)-len(kept.Units)) {
		t.Errorf("it was %+v, and is %+v", then, now)
	}
	if now.Decision != runstate.Commit || now.Artifacts != int64(2*len(whole.Units)) || now.Published != now.Artifacts || len(now.Subtasks) != 1 {
		t.Errorf("in the end it is %+v", now)
	}
	if diff := cmp.Diff([]string{"begun", "done"}, records); diff != "" {
		t.Error(diff)
	}
}
