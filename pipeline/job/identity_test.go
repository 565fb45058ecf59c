package job_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// regional decodes a job with {region} set to a value. Without a value, it decodes as forget does.
func regional(t *testing.T, settings func() m, region, key string) *plan.Plan {
	t.Helper()
	env, values := world{links: map[string]string{"/home/ann/in": "/mnt/in"}}.env("orders.yaml"), settings()
	env.Connectors = []source.Connector{{Name: "db", Schemes: []string{"db"}, Resolve: func(url, _ string) (string, error) {
		return "db://" + url[strings.LastIndexByte(url, '@')+1:], nil
	}}}
	env.Key, env.Loose = key, key == ""
	if region != "" {
		values["vars"] = m{"region": region, "password": "hunter2"}
	}
	j, problems := decode(t, values, at7(""), env)
	if problems != nil {
		t.Fatal(problems)
	}
	return &j.Plan
}

func exporting(src m, to string, more ...string) func() m {
	return func() m {
		settings := m{"source": src, "sinks": []any{m{"to": to, "format": "csv"}}}
		if len(more) > 0 {
			settings[more[0]] = more[1]
		}
		return settings
	}
}

// TestOlderExportsAreComparedByTheirSettings classifies exports whose plans have no identity.
func TestOlderExportsAreComparedByTheirSettings(t *testing.T) {
	generated := []any{m{"name": "id", "type": "int64"}, m{"name": "r", "type": "string", "value": "{region}/{key}"}}
	for name, settings := range map[string]func() m{
		"path":        exporting(m{"path": "in/{region}-{key}*.csv"}, "out"),
		"directory":   exporting(m{"path": "in/{region}/", "format": "csv"}, "out"),
		"destination": exporting(m{"path": "in/a.csv"}, "out/{region}/dt={key}/"),
		"column":      exporting(m{"path": "in/a.csv", "columns": generated}, "out"),
		"filter":      exporting(m{"path": "in/a.csv"}, "out", "where", "v = {region}"),
		"table":       exporting(m{"path": "db://u:{password}@h/shop", "table": "orders_{region}"}, "out"),
		"database":    exporting(m{"path": "db://u:{password}@h/{region}", "table": "orders"}, "out"),
		"query":       exporting(m{"path": "db://h/shop", "query": "SELECT 1 WHERE r = {region}"}, "out"),
	} {
		t.Run(name, func(t *testing.T) {
			current := func(region, key string) ownership.Export {
				p := regional(t, settings, region, key)
				text, _ := json.Marshal(p)
				if strings.Contains(string(text), "hunter2") || len(p.Identity.Variables) != 1 {
					t.Errorf("the plan is %s", text)
				}
				return ownership.Recorded(&runstate.Begun{Run: "20261130t013000z7f3a9c1e", Job: p.Name, Origin: p.Origin, Key: key, Plan: text})
			}
			older := func(region, key string) ownership.Export {
				x := current(region, key)
				x.Identity = nil
				return x
			}
			selected, all := ownership.Job{Plan: regional(t, settings, "us-east", "")}, ownership.Job{Plan: regional(t, settings, "", "")}
			if v := selected.Classify(older("us-east", "1")); v.Relation != ownership.Own {
				t.Errorf("the same value: %+v", v)
			}
			if v := selected.Classify(older("eu", "1")); v.Relation == ownership.Own || v.Replaceable() {
				t.Errorf("another value: %+v", v)
			}
			eu, us := all.Classify(older("eu", "1")), all.Classify(older("us-east", "1"))
			if eu.Relation == ownership.Own && eu.Series == us.Series {
				t.Errorf("with the variable unset, two values are counted together: %+v, %+v", eu, us)
			}
		})
	}
}

func TestOlderManifestWithoutVariablesIsKept(t *testing.T) {
	p := regional(t, exporting(m{"path": "in/{region}.csv", "format": "csv"}, "out"), "us", "")
	x := ownership.Export{Run: "20261130t013000z7f3a9c1e", Name: p.Name, Origin: p.Origin}
	if v := (ownership.Job{Plan: p}).Classify(x); v.Relation != ownership.Related || v.Replaceable() {
		t.Errorf("%+v", v)
	}
}
