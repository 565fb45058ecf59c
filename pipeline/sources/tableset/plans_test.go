package tableset

import (
	"testing"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestNewTableCannotTakeAnothersDestination(t *testing.T) {
	p := Planner{Records: map[string]plan.TableRecord{"b.t": {Table: "b.t"}}}
	p.Plan.Sinks = []plan.Sink{{To: "/lake", Tables: "{table}"}}
	p.Plan.Rules = []plan.TableRule{{Sinks: []plan.Sink{{To: "/lake/{table}"}}}}
	var listing Listing
	for _, schema := range []string{"a", "b"} {
		listing.Tables = append(listing.Tables, Table{Name: tablename.Name{Schema: schema, Table: "t"}, Ref: schema + ".t"})
	}
	planned := p.PlanTables(listing)
	if len(planned.Problems) != 1 || tablename.Errors(planned.Problems[0])[0].Table != "a.t" {
		t.Errorf("the problems are %v", planned.Problems)
	}
	if first := planned.Tables[0].Table.Ref; first != "a.t" {
		t.Errorf("the first table is %s", first)
	}
}
