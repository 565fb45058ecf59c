package postgres

import (
	"context"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
	"github.com/clinkctl/clinkctl/stage/options"
)

// Under row-level security, a delete can do less than it says.

// policyOption receives the job's accept_row_security.
var policyOption = options.Option[settings]{
	Name: "accept_row_security",
	Read: options.Truth(func(s *settings) *bool { return &s.acceptsPolicies }),
}

// checkPolicy refuses a load that must remove the table's other rows, if a policy may hide some of them.
func (s *sink) checkPolicy(t traits) error {
	removesOthers := s.Mode == "replace" || s.DeleteMissing
	if !t.rowSecurity || !removesOthers || s.acceptsPolicies {
		return nil
	}
	return stage.Refuse(cause.RowSecurity.Mark(fmt.Errorf("%s has row-level security, so old rows that it hides from this role would stay beside the new ones; "+
		"load as a role with BYPASSRLS, or add --accept-row-security to replace only the role's own rows", s.name)))
}

// checkKeysGone fails if the role still sees a row with one of the keys of ops, which a statement
// should have removed. The server skips a row that a policy protects, without an error.
func (x keyedTx) checkKeysGone(ctx context.Context, ops []upsert.Op) error {
	if !x.rowSecurity || len(ops) == 0 {
		return nil
	}

	survivors := "SELECT FROM " + x.name + " t JOIN " + x.batch(len(x.key), false) + " ON " + x.sameKey() + " LIMIT 1"
	hasSurvivor := false
	err := x.query(ctx, survivors, ops, len(x.key), func([][]byte) error {
		hasSurvivor = true
		return nil
	})
	if err != nil || !hasSurvivor {
		return err
	}
	return &stage.Violation{Err: x.protectedRow()}
}

// checkRowsGone is checkKeysGone for the rows that meet a condition.
func (x keyedTx) checkRowsGone(ctx context.Context, condition string, args ...any) error {
	if !x.rowSecurity {
		return nil
	}

	survivors, err := dbconn.Query(ctx, x.conn, "SELECT FROM "+x.name+" WHERE "+condition+" LIMIT 1", args...)
	if err != nil || survivors.Empty() {
		return x.outcome(ctx, err)
	}
	return &stage.Violation{Err: x.protectedRow()}
}

func (r relation) protectedRow() error {
	return fmt.Errorf("%w: row-level security keeps the role from removing a row of %s; give it policies for DELETE and UPDATE that cover the row",
		stage.ErrRejected, r.name)
}

// diagnoseDeletePolicy warns if row-level security lets the role delete no row of an existing table.
func (s *sink) diagnoseDeletePolicy(ctx context.Context, d *stage.Diagnosis) {
	forbidden, err := s.lookup(ctx, `SELECT 1 WHERE row_security_active(arg1) AND NOT EXISTS (
		SELECT FROM pg_policy, unnest(polroles) role WHERE polrelid = arg1::regclass AND polpermissive AND polcmd IN ('d', '*')
			AND CASE role WHEN 0 THEN true ELSE pg_has_role(role, 'USAGE') END)`, s.name)
	if err == nil && !forbidden.Empty() { // the other checks report an unreadable catalog
		d.Warn("DELETE policy", s.name+" has row-level security, and no policy lets this role delete, so a run that deletes a row fails",
			"create such a policy if the job has deletes")
	}
}
