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

// UpsertChecker is a Retractor whose upserts can change other tables through foreign keys, or merge keys.
type UpsertChecker interface {
	// CheckUpsert returns stage.ErrUnpublishable if applying the handles now would delete or change a
	// row of another table, unless the job allows that, and a *format.DataError if it would merge different
	// keys. members has all upserted tables of the run. It
	// changes nothing, and is called before the commit decision, while the run holds the table's claim.
	CheckUpsert(ctx context.Context, handles []runstate.Handle, members []TableLoad) error
}

// UpsertChecker returns the sink's Retractor if that is a UpsertChecker, and otherwise nil.
func (s *Sink) UpsertChecker() UpsertChecker {
	checker, _ := s.Retractor.(UpsertChecker)
	return checker
}
