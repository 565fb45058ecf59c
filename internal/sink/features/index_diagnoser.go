package features

import (
	"context"

	"github.com/clinkctl/clinkctl/stage"
)

// IndexDiagnoser is a DefinitionKeeper whose server has a separate privilege for indexes.
type IndexDiagnoser interface {
	// DiagnoseIndexes checks that the user may index a table, which need not exist. It changes
	// nothing and takes no lock.
	DiagnoseIndexes(ctx context.Context, at stage.Place, d *stage.Diagnosis)
}
