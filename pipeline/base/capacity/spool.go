package capacity

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"syscall"

	"github.com/clinkctl/clinkctl/internal/diskspace"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// SpoolCheck is the name of doctor's check of a spool directory.
const SpoolCheck = "spool space"

// spoolDirs counts a plan's spools by local directory. localSpool is the default one.
func spoolDirs(p plan.Plan, localSpool string) map[string]int64 {
	dirs := map[string]int64{}
	for _, s := range outline.TableSinks(p) {
		if s.Records != nil && s.Records.Spools && location.Server(s.Staging) == "" {
			dirs[cmp.Or(s.Staging, localSpool)]++
		}
	}
	return dirs
}

// Spools returns a risk for each local spool directory with too little free space. localSpool is the
// default directory.
func (d Demand) Spools(p plan.Plan, localSpool string) (risks []Risk) {
	dirs := spoolDirs(p, localSpool)
	for _, dir := range slices.Sorted(maps.Keys(dirs)) {
		if free, err := diskspace.Free(dir); err == nil { // doctor reports the error, and a run needs no figure
			risks = append(risks, d.spool(dir, dirs[dir], free)...)
		}
	}
	return risks
}

// spool compares the demand with a directory that some sinks share. Changes take space once more than
// copied rows, since they are first collected in a temporary file.
func (d Demand) spool(dir string, sinks, free int64) []Risk {
	need := sinks*d.Bytes + (sinks+1)*d.changes
	if need <= free {
		return nil
	}
	return []Risk{{
		Check:   SpoolCheck,
		problem: fmt.Sprintf("%s may need %s of spool space, but %s has %s free", d.subject, size(need), dir, size(free)),
		fix:     d.stepsOr(free/(2*sinks+1), moreSpace()),
	}}
}

func moreSpace() advice.Text {
	return advice.Textf("set %s to a larger volume or an object store", advice.Key("staging"))
}

// AdviseFullSpool replaces the advice to repeat a run that was aborted because its spool had filled the
// disk. It returns other errors unchanged.
func AdviseFullSpool(p plan.Plan, localSpool string, err error) error {
	write, _ := errors.AsType[*fs.PathError](err)
	isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	isAborted := errors.Is(err, outcome.ErrPartialRead) && outcome.CodeOf(err) == outcome.Unavailable
	if !isFull || !isAborted {
		return err
	}

	for dir, sinks := range spoolDirs(p, localSpool) {
		if !spill.Failed(err, dir) {
			continue
		}

		// The abort has deleted the spool, so this is the space that the next run will have.
		free, _ := diskspace.Free(dir) // without it, no step is suggested
		step := free / (2*sinks + 1)

		var d Demand
		if p.CapturesChanges() {
			d = OfCopies(p, nil)
		}

		// If steps of a fitting size have failed, then a table or a transaction cannot be divided.
		fix := d.stepsOr(step, moreSpace())
		if d.inSteps && d.step <= step {
			fix = moreSpace()
		}
		return outcome.Failf(outcome.Unavailable, nil, "write the spool in %s: %w; the run was aborted and published nothing; %s", dir, write.Err, fix).
			Because(cause.SpoolFull)
	}
	return err
}
