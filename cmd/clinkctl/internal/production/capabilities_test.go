package production

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Stored plans of these connectors have only a name. If a declaration differed from what that implies, new
// plans would store it, and earlier releases would refuse them.
func TestReleasedConnectorsDeclareWhatTheirNamesImply(t *testing.T) {
	released := []string{"postgres", "mysql", "sqlite", plan.ConnectorPipe, plan.ConnectorCommand, plan.ConnectorDuckDB}
	for _, c := range Wiring().Connectors {
		implied := plan.Source{Connector: c.Name}.Capabilities()
		if slices.Contains(released, c.Name) && c.Can() != implied {
			t.Errorf("%s declares %+v, but plan.impliedCapabilities has %+v", c.Name, c.Can(), implied)
		}
	}
}

func TestBackendsKeepTheirNamespacesWithoutDeclaringThem(t *testing.T) {
	for _, b := range Wiring().Backends {
		declared, implied := features.NamespacesOf(b), features.NamespacesOf(stage.Backend{Name: b.Name})
		if slices.Contains([]string{"postgres", "mysql", "iceberg"}, b.Name) && declared != implied {
			t.Errorf("%s declares %q, but its name implies %q", b.Name, declared, implied)
		}
	}
}
