package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A transaction that calls nextval holds the same lock on the sequence that an INSERT holds on its
// table, until it ends. Watching a table's sequences therefore finds a transaction that has drawn an ID
// and not yet written its row.

var (
	_ sqldb.IDWriterLister = (*database)(nil)
	_ sqldb.IDWriterLister = (*table)(nil)
)

// idSources lists, for each of the tables $1, whether its rows are written elsewhere, and the sequences
// that its columns own or have in their defaults. A partition also has those of its ancestors.
const idSources = `WITH RECURSIVE family (member, oid) AS (
		SELECT oid, oid FROM pg_catalog.pg_class WHERE oid = ANY ($1::oid[])
		UNION SELECT f.member, i.inhparent FROM family f JOIN pg_catalog.pg_inherits i ON i.inhrelid = f.oid)
	SELECT f.member, f.member::regclass::text AS name,
		(SELECT relkind IN ('f', 'm') FROM pg_catalog.pg_class WHERE oid = f.member)
			OR EXISTS (SELECT FROM pg_catalog.pg_subscription_rel WHERE srrelid = f.oid) AS is_copy,
		s.seqrelid AS sequence, s.seqrelid::regclass::text AS sequence_name, coalesce(s.seqcache, 1) AS cache, a.attname AS column
	FROM family f
	LEFT JOIN LATERAL (
		SELECT d.objid AS sequence, d.refobjsubid AS number FROM pg_catalog.pg_depend d
		WHERE d.classid = 'pg_catalog.pg_class'::regclass AND d.refclassid = d.classid AND d.refobjid = f.oid
		UNION SELECT d.refobjid, e.adnum FROM pg_catalog.pg_attrdef e
		JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::regclass AND d.objid = e.oid
		WHERE e.adrelid = f.oid AND d.refclassid = 'pg_catalog.pg_class'::regclass) used ON true
	LEFT JOIN pg_catalog.pg_sequence s ON s.seqrelid = used.sequence
	LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = f.oid AND a.attnum = used.number`

// idSource is a row of idSources. Sequence is "" if the row only describes the table.
type idSource struct {
	Member, Name           string
	IsCopy                 bool
	Sequence, SequenceName string
	Cache                  int64
	Column                 string
}

// WatchIDWriters implements sqldb.IDWriterLister.
func (db *database) WatchIDWriters(ctx context.Context, column string) (func(context.Context) ([]sqldb.Writer, error), error) {
	tables, err := db.Query(ctx, lockedTables)
	return db.idWriters(column, func(context.Context) ([]string, error) { return tables.Values(), nil }), err
}

// WatchIDWriters implements sqldb.IDWriterLister for one of many tables.
func (t *table) WatchIDWriters(_ context.Context, column string) (func(context.Context) ([]sqldb.Writer, error), error) {
	return t.attached.idWriters(column, t.underlyingTables), nil
}

// idWriters returns a function that lists the transactions that have written to some tables, or drawn
// from their sequences. Its first call finds those tables.
func (db *database) idWriters(column string, tables func(context.Context) ([]string, error)) func(context.Context) ([]sqldb.Writer, error) {
	var watched []string
	return func(ctx context.Context) ([]sqldb.Writer, error) {
		if watched == nil {
			oids, err := tables(ctx)
			if err != nil {
				return nil, err
			}
			sequences, err := db.idSequences(ctx, oids, column)
			if err != nil {
				return nil, err
			}
			watched = slices.Concat(oids, sequences)
		}
		return db.writers(ctx, watched)
	}
}

// idSequences returns the OIDs of the tables' sequences. It fails if a lower value of the column can
// appear although no transaction holds a lock on them or on the tables.
func (db *database) idSequences(ctx context.Context, tables []string, column string) (sequences []string, _ error) {
	limit, err := db.CursorLimit(ctx, sqldb.Relation{}, true)
	switch {
	case err != nil:
		return nil, err
	case limit == sqldb.ReplicaLimit:
		return nil, sqldb.NeedsLag(sqldb.OnReplica)
	case len(tables) == 0:
		return nil, sqldb.NeedsLag("the server does not show which tables the query reads")
	}

	sources, err := db.idSourcesOf(ctx, tables)
	if err != nil {
		return nil, err
	}
	for _, s := range sources {
		switch {
		case s.IsCopy:
			return nil, sqldb.NeedsLag("the rows of " + s.Name + " are written elsewhere, as it is a foreign table, a materialized view or a logical replica")
		case s.Cache > 1 && s.Column == column:
			return nil, sqldb.NeedsLag(fmt.Sprintf("each session reserves %d values of sequence %s, and may use them at any time (ALTER SEQUENCE %[2]s CACHE 1 ends that)",
				s.Cache, s.SequenceName))
		case s.Sequence != "":
			sequences = append(sequences, s.Sequence)
		}
	}
	return sequences, nil
}

// idSourcesOf returns the rows of idSources for some tables. The tables of a job share one query.
func (db *database) idSourcesOf(ctx context.Context, tables []string) ([]idSource, error) {
	type request struct {
		tables   []string
		byMember map[string][]idSource
	}
	own := &request{tables: tables}
	err := sqldb.Together(ctx, "id sources", own, func(ctx context.Context, all []*request) error {
		var wanted []string
		byMember := map[string][]idSource{}
		for _, r := range all {
			wanted = append(wanted, r.tables...)
			r.byMember = byMember
		}

		found, err := dbconn.Collect[idSource](db.Query(ctx, idSources, arrayOf(wanted)))
		for _, s := range found {
			byMember[s.Member] = append(byMember[s.Member], s)
		}
		return err
	})

	var sources []idSource
	for _, oid := range tables {
		sources = append(sources, own.byMember[oid]...)
	}
	return sources, err
}
