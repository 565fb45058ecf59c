package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Unless a job accepts row-level security, it reads with row_security off. The server then refuses any
// statement to which a policy would apply, and accounts for views, functions, owners, FORCE and BYPASSRLS.

// rowSecurity is what is known about the row-level security policies that apply to a read.
type rowSecurity struct {
	accepted bool // the job has --accept-row-security
	checked  bool // the relation has been checked for policies
	applies  bool // an accepted policy applies to it
}

// rowSecurityFor returns the initial state for a job, before any policy has been looked for.
func rowSecurityFor(p plan.Plan) rowSecurity {
	return rowSecurity{accepted: p.Source.AcceptRowSecurity}
}

// findPolicy plans the locked relation again with row_security off. It fails if a policy applies, unless
// the job accepts that. Planning does not look into most functions, so the read can still meet one.
func (db *database) findPolicy(ctx context.Context, r sqldb.Relation) error {
	s := &db.security
	if err := dbconn.Exec(ctx, db.leader, "SAVEPOINT policy; SET LOCAL row_security = off"); err != nil {
		return err
	}

	err := lock(ctx, db.leader, r)
	s.applies = isPolicyError(err) && s.accepted
	if err != nil && !s.applies {
		return refusePolicy(err)
	}
	s.checked = true

	// Release the savepoint too, because a subtransaction cannot export its snapshot.
	return dbconn.Exec(ctx, db.leader, "ROLLBACK TO policy; RELEASE policy"+s.setting())
}

// setting returns a statement to append that makes a read fail if it meets a policy, or "".
func (s *rowSecurity) setting() string {
	if s.accepted {
		return ""
	}
	return "; SET LOCAL row_security = off"
}

// isPolicyError reports whether a statement has met a policy with row_security off. It goes by the routine
// that raised the error, because the code is that of any missing privilege, and the text may be translated.
func isPolicyError(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Routine == "check_enable_rls"
}

// refusePolicy turns the server's error for a policy into a refusal. Other errors pass unchanged.
func refusePolicy(err error) error {
	if !isPolicyError(err) {
		return err
	}

	e, _ := errors.AsType[*pgconn.PgError](err)
	return cause.RowSecurity.Mark(sqldb.Refusef("row-level security may hide rows from this role (%s); "+
		"read as a role with BYPASSRLS, or add --accept-row-security if the visible rows are all that you want", e.Message))
}

// RowSecurity implements features.RowSecured. It reports whether a policy applies to the relation,
// and whether that has been checked yet.
func (db *database) RowSecurity() (active, known bool) {
	return db.security.applies, db.security.checked
}

// Advise implements sqldb.Adviser. It adds the remedy to an error that a policy or a timeout has
// caused, and marks the error of a lost connection. If err is a failure to get a lock, Advise also
// ends the snapshot.
func (db *database) Advise(err error) error {
	db.locks.noteFailure(err)
	return markDisconnected(db.withLimitHint(refusePolicy(err)))
}
