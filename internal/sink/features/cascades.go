package features

import (
	"context"

	"github.com/clinkctl/clinkctl/runstate"
)

// The sink setting on_cascade, and its value that lets a load change the rows of other tables.
const (
	OnCascade    = "on_cascade"
	AllowCascade = "allow"
)

// CascadeChecker is a Retractor whose upserts can change other tables through foreign keys.
type CascadeChecker interface {
	// CheckCascades returns stage.ErrUnpublishable if applying the handles now would delete or change a
	// row of another table, unless the job allows that. members has all upserted tables of the run. It
	// changes nothing, and is called before the commit decision, while the run holds the table's claim.
	CheckCascades(ctx context.Context, handles []runstate.Handle, members []TableLoad) error
}

// CascadeChecker returns the sink's Retractor if that is a CascadeChecker, and otherwise nil.
func (s *Sink) CascadeChecker() CascadeChecker {
	checker, _ := s.Retractor.(CascadeChecker)
	return checker
}
