package postgres

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/opentx"
	"github.com/clinkctl/clinkctl/stage/internal/sqlsink"
	"github.com/jackc/pgx/v5/pgconn"
)

// ledger is the part of a sink that only uses the bookkeeping tables.
type ledger interface {
	stage.Sink
	stage.MarkLister
	stage.Announcer
	stage.Warner
	features.NoteReplacer
}

// rootFeatures are the methods of sink that a root exposes.
type rootFeatures interface {
	ledger
	features.NotePruner
	Marks(ctx context.Context) ([]string, error)
}

// root is the sink that stands for a whole table set, the destination of a job of many tables. It
// has no table of its own. It holds the set's notes (metadata such as commit records), and loads
// the appended and replaced tables, its members, in one transaction.
type root struct {
	rootFeatures
	notes *sink // the sink behind rootFeatures

	joint sqlsink.Joint
}

func newRoot(s *sink) *root {
	r := &root{rootFeatures: s, notes: s}
	r.joint = sqlsink.Joint{Members: opentx.TablesOfType[*member], Begin: r.begin}
	return r
}

var _ interface {
	features.JointLoader
	stage.Finder
} = (*root)(nil)

// resolveRoot determines where a root keeps its notes. The schema is that of the template if it is
// fixed, as in shop.{table}, and otherwise comes from search_path. The result's bareName, under
// which the notes are stored, is too long to collide with a table's name.
func resolveRoot(ctx context.Context, lookup lookupFunc, template string) (relation, error) {
	parts, err := parseTemplate(template)
	if err != nil {
		return relation{}, stage.Refuse(err)
	}
	r := relation{name: template, bareName: fmt.Sprintf("%s %x", template, sha256.Sum256([]byte(template)))}

	hasFixedSchema := len(parts) == 2 && sqlsink.Fill(parts[0], stage.SourceTable{}) == parts[0]
	if hasFixedSchema {
		rows, err := lookup(ctx, "SELECT quote_ident(arg1)", parts[0])
		if err == nil {
			r.schema = rows.Value()
		}
		return r, err
	}

	type pathEntry struct {
		Schema  string
		MayRead bool // the schema has a metadata table that the role may read
	}
	path, err := dbconn.Collect[pathEntry](lookup(ctx, `SELECT quote_ident(s) AS schema,
			has_table_privilege(to_regclass(quote_ident(s) || '.clinkctl_metadata'), 'SELECT') AS may_read
		FROM unnest(current_schemas(false)) WITH ORDINALITY p (s, n) ORDER BY n`))
	if err != nil {
		return r, err
	}
	if len(path) == 0 {
		return r, stage.Refuse(fmt.Errorf("search_path has no usable schema for the commit records of %s; add ?search_path=SCHEMA to the URL, or name a schema in --table", template))
	}

	// Prefer a schema that already has this root's ID, so that the notes stay where they are if a
	// new schema, such as "$user", comes first in search_path.
	r.schema = path[0].Schema
	for _, entry := range path {
		if !entry.MayRead {
			continue
		}
		found, err := lookup(ctx, "SELECT FROM "+entry.Schema+".clinkctl_metadata WHERE target = arg1 AND name = arg2",
			r.bareName, stage.IDNote)
		if err != nil || !found.Empty() {
			r.schema = entry.Schema
			return r, err
		}
	}
	return r, nil
}

// Found implements stage.Finder. A set leaves nothing staged on the server.
func (r *root) Found(context.Context) ([]stage.Found, error) { return nil, nil }

// Order implements features.JointLoader. It also records warnings about unindexed foreign keys.
func (r *root) Order(ctx context.Context, members []stage.Sink) (order []int, err error) {
	tables := make([]*sink, len(members))
	for i, m := range members {
		if tables[i], err = tableOf(m); err != nil {
			return nil, err
		}
	}

	var g graph
	err = r.notes.transact(ctx, func(ctx context.Context, conn *pgconn.PgConn) (err error) {
		if err = dbconn.Exec(ctx, conn, "SET LOCAL jit = off"); err != nil {
			return err
		}
		if g, err = readGraph(ctx, conn, tables); err == nil {
			order, err = g.Order(ctx)
		}
		return err
	})

	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	r.notes.warnings = g.warnings
	return order, dbconn.Refuse(err)
}

// LoadAll implements features.JointLoader.
func (r *root) LoadAll(ctx context.Context, tables []features.TableLoad) error {
	return r.joint.LoadAll(ctx, tables)
}

// CommitAll implements features.JointLoader. It also advances the tables' sequences.
func (r *root) CommitAll(ctx context.Context, tables []features.TableLoad) error {
	if err := r.joint.CommitAll(ctx, tables); err != nil {
		return err
	}
	return r.advanceSequences(ctx, tables)
}

// Sweep implements stage.Sink.
func (r *root) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	return r.joint.Sweep(ctx, run, live)
}

// Close rolls back the open transaction, if any, and closes the sink.
func (r *root) Close() error {
	r.joint.Rollback()
	return r.notes.Close()
}

// tableOf returns the table behind an open member, in any mode.
func tableOf(opened stage.Sink) (*sink, error) {
	switch s := features.Of(opened).Sink.(type) {
	case *member:
		return s.table, nil
	case upsertSink:
		return s.table, nil
	case mirrorSink:
		return s.table, nil
	}
	return nil, fmt.Errorf("%s is not a member of a PostgreSQL table set", opened.Identity())
}
