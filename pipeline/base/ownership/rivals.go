package ownership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/runstate"
)

// selection identifies the rows that an export has read, apart from its variables.
type selection struct{ origin, filter string }

func (j Job) selectionOf(x Export) selection {
	if j.rotated[x.Origin] {
		x.Origin = j.Plan.Origin
	}
	return selection{x.Origin, x.identity(cmp.Or(j.Plan.Identity, &runstate.JobIdentity{})).Filter}
}

// Learn takes the exports that have the job's name as evidence of two things. Those of its earlier
// database users are its own. And an edit replaces a filter or query for good, so one that has run both
// before and after the job's own belongs to a rival: another job whose file has the same name.
func (j *Job) Learn(history []Export) {
	j.rotated = j.rotatedOrigins(history)
	j.rivals = map[selection]bool{}

	own := j.selectionOf(Export{Origin: j.Plan.Origin})
	ran, interrupted := map[selection]bool{}, map[selection]bool{}
	for _, x := range slices.SortedFunc(slices.Values(history), func(a, b Export) int { return cmp.Compare(a.Run, b.Run) }) {
		s := j.selectionOf(x)
		if s == own {
			maps.Copy(interrupted, ran)
			clear(ran)
			continue
		}
		ran[s] = true
		j.rivals[s] = interrupted[s]
	}
}
