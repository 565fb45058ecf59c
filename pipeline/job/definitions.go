package job

import (
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

const keepDefinitionsKey = "keep_definitions"

// keepsDefinitions reports whether a backend, which may be nil, can create tables as their source has them.
func keepsDefinitions(backend *stage.Backend) bool {
	if backend == nil {
		return false
	}
	_, keeps := backend.Tables.(features.DefinitionKeeper)
	return keeps
}

// decodeKeepDefinitions decodes keep_definitions for a plan that has its source and sinks.
func decodeKeepDefinitions(top *section, p *plan.Plan) {
	const key = keepDefinitionsKey
	p.KeepDefinitions = top.truth(key)
	if !p.KeepDefinitions || len(top.d.problems) > 0 {
		return
	}

	var databases []plan.Sink
	for _, s := range p.RowSinks() {
		if keepsDefinitions(top.d.recordBackend(s.URL)) {
			databases = append(databases, s)
		}
	}

	switch {
	case !p.Source.Capabilities().Definitions || p.Source.Query != "":
		top.problem(key, "applies only to the tables of a PostgreSQL, MySQL or MariaDB source; remove it")
	case len(databases) != 1:
		top.problem(key, "needs exactly one PostgreSQL, MySQL or MariaDB destination; remove it, or use a job for each")
	case databases[0].Reach["create_table"] != true:
		top.problem(key, "applies only to tables that the job creates; add %s", advice.Flags("--create-table"))
	case !p.Follow:
		top.problem(key, "needs %s, so that the types can follow their source", advice.Value("on_schema_change", "follow"))
	}
}
