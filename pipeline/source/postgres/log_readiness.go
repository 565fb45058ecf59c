package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// List implements sqldb.Catalog. Before a job's first copy or a restart, it also checks that the
// server is ready for change capture, so that the user learns of everything it lacks at once.
func (b *batch) List(ctx context.Context, s *sqldb.Selector) (tableset.Listing, error) {
	listing, err := b.catalog.List(ctx, s)

	b.listedKeys = map[tablename.Name][]string{}
	for _, t := range listing.Tables {
		b.listedKeys[t.Name] = slices.Clone(t.PrimaryKey)
	}

	if err != nil || b.continues() || b.request.Compare {
		return listing, err
	}
	return listing, b.checkReadiness(ctx, listing)
}

// checkReadiness returns one error with all the problems that keep the job from starting. It leaves
// the problems of single tables to later checks, unless the server has problems too, or no table
// can be published.
func (b *batch) checkReadiness(ctx context.Context, listing tableset.Listing) error {
	l, r := b.log, b.request
	r.DryRun = true // do not lock the slot
	at, err := l.open(ctx, r)
	if err != nil {
		return err
	}

	problems, err := l.serverProblems(ctx)
	if err != nil {
		return err
	}
	if l.version < minVersion {
		return changerows.NotReady(problems)
	}

	capacity, err := l.capacityProblems(ctx, at.Slot)
	if err != nil {
		return err
	}
	problems = append(problems, capacity...)

	unreadable := changerows.Unreadable(listing)
	if len(problems)+len(unreadable) == 0 {
		return nil
	}

	publishing, publishesNone, err := l.publishingProblems(ctx, at.Slot, listing)
	canStart := len(problems) == 0 && !publishesNone
	if err != nil || canStart {
		return err
	}
	return changerows.NotReady(slices.Concat(problems, publishing, unreadable))
}

// copySenders is the number of replication connections of a run that copies tables.
const copySenders = 2

// capacityProblems returns a problem for each server limit that leaves no room for a copy, which
// needs a new replication slot. Temporary slots and busy senders do not count, because they are
// soon free again. Nor does the job's own slot if it is lost, because it is replaced.
func (l *changeLog) capacityProblems(ctx context.Context, slot string) (problems []error, _ error) {
	type limits struct{ MaxSlots, Slots, MaxSenders int }
	server, err := dbconn.CollectOne[limits](l.control.Query(ctx, `SELECT current_setting('max_replication_slots') AS max_slots,
		current_setting('max_wal_senders') AS max_senders, count(*) AS slots FROM pg_catalog.pg_replication_slots
		WHERE NOT temporary AND (slot_name <> $1 OR wal_status IS DISTINCT FROM 'lost')`, slot))
	if err != nil {
		return nil, err
	}

	if server.Slots >= server.MaxSlots {
		problems = append(problems, sqldb.Refusef("no replication slot is free (%d of %d are in use); drop an unused one, or %s",
			server.Slots, server.MaxSlots, l.settingAdvice("max_replication_slots", server.Slots+10)))
	}
	if server.MaxSenders < copySenders {
		problems = append(problems, sqldb.Refusef("max_wal_senders is %d, but a copy needs %d; %s",
			server.MaxSenders, copySenders, l.settingAdvice("max_wal_senders", 10)))
	}
	return problems, nil
}

// publishingProblems returns the privileges that a job lacks to create its publication and add the
// listed tables. all reports whether the job can publish none of its readable tables. There are no
// problems if the publication exists, or if the job is not meant to create it.
func (l *changeLog) publishingProblems(ctx context.Context, name string, listing tableset.Listing) (problems []error, all bool, _ error) {
	p, err := l.publication(ctx, name)
	createsOne := l.options.Create && l.options.Publication == ""
	if p != nil || !createsOne || err != nil {
		return nil, false, err
	}

	// Only its owner can publish a table. foreign collects the tables of other roles.
	var oids, foreign []string
	for _, t := range listing.Tables {
		oids = append(oids, t.ID)
	}
	owned, err := l.control.Query(ctx,
		"SELECT oid FROM pg_catalog.pg_class WHERE oid = ANY ($1::oid[]) AND pg_has_role(relowner, 'USAGE')", arrayOf(oids))
	if err != nil {
		return nil, false, err
	}

	ownedOIDs := owned.Values()
	publishable := 0
	for _, t := range listing.Tables {
		if !slices.Contains(ownedOIDs, t.ID) {
			foreign = append(foreign, t.Ref)
		} else if t.Unreadable == nil {
			publishable++
		}
	}

	if l.createGrant != "" {
		problems = append(problems,
			sqldb.Refusef("the role may not create a publication; have an administrator run: %s", l.createGrant))
	}
	if len(foreign) > 0 {
		problems = append(problems, sqldb.Refusef("the role cannot publish %s, which it does not own; make it a member of the owner's role, "+
			"name an existing publication with %s or, once the rest is ready, have an administrator run the statements that clinkctl doctor prints",
			sqldb.Some(foreign), advice.Value("publication", "NAME")))
	}
	return problems, l.createGrant != "" || publishable == 0, nil
}

// mayPublish reports whether the role can add a table to the publication p or, if p is nil, create
// a publication with the table.
func (l *changeLog) mayPublish(p *publicationInfo, t *followed) bool {
	if p == nil {
		return l.createGrant == "" && allOwned(t.leaves)
	}
	return p.Owned && allOwned(t.leaves)
}

// lacksOwnership reports whether any table still has to be published, and the role cannot publish
// it. p is nil if the publication does not exist yet.
func (b *batch) lacksOwnership(p *publicationInfo) bool {
	return slices.ContainsFunc(b.tables, func(t *followed) bool {
		return !t.isPublished() && !b.log.mayPublish(p, t)
	})
}

// checkFirstTables returns an error for each table that a job's first run cannot publish, so that
// the run can postpone these tables and start with the others. It applies only if the job sets up
// the server itself, may postpone tables, and can publish at least one.
func (b *batch) checkFirstTables(p *publicationInfo) error {
	canStart := slices.ContainsFunc(b.tables, func(t *followed) bool { return t.Plan.PostponeTables && b.log.mayPublish(p, t) })
	if b.request.From != nil || !b.log.options.Create || !canStart {
		return nil
	}

	// If there is no publication yet, the role will create it, and so own it.
	return b.checkPublishable(cmp.Or(p, &publicationInfo{Owned: true}))
}

// databaseIdentity is a query whose result is the same for two connections only if they reach the
// same database, by whatever address.
const databaseIdentity = `SELECT extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_database()`

// checkDestinations returns an error if a destination is one of the tables that the job reads. The
// first write to a destination is always a copy, so a run that copies no table needs no check.
func (b *batch) checkDestinations(ctx context.Context, members []*sqldb.Member) error {
	hasCopy := slices.ContainsFunc(b.tables, func(t *followed) bool {
		_, known := b.from.Tables[t.Table.Ref]
		return !known || t.Truncates
	})
	if b.continues() && !hasCopy {
		return nil
	}

	for url, names := range changerows.Destinations(members, "postgres") {
		oids, err := b.log.ownTables(ctx, url, names)
		// In a dry run, the doctor command reports such an error for the destination.
		if err != nil && !b.request.DryRun {
			return fmt.Errorf("check that the destination is not the source: %w", err)
		}
		for _, t := range b.tables {
			if slices.Contains(oids, t.root.OID) {
				return changerows.OwnDestination(t.Table.Ref)
			}
		}
	}
	return nil
}

// ownTables returns the OIDs of the named tables at a destination's URL, if that URL leads to the
// source database. It returns nil for any other database.
func (l *changeLog) ownTables(ctx context.Context, url string, names []string) ([]string, error) {
	source, err := l.control.Query(ctx, databaseIdentity)
	if err != nil {
		return nil, err
	}

	cfg, err := dbconn.Postgres(url)
	if err != nil {
		return nil, err
	}
	conn, err := dial(ctx, cfg)
	if err != nil {
		return nil, err
	}
	defer dbconn.Disconnect(ctx, conn)

	destination, err := dbconn.Query(ctx, conn, databaseIdentity)
	if err != nil || destination.Value() != source.Value() {
		return nil, err
	}

	list, _ := json.Marshal(names) // encoding strings cannot fail
	oids, err := dbconn.Query(ctx, conn, "SELECT to_regclass(name)::oid FROM json_array_elements_text($1::json) name", string(list))
	return oids.Values(), err
}
