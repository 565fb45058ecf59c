package plan

import (
	"maps"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func TestSharedPlanKeepsTablesUnderItsRoots(t *testing.T) {
	valid := func() Plan {
		records := &stage.Capabilities{}
		return Plan{Source: Source{Path: "postgres://db/shop", Tables: []string{"*"}},
			Sinks: []Sink{{To: "s3://lake/out", Tables: "{table}", ManifestTo: &Location{To: "s3://lake/m"}}, {To: "postgres://dw/x?tables=t", Tables: "{table}", Records: records}},
			Rules: []TableRule{{Sinks: []Sink{{To: "s3://lake/out/{table}", ManifestTo: &Location{To: "s3://lake/m/{table}"}}, {To: "postgres://dw/x?table=any", Records: records}}}}}
	}
	if err := valid().CheckShared(); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Plan){
		"no rules":          func(p *Plan) { p.Rules = nil },
		"too few sinks":     func(p *Plan) { p.Rules[0].Sinks = p.Rules[0].Sinks[:1] },
		"local path":        func(p *Plan) { p.Rules[0].Sinks[0].To = "/data/{table}" },
		"variable scheme":   func(p *Plan) { p.Rules[0].Sinks[0].To = "{table}:///data" },
		"sibling directory": func(p *Plan) { p.Rules[0].Sinks[0].To = "s3://lake/outside/{table}" },
		"local manifests":   func(p *Plan) { p.Rules[0].Sinks[0].ManifestTo.To = "/data" },
		"local spool":       func(p *Plan) { p.Rules[0].Sinks[1].Staging = "/data" },
		"another server":    func(p *Plan) { p.Rules[0].Sinks[1].To = "postgres://other/x?table=any" },
		"local catalog":     func(p *Plan) { p.Rules[0].Sinks[1].To = "iceberg+sqlite:///data/c.db" },
	} {
		p := valid()
		change(&p)
		if p.CheckShared() == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestMembersFollowChangedConnections(t *testing.T) {
	root := Sink{To: "postgres://db/shop?table=root", Reach: map[string]any{"lock_timeout": "1s", "batch": 5.0, "sslcert": "old"}}
	member := Sink{To: "postgres://db/shop?table=a", Under: root.To, Reach: map[string]any{"lock_timeout": "1s", "sslcert": "old", "not_null": "id"}}
	now := Plan{Sinks: []Sink{{To: root.To, Reach: map[string]any{"lock_timeout": "9s", "batch": 5}}}}
	got := Plan{Sinks: []Sink{root, member}}.WithConnections(now).Sinks[1].Reach
	if want := map[string]any{"lock_timeout": "9s", "not_null": "id"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
