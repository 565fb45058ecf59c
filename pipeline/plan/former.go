package plan

import (
	"encoding/json"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/runstate"
)

// Former describes a SQL job's query that runs in the pipeline, as earlier releases gave it to DuckDB.
type Former struct {
	Query  string `json:"query"`
	Input  Input  `json:"input"`
	Origin string `json:"origin"`
}

// AsMoved returns an earlier plan with the source and expressions of p if it ran the same query in DuckDB,
// however that was spelled, and otherwise unchanged.
func (p Plan) AsMoved(then Plan) Plan {
	if p.InDuckDB() && then.InDuckDB() && sameQuery(p.Source.Query, then.Source.Query) {
		then.Source.Query = p.Source.Query
	}
	f := p.Former
	if f == nil || !then.InDuckDB() || !sameQuery(then.Source.Query, f.Query) || len(then.Inputs) != 1 || then.Where != "" {
		return then
	}
	for name, value := range then.Source.Params {
		if p.Source.Params[name] != value {
			return then
		}
	}
	sameColumn := func(a, b runstate.Column) bool { return a.Name == b.Name && a.Type == b.Type }
	was, _ := json.Marshal(then.Inputs[0]) // both are parts of plans, which can be encoded
	is, _ := json.Marshal(f.Input)
	if string(was) == string(is) && slices.EqualFunc(then.OutputColumns(), p.OutputColumns(), sameColumn) {
		then.Source = p.Source
		then.Columns = p.Columns
		then.Where = p.Where
		then.Select = p.Select
		then.Inputs = nil
	}
	return then
}

func sameQuery(a, b string) bool {
	x, errX := sqlparse.ParseQuery(a)
	y, errY := sqlparse.ParseQuery(b)
	return a == b || errX == nil && errY == nil && x.Normalized() == y.Normalized()
}
