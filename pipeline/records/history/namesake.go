package history

import (
	"regexp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

var numbers = regexp.MustCompile(`[0-9]+`)

// OwnRuns removes the runs of other jobs that have the name of p, but neither its source nor any
// of its destinations. Numbers do not tell destinations apart, because a script may fill in the date.
func OwnRuns(p plan.Plan, runs []runstore.Entry) []runstore.Entry {
	return slices.DeleteFunc(runs, func(r runstore.Entry) bool {
		b := r.Begun()
		if b == nil || b.Origin == "" || b.Origin == p.Origin {
			return false
		}

		for _, s := range p.ForKey(b.Key).Of(b.Export()).RowSinks() {
			for _, id := range b.Sinks {
				recorded := numbers.ReplaceAllString(access.WithoutUser(id.To), "0")
				planned := numbers.ReplaceAllString(access.WithoutUser(s.To), "0")
				if recorded == planned {
					return false
				}
			}
		}
		return true
	})
}
