package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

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
// that its columns own, or have in their own defaults or those of their domains. A partition also has those
// of its ancestors.
const idSources = `WITH RECURSIVE family (member, oid) AS (
		SELECT oid, oid FROM pg_catalog.pg_class WHERE oid = ANY ($1::oid[])
		UNION SELECT f.member, i.inhparent FROM family f JOIN pg_catalog.pg_inherits i ON i.inhrelid = f.oid)
	SELECT f.member, f.member::regclass::text AS name,
		c.relkind IN ('f', 'm') OR EXISTS (SELECT FROM pg_catalog.pg_subscription_rel WHERE srrelid = f.oid) AS is_copy,
		s.seqrelid AS sequence, s.seqrelid::regclass::text AS sequence_name, coalesce(s.seqcache, 1) AS cache,
		coalesce((SELECT attnum FROM pg_catalog.pg_attribute WHERE attrelid = f.member AND attname = a.attname), 0) AS column
	FROM family f JOIN pg_catalog.pg_class c ON c.oid = f.member
	LEFT JOIN LATERAL (
		SELECT d.objid AS sequence, d.refobjsubid AS number FROM pg_catalog.pg_depend d
		WHERE d.classid = 'pg_catalog.pg_class'::regclass AND d.refclassid = d.classid AND d.refobjid = f.oid
		UNION SELECT d.refobjid, e.adnum FROM pg_catalog.pg_attrdef e
		JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::regclass AND d.objid = e.oid
		WHERE e.adrelid = f.oid AND d.refclassid = 'pg_catalog.pg_class'::regclass
		UNION SELECT d.refobjid, e.attnum FROM pg_catalog.pg_attribute e
		JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_type'::regclass AND d.objid = e.atttypid
		WHERE e.attrelid = f.oid AND NOT e.atthasdef AND d.refclassid = 'pg_catalog.pg_class'::regclass) used ON true
	LEFT JOIN pg_catalog.pg_sequence s ON s.seqrelid = used.sequence
	LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = f.oid AND a.attnum = used.number`

// idSource is a row of idSources. Sequence is "" if the row only describes the table.
type idSource struct {
	Member, Name           string
	IsCopy                 bool
	Sequence, SequenceName string
	Cache                  int64
	Column                 int // its number in Member
}

// WatchIDWriters implements sqldb.IDWriterLister.
func (db *database) WatchIDWriters(ctx context.Context, cursor sqldb.Field, needsAll bool) (func(context.Context) ([]sqldb.Writer, error), error) {
	tables, err := db.Query(ctx, lockedTables)
	return db.idWriters(cursor, needsAll, func(context.Context) ([]string, error) { return tables.Values(), nil }), err
}

// WatchIDWriters implements sqldb.IDWriterLister for one of many tables.
func (t *table) WatchIDWriters(_ context.Context, cursor sqldb.Field, needsAll bool) (func(context.Context) ([]sqldb.Writer, error), error) {
	return t.attached.idWriters(cursor, needsAll, t.underlyingTables), nil
}

// idWriters returns a function that lists the transactions that have written to some tables, or drawn
// from the cursor's sequence. Its first call finds those tables.
func (db *database) idWriters(cursor sqldb.Field, needsAll bool, tables func(context.Context) ([]string, error)) func(context.Context) ([]sqldb.Writer, error) {
	var watched []string
	return func(ctx context.Context) ([]sqldb.Writer, error) {
		if watched == nil {
			oids, err := tables(ctx)
			if err != nil {
				return nil, err
			}
			sequences, err := db.idSequences(ctx, oids, cursor, needsAll)
			if err != nil {
				return nil, err
			}
			watched = slices.Concat(oids, sequences)
		}
		return db.writers(ctx, watched)
	}
}

// idSequences returns the OIDs of the cursor's sequences. It fails if a session can use a low value at any
// later time. With needsAll, it also fails if one can appear although no transaction holds a lock on them
// or on the tables.
func (db *database) idSequences(ctx context.Context, tables []string, cursor sqldb.Field, needsAll bool) (sequences []string, _ error) {
	table, column, err := db.baseColumn(ctx, cursor.Own.(wire).described, tables)
	if err != nil {
		return nil, err
	}
	sources, err := db.idSourcesOf(ctx, append([]string{table}, tables...))
	if err != nil {
		return nil, err
	}

	for _, s := range sources {
		if s.Member != table || s.Column != column || s.Sequence == "" {
			continue
		}
		if s.Cache > 1 {
			return nil, sqldb.Refusef("no lag is safe for the cursor %s, because each session reserves %d values of sequence %s, and may use them at any time; "+
				"run ALTER SEQUENCE %[3]s CACHE 1, or use a time as the cursor", cursor.Name, s.Cache, s.SequenceName)
		}
		sequences = append(sequences, s.Sequence)
	}

	if !needsAll {
		return sequences, nil
	}
	return sequences, db.checkWritersShow(ctx, cursor, sources, sequences)
}

// checkWritersShow fails with sqldb.NeedsLag unless this server's locks show every holder of a cursor's value.
func (db *database) checkWritersShow(ctx context.Context, cursor sqldb.Field, sources []idSource, sequences []string) error {
	limit, err := db.CursorLimit(ctx, sqldb.Relation{}, true)
	copied := slices.IndexFunc(sources, func(s idSource) bool { return s.IsCopy })

	switch {
	case err != nil:
		return err
	case limit == sqldb.ReplicaLimit:
		return sqldb.NeedsLag(sqldb.OnReplica)
	case copied >= 0:
		return sqldb.NeedsLag("the rows of " + sources[copied].Name + " are written elsewhere, as it is a foreign table, a materialized view or a logical replica")
	case len(sequences) == 0:
		return sqldb.NeedsLag(cursor.Name + " is not a serial or identity column, so a value may be assigned long before its row is written")
	}
	return nil
}

// baseColumn follows a result column through views to the table's column that it copies. It returns that
// table's OID, which is "0" for an expression or a union. It is called outside a snapshot.
func (db *database) baseColumn(ctx context.Context, c pgconn.FieldDescription, tables []string) (table string, column int, _ error) {
	for {
		table = fmt.Sprint(c.TableOID)
		if c.TableOID == 0 || slices.Contains(tables, table) {
			return table, int(c.TableAttributeNumber), nil
		}

		definition, err := db.Query(ctx, "SELECT coalesce(pg_catalog.pg_get_viewdef($1::oid), '')", table)
		if err != nil || definition.Value() == "" {
			return table, int(c.TableAttributeNumber), err
		}

		// Describing a query needs no privilege on its tables, but does on their schemas.
		view, err := db.leader.Prepare(ctx, "", definition.Value(), nil)
		if denied(err) {
			return "0", 0, nil
		}
		if err != nil {
			return "", 0, dbconn.Classify(err)
		}
		c = view.Fields[c.TableAttributeNumber-1]
	}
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
