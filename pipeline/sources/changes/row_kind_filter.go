package changes

import (
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/stage"
)

// FiltersRowKind reports whether the user's filter depends on the kind of a change.
func (n Needs) FiltersRowKind() bool {
	where, _ := sqlparse.ParseExpr(n.plan.Where) // decoding the job has checked it

	uses := 0
	for _, column := range n.sourcesOf(where) {
		if strings.EqualFold(column, stage.RowKind) {
			uses++
		}
	}
	return uses > 1 // KeepColumns adds one to every filter
}
