package transform

import (
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// releasedFunctions has the functions that decide whether a SQL job runs in the pipeline. It must not grow:
// releases ran a query with any other function in DuckDB, and the engine is part of a job's digest.
var releasedFunctions = strings.Fields(`coalesce ifnull nullif if greatest least lower lcase upper ucase length len char_length
	trim ltrim rtrim substr substring left right lpad rpad split_part strpos instr contains starts_with ends_with concat concat_ws
	replace regexp_replace regexp_matches regexp_extract md5 sha256 getenv abs round floor ceil ceiling trunc mod date year quarter
	month week weekofyear day dayofmonth dayofyear dayofweek weekday isodow hour minute second epoch date_part datepart date_trunc
	datetrunc date_diff datediff strftime`)

// FormerlyExternal returns a call for which releases gave a valid query to DuckDB, or nil. columns is empty
// if its table does not declare them.
func FormerlyExternal(s *sqlparse.Select, columns []columnar.Column) (call *sqlparse.Expr) {
	call = s.Now
	visit := func(e *sqlparse.Expr) {
		if call == nil && addsTime(e, columns) {
			call = e
		}
		if call != nil || e.Op != sqlparse.Call {
			return
		}

		isLength := functionsByName()[e.Text] == functionsByName()["length"] && len(e.Args) == 1 && len(columns) > 0
		ofList := isLength && isList(newCompiler(Scope{Columns: columns}).value(e.Args[0]).Type)
		hasISOWeek := e.Text == "strftime" && len(e.Args) == 2 && isoWeek.MatchString(strings.ReplaceAll(e.Args[1].Text, "%%", ""))
		if ofList || hasISOWeek || !slices.Contains(releasedFunctions, e.Text) {
			call = e
		}
	}

	for _, item := range s.Items {
		item.Expr.Walk(visit)
	}
	s.Where.Walk(visit)
	return call
}

var isoWeek = regexp.MustCompile(`%[GV]`)

// addsTime reports whether e adds a time to a date.
func addsTime(e *sqlparse.Expr, columns []columnar.Column) bool {
	return e.Op == "+" && slices.ContainsFunc(e.Args, func(arg *sqlparse.Expr) bool {
		return newCompiler(Scope{Columns: columns}).value(arg).Type.Kind == columnar.Time
	})
}
