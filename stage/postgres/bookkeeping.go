package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// bookkeepingDDL returns the statements that create the two tables which all loads into the schema
// share. clinkctl_metadata holds notes, such as commit records and manifests. clinkctl_commits
// holds receipts, which prove that a load has committed. Messages quote these statements.
func (r relation) bookkeepingDDL() []string {
	return []string{
		`CREATE TABLE IF NOT EXISTS ` + r.schema + `.clinkctl_metadata (target text, name text COLLATE "C", data bytea NOT NULL, ` +
			`updated_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (target, name));`,
		`CREATE TABLE IF NOT EXISTS ` + r.schema + `.clinkctl_commits (target text, run text COLLATE "C", artifact text, receipt text, mode text NOT NULL, ` +
			`row_count bigint, seq bigint GENERATED ALWAYS AS IDENTITY, loaded_at timestamptz NOT NULL DEFAULT now(), PRIMARY KEY (target, run, artifact));`,
	}
}

// selectRole is the query for the quoted role that a GRANT in some advice must name.
const selectRole = "SELECT quote_ident(current_user)"

// setupSQL returns the statements that an administrator runs for a role that may not create the
// bookkeeping tables.
func (r relation) setupSQL(role string) string {
	return strings.Join(r.bookkeepingDDL(), " ") + " " + r.grantSQL(role)
}

// grantSQL returns the statement that lets a quoted role use the bookkeeping tables.
func (r relation) grantSQL(role string) string {
	return fmt.Sprintf("GRANT SELECT, INSERT, UPDATE ON %[1]s.clinkctl_metadata, %[1]s.clinkctl_commits TO %s;", r.schema, role)
}

// explainDenied adds the remedy for a role that may not read the bookkeeping tables.
func (r relation) explainDenied(err error, role string) error {
	return advice.Errorf("%w; another role has created the bookkeeping tables. If users are rotated, name their group role in this statement; have the owner run: %s",
		err, advice.SQL(r.grantSQL(role)))
}

// mayCreateSchema reports whether the role may create schemas in the database.
func mayCreateSchema(ctx context.Context, lookup lookupFunc) bool {
	rows, _ := lookup(ctx, "SELECT WHERE has_database_privilege(current_database(), 'CREATE')") // an error counts as no
	return !rows.Empty()
}

// createSchema creates the table's schema, or accepts that another session has just done so. role is
// only used in advice.
func (s *sink) createSchema(ctx context.Context, role string) error {
	err := s.define(ctx, "CREATE SCHEMA "+s.schema)
	switch state := sqlState(err); {
	case err == nil || state == duplicateSchema || state == uniqueViolation:
		return nil
	case state == insufficientPrivilege:
		return advice.Errorf("create schema %s: %w; have an administrator run: %s", s.schema, err, advice.SQL(schemaSQL(s.schema, role)))
	}
	return fmt.Errorf("create schema %s: %w", s.schema, err)
}

// lockBookkeeping serializes CREATE TABLE IF NOT EXISTS, which fails if it runs concurrently. The key is
// "clinkctl" in ASCII.
const lockBookkeeping = `SELECT pg_advisory_xact_lock(x'636c696e6b63746c'::bigint);`

// createBookkeeping creates the bookkeeping tables and, with withSchema, their schema. It records a
// warning if the new tables could stop logical replication. role is only used in advice.
func (s *sink) createBookkeeping(ctx context.Context, role string, withSchema bool) error {
	if withSchema {
		if err := s.createSchema(ctx, role); err != nil {
			return err
		}
	}

	risk, err := s.publicationRisk(ctx, s.lookup)
	if err != nil {
		return err
	}
	if risk != "" {
		s.announcements = []message.Message{message.Warnf(message.OfDestination, "%s", risk+"; "+s.subscriberAdvice(ctx, s.lookup))}
	}

	err = s.define(ctx, append([]string{lockBookkeeping}, s.bookkeepingDDL()...)...)
	if sqlState(err) == insufficientPrivilege {
		return advice.Errorf("create %s and %s: %w; grant the CREATE privilege on the schema, or have an administrator run: %s",
			s.metadata, s.commits, err, advice.SQL(s.setupSQL(role)))
	}
	if err != nil {
		return fmt.Errorf("create %s and %s: %w; the schema must exist", s.metadata, s.commits, err)
	}
	return nil
}

// Announcements implements stage.Announcer. It returns the warning of createBookkeeping, if any.
func (s *sink) Announcements() []message.Message { return s.announcements }

// publicationRisk returns a warning that names the publications which include every new table of
// the schema, and thus the bookkeeping tables. It returns "" if there are none.
func (r relation) publicationRisk(ctx context.Context, lookup lookupFunc) (string, error) {
	// The query returns no row if the database has no publication.
	facts, err := lookup(ctx, "SELECT to_regclass('pg_catalog.pg_publication_namespace') IS NOT NULL FROM pg_publication LIMIT 1")
	if facts.Empty() {
		return "", err
	}

	sql := "SELECT quote_ident(pubname) FROM pg_publication p WHERE puballtables"
	var args []string
	hasSchemaPublications := facts.Value() == "t" // since version 15
	if hasSchemaPublications {
		sql += " OR p.oid IN (SELECT pnpubid FROM pg_publication_namespace WHERE pnnspid = to_regnamespace(arg1))"
		args = append(args, r.schema)
	}

	names, err := lookup(ctx, sql+" ORDER BY 1", args...)
	if names.Empty() {
		return "", err
	}
	return fmt.Sprintf("the publication %s includes clinkctl's two bookkeeping tables in %s, and logical replication stops at a subscriber that lacks them",
		strings.Join(names.Values(), ", "), r.schema), nil
}

// subscriberAdvice says how to create the bookkeeping tables at a replication subscriber. It avoids
// double quotes if it can, because a log line escapes them.
func (r relation) subscriberAdvice(ctx context.Context, lookup lookupFunc) string {
	ddl := strings.Join(r.bookkeepingDDL(), " ")
	utf8, _ := lookup(ctx, "SELECT WHERE current_setting('server_encoding') = 'UTF8'") // the quotes are right in any case
	if !utf8.Empty() {
		ddl = strings.ReplaceAll(ddl, `COLLATE "C"`, "COLLATE ucs_basic") // both sort alike in UTF-8
	}
	return "on each subscriber, run: CREATE SCHEMA IF NOT EXISTS " + r.schema + "; " + ddl
}

// schemaSQL returns the statements that give a role a new schema. Both names are quoted.
func schemaSQL(schema, role string) string {
	return fmt.Sprintf("CREATE SCHEMA %[1]s; GRANT USAGE, CREATE ON SCHEMA %[1]s TO %[2]s", schema, role)
}
