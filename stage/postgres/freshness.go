package postgres

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// WriteFreshness implements features.FreshnessWriter.
func (b tables) WriteFreshness(ctx context.Context, at stage.Place, rows []features.Freshness) error {
	c, err := b.newClient(at)
	if err != nil {
		return err
	}
	defer c.close()
	c.lockTimeout = min(c.lockTimeout, upsert.FreshnessLockTimeout)

	beside, err := c.resolve(ctx, c.lookup)
	if err != nil {
		return dbconn.Refuse(err)
	}
	t := freshnessTable{client: c, beside: beside, name: beside.schema + "." + features.FreshnessTable}

	err = t.write(ctx, rows)
	if sqlState(err) == undefinedTable {
		err = t.create(ctx)
		if err == nil {
			err = t.write(ctx, rows)
		}
	}

	if sqlState(err) == insufficientPrivilege {
		err = advice.Errorf("%w; %w: %s", err, features.ErrNeedsAdministrator, advice.SQL(t.setupSQL(ctx)))
	}
	return dbconn.Refuse(err)
}

// freshnessTable is the features.FreshnessTable of one schema.
type freshnessTable struct {
	client *client
	beside relation // the job's sink, in the same schema
	name   string   // qualified and quoted
}

// ddl returns the statement that creates the table. Every run updates all rows, so half of each page is
// left free for their new versions, which then need no index entries.
func (t freshnessTable) ddl() string {
	return "CREATE TABLE IF NOT EXISTS " + t.name + " (table_schema text, table_name text, state text NOT NULL, " +
		"complete_until timestamptz, checked_at timestamptz NOT NULL, job text NOT NULL, source_table text NOT NULL, " +
		"commit_sequence text NOT NULL, revision bigint NOT NULL, takeovers int NOT NULL, " +
		"PRIMARY KEY (table_schema, table_name)) WITH (fillfactor = 45);"
}

// setupSQL returns the statements with which an administrator provides the table.
func (t freshnessTable) setupSQL(ctx context.Context) string {
	role, err := t.client.lookup(ctx, selectRole)
	if err != nil { // the next run then asks for the grant
		return t.ddl()
	}
	return fmt.Sprintf("%s GRANT SELECT, INSERT, UPDATE ON %s TO %s;", t.ddl(), t.name, role.Value())
}

// create creates the table, unless that could stop the logical replication of an existing mirror.
func (t freshnessTable) create(ctx context.Context) error {
	risk, err := t.beside.publicationRisk(ctx, t.client.lookup)
	if err != nil {
		return err
	}
	if risk != "" {
		return stage.Refuse(fmt.Errorf(
			"a publication would include %s, and stop a subscriber that lacks it; create it at each subscriber, and then %w: %s",
			t.name, features.ErrNeedsAdministrator, t.setupSQL(ctx)))
	}

	return t.client.define(ctx, lockBookkeeping, t.ddl())
}

// write upserts rows. It finds the schema of an unqualified mirror as findRelation does.
func (t freshnessTable) write(ctx context.Context, rows []features.Freshness) error {
	condition, assignments := upsert.FreshnessUpdate("excluded.$1")
	var set []string
	for _, a := range assignments {
		set = append(set, a.Column+" = "+a.Value)
	}

	sql := `INSERT INTO ` + t.name + ` (` + upsert.FreshnessColumns + `)
		SELECT coalesce(p[cardinality(p) - 1],
				(SELECT nspname::text FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = to_regclass(mirror)),
				current_schema()::text),
			p[cardinality(p)], state, nullif(until, '')::timestamptz, now(), job, source, sequence, revision::bigint, takeovers::int
		FROM unnest($1, $2, $3, $4, $5, $6, $7, $8) r (mirror, state, until, job, source, sequence, revision, takeovers), parse_ident(mirror) p
		ON CONFLICT (table_schema, table_name) DO UPDATE SET ` + strings.Join(set, ", ") + ` WHERE ` + condition

	arrays := []array{
		textArray(rows, func(f features.Freshness) string {
			_, table := upsert.CutTable(f.To)
			return table
		}),
		textArray(rows, func(f features.Freshness) string { return string(f.State) }),
		textArray(rows, func(f features.Freshness) string {
			if f.CompleteUntil.IsZero() {
				return ""
			}
			return f.CompleteUntil.UTC().Format(time.RFC3339Nano)
		}),
		textArray(rows, func(f features.Freshness) string { return f.Job }),
		textArray(rows, func(f features.Freshness) string { return f.SourceTable }),
		textArray(rows, func(f features.Freshness) string { return f.Sequence }),
		textArray(rows, func(f features.Freshness) string { return strconv.Itoa(f.Revision) }),
		textArray(rows, func(f features.Freshness) string { return strconv.Itoa(f.Takeovers) }),
	}

	_, err := t.client.runScript(ctx, script{statements: []statement{{sql: sql, arrays: arrays}}, writes: true})
	return err
}
