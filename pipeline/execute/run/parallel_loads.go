package run

import (
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// allowParallelLoads tells the mirrors whose slices can be loaded in parallel how many connections to use.
func allowParallelLoads(ar *Active) {
	history := ar.Plan.History
	if history == nil || len(history.Parallel) == 0 {
		return
	}

	for _, s := range ar.streams() {
		for _, i := range s.Sinks {
			if mirror := ar.Sinks[i].JointMirror; mirror != nil && slices.Contains(history.Parallel, s.Table) {
				mirror.LoadInParallel(plan.CopyConnections(ar.Plan))
			}
		}
	}
}
