package sqldb

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A Database may also implement features.SourceReviewer, features.RowSecured and the interfaces below.

// Warner is a Database that learns of problems while it reads.
type Warner interface {
	// Warnings returns the warnings that earlier calls have not returned. It may be called during a
	// Read.
	Warnings(ctx context.Context) []message.Message
}

// Adviser is a Database that knows the remedies for some errors of its server.
type Adviser interface {
	// Advise returns err, with advice if it has any.
	Advise(err error) error
}

// Accessor is a Database with users, who may differ in what they can read.
type Accessor interface {
	// Access describes what the session's user reads of a relation that Begin has locked.
	Access(ctx context.Context, r Relation) (*access.Access, error)
}

// Access implements access.Reporter. Runs compare its result to decide whether a new database user
// reads the same data as the previous one. It returns nil if the database has no users.
func (s *snapshot) Access(ctx context.Context) (*access.Access, error) {
	db, ok := s.db.(Accessor)
	if !ok {
		return nil, nil
	}

	if err := s.begin(ctx); err != nil {
		return nil, s.failed(err)
	}
	found, err := db.Access(ctx, s.relation)
	return found, s.failed(err)
}

// Warning returns a warning for features.SourceReviewer.
func Warning(name, detail, fix string) stage.Check {
	return stage.Check{Name: name, Detail: advice.Plain(detail), Fix: advice.Plain(fix), Warning: true}
}

// Review implements features.SourceReviewer. It returns the database's checks, if it has any.
func (s *snapshot) Review() []stage.Check {
	if db, ok := s.db.(features.SourceReviewer); ok {
		return db.Review()
	}
	return nil
}

// RowSecurity implements features.RowSecured. It reports whether row-level security applies to the
// source. known is false if the database cannot tell.
func (s *snapshot) RowSecurity() (active, known bool) {
	if db, ok := s.db.(features.RowSecured); ok {
		return db.RowSecurity()
	}
	return false, false
}

// Check implements source.Source. A snapshot cannot change, so there is nothing to verify, and Check
// only returns the database's new warnings.
func (s *snapshot) Check(ctx context.Context, _ []runstate.Range) ([]message.Message, error) {
	if db, ok := s.db.(Warner); ok {
		return db.Warnings(ctx), nil
	}
	return nil, nil
}
