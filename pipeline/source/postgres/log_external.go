package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// An external publication is one that an administrator maintains, and that the job never alters. It may
// include a leaf without listing it: as one of all tables, by its schema, or through a partitioned
// ancestor. Each such way is a route.
//
// The log does not show that a leaf was outside the publication for a while. A route therefore consists
// of catalog values that change whenever it is interrupted, and the position stores it.

// routesOf returns a query for the routes by which the publication p includes the relation c.
func (l *changeLog) routesOf() string {
	const ancestors = `ARRAY(SELECT relid::oid FROM pg_catalog.pg_partition_ancestors(c.oid) WHERE relid <> c.oid)`
	query := `SELECT 'all' WHERE p.puballtables
		UNION SELECT 'parent ' || r.oid FROM pg_catalog.pg_publication_rel r WHERE prpubid = p.oid AND prrelid = ANY (` + ancestors + `)`
	if !l.publishesSchemas() {
		return query
	}

	// SET SCHEMA updates the row that records a table's dependency on its schema. Unlike the table's row
	// in pg_class, that row is left alone by other DDL and by grants.
	return query + ` UNION SELECT 'schema ' || n.oid || '/' || d.objid || '/' || d.xmin
		FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_publication_namespace n ON pnnspid = d.refobjid AND pnpubid = p.oid
		WHERE d.classid = 'pg_catalog.pg_class'::regclass AND d.objid = ANY (c.oid || ` + ancestors + `)
			AND d.refclassid = 'pg_catalog.pg_namespace'::regclass`
}

// publishesSchemas reports whether the server has FOR TABLES IN SCHEMA.
func (l *changeLog) publishesSchemas() bool { return l.version >= 150000 }

// readRoutes returns the routes of some relations by OID, as db sees them. The job's own publication
// lists every leaf, and so needs none.
func (b *batch) readRoutes(ctx context.Context, db *database, oids []string) (map[string][]string, error) {
	if !b.publication.isExternal() {
		return nil, nil
	}

	query := `SELECT json_build_object('oid', c.oid, 'routes', ARRAY(` + b.log.routesOf() + ` ORDER BY 1))
		FROM pg_catalog.pg_class c, pg_catalog.pg_publication p WHERE c.oid = ANY ($1::oid[]) AND pubname = $2`
	found, err := queryJSON[relationInfo](ctx, db, query, arrayOf(oids), b.publicationName())

	routes := map[string][]string{}
	for _, r := range found {
		if len(r.Routes) > 0 {
			routes[r.OID] = r.Routes
		}
	}
	return routes, err
}

func (s leafState) isPublished() bool { return s.Member != "" || len(s.Routes) > 0 }

// membershipDoubt returns why a leaf may have been outside the publication since an earlier state, or "".
func (s leafState) membershipDoubt(old leafState) string {
	stayedListed := s.Member != "" && s.Member == old.Member
	keptRoute := slices.ContainsFunc(s.Routes, func(route string) bool { return slices.Contains(old.Routes, route) })

	switch {
	case stayedListed:
		return ""
	case len(old.Routes) == 0:
		return "it was removed from the publication"
	case !keptRoute || s.Attached != old.Attached:
		return "it may have been outside the publication for a while, as after a move between schemas"
	case s.File != old.File:
		// The server refuses SET UNLOGGED only for a listed table. A new file is its only trace.
		return "it was rewritten or truncated, and may have been unlogged meanwhile, since the publication does not list it by name"
	}
	return ""
}

// checkExternal returns an error if an external publication has options that keep the job from using it.
func (b *batch) checkExternal() error {
	p := b.publication

	var problem string
	switch {
	case !p.Complete:
		problem = "must publish inserts, updates, deletes and truncates, without publish_via_partition_root"
	case p.AllTables && len(p.Members) > 0:
		problem = "is for all tables, but has exceptions"
	default:
		return nil
	}
	return sqldb.Refusef("the publication %s %s; name another with %s, or let the job have its own", b.publicationName(), problem, advice.Key("publication"))
}

// withOwner adds a digest of the job's destinations to the default name of its slot. It stands in for
// the comment by which a job's own publication keeps another job of the same name from the slot.
func withOwner(slot, owner string) string {
	return shorten(slot, maxSlotName-suffixLength) + suffixOf(owner)
}

// checkSlotsOfSameName refuses to give a new job a slot while another job of its name has one. That is
// often the same job before its destinations were edited, whose slot would retain the log for ever.
func (b *batch) checkSlotsOfSameName(ctx context.Context, own *slotInfo) error {
	options := b.log.options
	isNamedWithOwner := options.Publication != "" && options.Slot == ""
	if !isNamedWithOwner || own != nil || b.request.From != nil {
		return nil
	}

	pattern := "^" + b.from.Slot[:strings.LastIndex(b.from.Slot, "_")] + "(_[0-9a-f]{8})?$"
	others, err := b.log.control.Query(ctx,
		"SELECT slot_name FROM pg_catalog.pg_replication_slots WHERE slot_name ~ $1 AND NOT temporary ORDER BY 1", pattern)
	if err != nil || others.Empty() {
		return err
	}
	return sqldb.Refusef("the slot %s belongs to a job of this name with other destinations or another publication. If that job still runs, "+
		"give this one another --name or --slot. If this one replaces it, stop the server from keeping its log: SELECT pg_drop_replication_slot('%[1]s');",
		others.Value())
}

// checkIncluded returns an error for each table that an external publication does not include in full.
func (b *batch) checkIncluded() error {
	name := b.publicationName()

	var problems []error
	for _, t := range b.tables {
		if t.isPublished() {
			continue
		}

		// Without ONLY, the statement also covers future partitions.
		add := fmt.Sprintf("ALTER PUBLICATION %s ADD TABLE %s;", sqldb.Postgres.Quote(name), t.root.Name)
		statements := append(t.identityStatements(), add)
		if t.root.Kind != partitionedTable {
			edits, _ := b.log.publish(b.publication, name, "", []*followed{t})
			statements = append(t.identityStatements(), statementsOf(edits)...)
		}

		problem := sqldb.Refusef("it is not published by %s, which the job does not alter; leave it out with %s, or have an administrator run: %s",
			name, advice.Key("source.exclude_tables"), advice.Statement(cause.Unpublished, strings.Join(statements, " ")))
		problems = append(problems, tablename.Wrap(t.Table.Ref, problem))
	}
	return errors.Join(problems...)
}

// reviewExternal records for the doctor command which tables an external publication makes unwritable,
// whether or not the job exports them. A run does not fail for those, because it has not caused that.
func (b *batch) reviewExternal(ctx context.Context) error {
	// No publication includes the objects that initdb has created, whose OIDs are below 16384.
	query := `SELECT c.relnamespace::regnamespace || '.' || quote_ident(relname) FROM pg_catalog.pg_class c, pg_catalog.pg_publication p
		WHERE pubname = $1 AND (pubupdate OR pubdelete) AND relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384
			AND (EXISTS (` + b.log.routesOf() + `) OR EXISTS (SELECT FROM pg_catalog.pg_publication_rel WHERE prpubid = p.oid AND prrelid = c.oid))
			AND (` + lacksIdentity + ` OR to_jsonb(p) ->> 'pubgencols' = 'n' AND ` + hasGeneratedIdentity + `) ORDER BY 1`
	name := b.publicationName()
	unwritable, err := b.log.control.Query(ctx, query, name)
	if err != nil {
		return fmt.Errorf("check the tables of the publication %s: %w", name, err)
	}

	if unwritable.Empty() {
		b.window.Diagnosis.Pass("publication", "the job only reads "+name+", all of whose tables are writable")
		return nil
	}
	b.window.Diagnosis.Warn("publication",
		name+" makes the application's updates and deletes of these tables fail: "+strings.Join(unwritable.Values(), ", "),
		"have their owner give each a primary key or REPLICA IDENTITY FULL; from version 18, that must include no generated column that the publication omits")
	return nil
}

// hasGeneratedIdentity is a SQL condition on the table c: its replica identity has a generated column.
const hasGeneratedIdentity = `EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated <> ''
	AND (relreplident = 'f' OR EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1])
		AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident))))`
