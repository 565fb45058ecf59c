package export

import (
	"context"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// recordAccess records what the database user can see of the table, so that a later run can tell
// whether another user reads the same rows.
func (r *resolved) recordAccess(ctx context.Context, t *table) error {
	p := &t.Plan
	if reporter, ok := t.Source.(access.Reporter); ok && !r.Continues {
		var err error
		p.Source.Access, err = reporter.Access(ctx)
		if p.Amendment != nil { // a change of position reads no rows, and must work without the source
			return nil
		}
		if err != nil {
			return outcome.SourceFailure(err)
		}
	}

	secured, ok := t.Source.(features.RowSecured)
	if !ok {
		return nil
	}
	switch active, known := secured.RowSecurity(); {
	case active:
		p.Source.RowSecurity = plan.RowSecurityAccepted
		t.Record.Unrestricted = ""
	case known:
		p.Source.RowSecurity = plan.RowSecurityNone
		t.Record.Unrestricted = t.Run
	}
	return nil
}
