package plan

import (
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
)

// Keeps reports whether the filter accepts a row of text below a header, before the types of its columns
// are known. known is false if the filter cannot be evaluated without them.
func (p Plan) Keeps(header, cells []string) (kept, known bool) {
	where, _ := sqlparse.ParseExpr(p.Where) // decoding the job has checked it
	if where == nil {
		return true, true
	}

	// Put the row's values in place of the columns.
	p.Select = "" // the filter precedes it
	where.Walk(func(e *sqlparse.Expr) {
		isRead := func(name string) bool { return strings.EqualFold(p.ExportedName(strings.TrimSpace(name)), e.Text) }
		if at := slices.IndexFunc(header, isRead); e.Op == sqlparse.Column && at >= 0 {
			e.Op, e.Text = literalOf(cells, at)
		}
	})

	program, errs := transform.Compile(where, nil, transform.Scope{Vars: p.Vars, Env: p.Env})
	if len(errs) > 0 {
		return false, false
	}
	verdicts := program.Verdicts(&columnar.Batch{Rows: 1})
	return len(verdicts) == 1 && verdicts[0] == transform.True, len(verdicts) == 1
}

func literalOf(cells []string, at int) (sqlparse.Op, string) {
	if at >= len(cells) || cells[at] == "" {
		return sqlparse.Null, ""
	}
	if _, err := strconv.ParseFloat(cells[at], 64); err == nil && !strings.ContainsAny(cells[at], "nNxX_+-") {
		return sqlparse.Number, cells[at]
	}
	return sqlparse.String, strings.NewReplacer("{", "(", "}", ")").Replace(cells[at]) // braces would be variables
}
