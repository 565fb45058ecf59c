package modetest

import (
	"errors"
	"maps"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// TestSourceModes checks the cells of the manual's table of sources, by decoding a job for each. That
// connects to nothing.
func TestSourceModes(t *testing.T) {
	w := production.Wiring()
	dir := t.TempDir()
	env := job.Env{
		Getwd: func() (string, error) { return dir, nil }, Real: w.FS.Real, Stat: w.FS.Stat, Now: w.Now,
		Kinds: w.Formats, Backends: w.Backends, Connectors: w.Connectors,
	}

	type settings = map[string]any
	sources := map[string]settings{
		"":                    {"path": "in.csv"},
		"postgres":            {"path": "postgres://localhost/shop", "table": "t"},
		"mysql":               {"path": "mysql://clink@localhost/shop", "table": "t"},
		"sqlite":              {"path": "sqlite://" + dir + "/shop.db", "table": "t"},
		plan.ConnectorPipe:    {"path": "-", "format": "csv"},
		plan.ConnectorCommand: {"command": "true", "format": "csv"},
	}

	var files source.Connector
	for _, c := range append(w.Connectors, files) {
		if c.Name == plan.ConnectorDuckDB { // only a SQL job selects it
			continue
		}
		if sources[c.Name] == nil {
			t.Fatalf("add %s to sources", c.Name)
		}

		for _, m := range SourceModes() {
			from := maps.Clone(sources[c.Name])
			maps.Copy(from, m.Source)
			to := settings{"to": "out/"}
			if m.Top["keep_definitions"] != nil {
				to = settings{"to": "postgres://localhost/reports", "table": "t", "create_table": true}
			}
			all := settings{"name": "modes", "source": from, "sinks": []any{to}}
			maps.Copy(all, m.Top)

			_, err := job.Decode(all, func(string) job.Place { return job.Place{} }, env)
			_, refused := errors.AsType[*job.Problems](err)
			if supported := m.Supports(c.Can()); supported && err != nil || !supported && !refused {
				t.Errorf("%s with the source %q: supported is %t, but the error is %v", m.Title, c.Name, supported, err)
			}
		}
	}
}
