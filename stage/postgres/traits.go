package postgres

import (
	"context"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

// withTree starts a lookup in which tree has the OIDs of the table arg1, its partitions and the tables
// that inherit from it.
const withTree = `WITH RECURSIVE tree (id) AS (SELECT arg1::regclass::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id) `

// traits are the properties of a table that decide how it is loaded.
type traits struct {
	unlogged, selfReferencing bool
	rowSecurity               bool // row-level security applies to this role
	notifies                  bool // a trigger may rule out a prepared transaction; see triggersNotify
	needsText                 bool // the load must not risk a change from a binary COPY to a text one
}

// readTraits reads the table's traits from the catalog. It examines the triggers' code only if
// two_phase is auto and would otherwise choose a prepared transaction.
func (s *sink) readTraits(ctx context.Context, lookup lookupFunc) (traits, error) {
	type tableFacts struct {
		Unlogged, SelfReferencing, RowSecurity bool
		HasStatementTrigger, HasTriggers       bool
	}
	facts, err := dbconn.CollectOne[tableFacts](lookup(ctx, withTree+`SELECT relpersistence = 'u' AS unlogged,
			EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND confrelid = c.oid) AS self_referencing,
			row_security_active(c.oid) AS row_security,
			EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgtype & 5 = 4) AS has_statement_trigger,
			EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY (ARRAY(TABLE tree)) AND NOT tgisinternal) AS has_triggers
		FROM pg_class c WHERE oid = arg1::regclass`, s.name))
	if err != nil {
		return traits{}, err
	}

	t := traits{unlogged: facts.Unlogged, selfReferencing: facts.SelfReferencing, rowSecurity: facts.RowSecurity}
	// A self-referencing foreign key or a statement trigger needs all rows in one COPY.
	t.needsText = t.selfReferencing || facts.HasStatementTrigger || t.rowSecurity

	if facts.HasTriggers && s.prepares && s.twoPhase == "auto" {
		t.notifies, err = s.triggersNotify(ctx, lookup)
	}
	return t, err
}

// triggersNotify reports whether a trigger may use NOTIFY or a temporary table. A prepared
// transaction can do neither, but the server says so only at the end of the load. The answer is a
// guess: the query searches the triggers' source text, and follows the names of functions and
// tables in it.
func (s *sink) triggersNotify(ctx context.Context, lookup lookupFunc) (bool, error) {
	events := 4 // INSERT, in pg_trigger.tgtype
	if s.Mode == "replace" {
		events |= 8 // DELETE
	}

	rows, err := lookup(ctx, withTree+`, named (name, code) AS (
			SELECT lower(proname), lower(prosrc) COLLATE "C" FROM pg_proc WHERE pronamespace <> 'pg_catalog'::regnamespace
			UNION ALL SELECT lower(relname), lower(prosrc) COLLATE "C" FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid JOIN pg_proc p ON p.oid = tgfoid
				WHERE NOT tgisinternal AND tgrelid NOT IN (TABLE tree)
		), reached (code) AS (
			SELECT lower(prosrc) COLLATE "C" FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid
				WHERE tgrelid IN (TABLE tree) AND NOT tgisinternal AND tgenabled <> 'D' AND tgtype & arg2::int <> 0
			UNION SELECT n.code FROM reached r, regexp_split_to_table(r.code, '\W+') word JOIN named n ON n.name = word COLLATE "C")
		SELECT 1 FROM reached WHERE code ~ '\m((pg_)?notify|triggered_change_notification|temp(orary)?\s+table)\M' LIMIT 1`, s.name, strconv.Itoa(events))
	return !rows.Empty(), err
}
