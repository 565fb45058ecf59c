package features

import "github.com/clinkctl/clinkctl/stage"

// Constrainer is a stage.TableSets that can also give a single new table its source's constraints.
type Constrainer interface {
	// Constrain returns the place with the source's primary key and NOT NULL columns as those of a
	// new table, if its mode takes them. Only Reach differs. It does no I/O.
	Constrain(at stage.Place, table stage.SourceTable) (stage.Place, error)
}
