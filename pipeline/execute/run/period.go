package run

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Period says whether the hour, day or month by which a run selects a database's rows was over when the
// run began. It is datekey.Past for every other run, such as a snapshot that its key only labels.
func (runner *Runner) Period(p plan.Plan, b *runstate.Begun) datekey.Tense {
	key, dated := datekey.Parse(b.Key)
	if !dated || p.Source.Capabilities().Stream || p.Source.Traits().Fingerprinted {
		return datekey.Past
	}

	// The key selects rows only if the query, the filter or the table's name uses it.
	variables := append(sqlparse.Variables(p.Source.Query), p.FilterVariables()...)
	tableDate, _ := datekey.Parse(strings.ReplaceAll(p.Source.Table, "_", "-"))
	namesTable := strings.Contains(p.Source.Table, b.Key) || tableDate.Time.Equal(key.Time)
	if !slices.ContainsFunc(variables, template.IsKey) && !namesTable {
		return datekey.Past
	}

	return key.TenseAt(b.Export().Began().In(runner.Retry.Now().Location()))
}
