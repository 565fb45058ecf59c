package capacity

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

const mib = 1 << 20

func mirror(stepMiB int64, inSteps bool) plan.Plan {
	return plan.Plan{
		Incremental: &plan.Incremental{Changes: &plan.Changes{StepBytes: stepMiB * mib, CopyInSteps: inSteps}},
		Sinks:       []plan.Sink{{Records: &stage.Capabilities{Spools: true, Mirrors: true}}},
	}
}

func expectRisk(t *testing.T, risks []Risk, want string) {
	t.Helper()
	var got string
	for _, r := range risks {
		got += fmt.Sprint(r.Warning())
	}
	if !strings.Contains(got, want) || (got == "") != (want == "") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCopiesAgainstTheSpool(t *testing.T) {
	type copies = []plan.TableCopy
	large := plan.TableCopy{Table: "big", Phase: plan.CopyWaiting, Bytes: 64 * mib}
	keyless := plan.TableCopy{Table: "log", Phase: plan.CopyWaiting, Bytes: 32 * mib, Whole: "it has no key"}
	begun := plan.TableCopy{Phase: plan.CopyReading, Bytes: 64 * mib, Done: 8 * mib, Read: 4 * mib}
	small := plan.TableCopy{Phase: plan.CopyComplete, Begins: true, Bytes: 10 * mib, Done: 10 * mib, Read: 10 * mib}
	topic := mirror(4, false)
	topic.Sinks[0].Records.Mirrors = false

	for name, c := range map[string]struct {
		plan   plan.Plan
		copies copies
		want   string
	}{
		"atomic":               {mirror(4, false), copies{large}, "64 MiB of spool space, but /s has 24 MiB free; set commit: checkpoint, or set staging"},
		"less than a step":     {mirror(1024, false), copies{large}, "; set commit: checkpoint and step_bytes: 8MiB, or"},
		"as suggested":         {mirror(8, true), copies{large}, ""},
		"large steps":          {mirror(16, true), copies{large}, "a step of the copy may need 48 MiB of spool space, but /s has 24 MiB free; set step_bytes: 8MiB,"},
		"small copy":           {mirror(1024, true), copies{small}, ""},
		"indivisible":          {mirror(4, true), copies{large, keyless}, "table log may need 40 MiB of spool space, but /s has 24 MiB free; set staging"},
		"together":             {mirror(4, true), copies{small, small}, "together may need 28 MiB"},
		"option since removed": {mirror(4, false), copies{begun}, ""},
		"not a mirror":         {topic, copies{large}, "free; set staging"},
	} {
		t.Run(name, func(t *testing.T) { expectRisk(t, OfCopies(c.plan, c.copies).spool("/s", 1, 24*mib), c.want) })
	}
}

func TestCopiesAgainstServers(t *testing.T) {
	copies := []plan.TableCopy{{Phase: plan.CopyWaiting, Bytes: 64 * mib}}
	atomic, stepped := OfCopies(mirror(4, false), copies), OfCopies(mirror(4, true), copies)

	expectRisk(t, atomic.Undivided(), "set commit: checkpoint")
	expectRisk(t, stepped.Undivided(), "")
	expectRisk(t, atomic.Log("keep", 32*mib), "set commit: checkpoint, or raise keep")
	expectRisk(t, atomic.Log("keep", 0), "")
	expectRisk(t, stepped.Log("keep", 32*mib), "")
	expectRisk(t, stepped.Transaction("db", "cache", 6*mib), "set step_bytes: 1MiB, or raise cache")
	expectRisk(t, stepped.Transaction("db", "cache", 0), "")
}

func TestSharedStagingNeedsNoDisk(t *testing.T) {
	p, huge := mirror(4, false), OfExport(1<<60)
	expectRisk(t, huge.Spools(p, t.TempDir()), "the export may need")

	p.Sinks[0].Staging = "s3://lake/spool"
	expectRisk(t, huge.Spools(p, t.TempDir()), "")
}

func TestFullSpool(t *testing.T) {
	spool := t.TempDir()
	for _, c := range []struct {
		dir     string
		inSteps bool
		want    string
	}{
		{spool, false, "nothing; set commit: checkpoint, or set staging to a larger volume or an object store"},
		{spool, true, "nothing; set staging to a larger volume or an object store"},
		{"/output", false, "run the export again"},
	} {
		write := &fs.PathError{Op: "write", Path: filepath.Join(c.dir, "rows"), Err: syscall.ENOSPC}
		err := AdviseFullSpool(mirror(1, c.inSteps), spool, outcome.SourceFailure(fmt.Errorf("%w; %w", write, outcome.ErrPartialRead)))
		if !strings.HasSuffix(err.Error(), c.want) || outcome.CodeOf(err) != outcome.Unavailable {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}
