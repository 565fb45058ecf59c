package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// rowSecurity is what is known about the row-level security policies that apply to a read.
type rowSecurity struct {
	accepted bool // the job has --accept-row-security
	deletes  bool // the job removes the rows that the source lacks from its destination

	checked bool     // the relation has been checked for policies
	policy  string   // the server's description of a policy that applies, or ""
	watched bool     // a function may still meet a policy during the read, which needs a warning
	secured []string // the tables that securedTables has returned so far
}

// rowSecurityFor returns the initial state for a job, before any policy has been looked for.
func rowSecurityFor(p plan.Plan) rowSecurity {
	return rowSecurity{accepted: p.Source.AcceptRowSecurity, deletes: p.DeletesAbsentRows() || p.Overwrite}
}

const acceptPolicy = "read as a role with BYPASSRLS, or add --accept-row-security if the visible rows are all that you want"

// securedTables lists the tables that the transaction has used and that have a policy for its role.
const securedTables = `SELECT DISTINCT relation::regclass FROM pg_catalog.pg_locks
	WHERE pid = pg_backend_pid() AND locktype = 'relation' AND row_security_active(relation)`

// findPolicy records in db.security whether a policy applies to the locked relation. It plans the
// relation again with row_security off, which makes the server refuse it if any policy would apply.
// The server thus accounts for views, owners, FORCE and BYPASSRLS.
//
// Planning does not look into most functions. A job that deletes therefore also reads with
// row_security off, and for any other job Warnings looks at the tables that the read has used.
func (db *database) findPolicy(ctx context.Context, r sqldb.Relation) (err error) {
	s := &db.security
	if err := dbconn.Exec(ctx, db.leader, "SAVEPOINT policy; SET LOCAL row_security = off"); err != nil {
		return err
	}

	s.policy = ""
	if err := lock(ctx, db.leader, r); policyError(err) != nil {
		s.policy = policyError(err).Message
	} else if err != nil {
		return err
	}
	s.checked = true
	s.watched = s.policy == "" && !s.accepted && !s.deletes

	// Release the savepoint too, because a subtransaction cannot export its snapshot.
	end := "ROLLBACK TO policy; RELEASE policy" + s.setting()
	if err := dbconn.Exec(ctx, db.leader, end); err != nil {
		return err
	}
	if !s.watched {
		return nil
	}

	// Any secured table that is in use already is behind a view that bypasses its policies.
	// Remember these tables, so that they cause no warning later.
	rows, err := db.Query(ctx, securedTables)
	s.secured = rows.Values()
	return err
}

// setting returns a statement to append that makes a read fail if it meets an unexpected policy, or
// "". Only a job that would delete the hidden rows from its destination needs the statement.
func (s *rowSecurity) setting() string {
	if s.policy == "" && !s.accepted && s.deletes {
		return "; SET LOCAL row_security = off"
	}
	return ""
}

// policyError returns the server's error if a statement has met a policy with row_security off, and
// otherwise nil. It recognizes the error by the routine that raised it, because the code is that of
// any missing privilege, and the text may be translated.
func policyError(err error) *pgconn.PgError {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Routine == "check_enable_rls" {
		return e
	}
	return nil
}

// RowSecurity implements features.RowSecured. It reports whether a policy applies to the relation,
// and whether that has been checked yet.
func (db *database) RowSecurity() (active, known bool) {
	return db.security.policy != "", db.security.checked
}

// Review implements features.SourceReviewer. It warns about a policy that the job has not accepted.
func (db *database) Review() []stage.Check {
	s := db.security
	if s.policy == "" || s.accepted {
		return nil
	}

	effect := "the export may lack rows"
	if s.deletes {
		effect += ", which are then deleted from the destination"
	}
	problem := fmt.Sprintf("row-level security applies to the source, so %s (%s)", effect, s.policy)
	return []stage.Check{sqldb.Warning("row security", problem, acceptPolicy)}
}

// Advise implements sqldb.Adviser. It adds the remedy to an error that a policy or a timeout has
// caused, and marks the error of a lost connection. If err is a failure to get a lock, Advise also
// ends the snapshot.
func (db *database) Advise(err error) error {
	db.locks.noteFailure(err)

	if policyError(err) != nil && db.security.checked && db.security.deletes && !db.security.accepted {
		return fmt.Errorf("%w; this job would delete the rows that the policy hides, so %s", err, acceptPolicy)
	}
	return markDisconnected(db.withLimitHint(err))
}

// Warnings implements sqldb.Warner. It warns about tables with a policy that the relation's
// functions have read. It returns nothing while the only connection is still reading its rows.
func (db *database) Warnings(ctx context.Context) []message.Message {
	s := &db.security
	// A snapshot is exported only to read a table in parts, and a table calls no functions.
	if !s.watched || db.snapshot != "" {
		return nil
	}

	select {
	case conn := <-db.idle:
		defer func() { db.idle <- conn }()
		return s.newlySecured(ctx, conn)
	default:
		return nil
	}
}

// newlySecured returns a warning for each table with a policy that conn has used since findPolicy.
// It remembers the tables, so that each is reported once.
func (s *rowSecurity) newlySecured(ctx context.Context, conn *pgconn.PgConn) (warnings []message.Message) {
	// The error is ignored: the exported rows are complete, even if the connection is lost now.
	rows, _ := dbconn.Query(ctx, conn, securedTables)
	for _, table := range rows.Values() {
		if !slices.Contains(s.secured, table) {
			s.secured = append(s.secured, table)
			warnings = append(warnings,
				message.Warnf(message.OfSource, "a function has read table %s, which has row-level security, so the export may lack rows; %s", table, acceptPolicy))
		}
	}
	return warnings
}
