package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// List fails before a job's first copy if the server is not ready, with everything that it lacks.
func (b *batch) List(ctx context.Context, s *sqldb.Selector) (tableset.Listing, error) {
	listing, err := b.catalog.List(ctx, s)
	if err != nil || b.continues() || b.request.Compare {
		return listing, err
	}
	return listing, b.checkReadiness(ctx, listing)
}

// checkReadiness leaves the problems of single tables to later checks, unless the server has others too.
func (b *batch) checkReadiness(ctx context.Context, listing tableset.Listing) error {
	l, r := b.log, b.request
	r.DryRun = true // which takes no lock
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

// capacityProblems returns the limits that leave no room for a copy, which needs a new slot. Temporary slots
// and busy senders do not count, because they are soon free again.
func (l *changeLog) capacityProblems(ctx context.Context, slot string) (problems []error, _ error) {
	type limits struct{ MaxSlots, Slots, MaxSenders int }
	server, err := dbconn.CollectOne[limits](l.control.Query(ctx, `SELECT current_setting('max_replication_slots') AS max_slots,
		current_setting('max_wal_senders') AS max_senders, count(*) AS slots FROM pg_catalog.pg_replication_slots
		WHERE NOT temporary AND (slot_name <> $1 OR wal_status IS DISTINCT FROM 'lost')`, slot))
	if err != nil {
		return nil, err
	}
	const raise = "have an administrator run this, and restart the server: ALTER SYSTEM SET"
	if server.Slots >= server.MaxSlots {
		problems = append(problems, sqldb.Refusef("no replication slot is free (%d of %d are in use); drop an unused one, or %s max_replication_slots = %d;",
			server.Slots, server.MaxSlots, raise, server.Slots+10))
	}
	if server.MaxSenders < copySenders {
		problems = append(problems, sqldb.Refusef("max_wal_senders is %d, but a copy needs %d; %s max_wal_senders = 10;",
			server.MaxSenders, copySenders, raise))
	}
	return problems, nil
}

// publishingProblems returns what keeps a job that should create its publication from doing so, and whether
// that concerns every table that it can read.
func (l *changeLog) publishingProblems(ctx context.Context, name string, listing tableset.Listing) (problems []error, all bool, _ error) {
	p, err := l.publication(ctx, name)
	if p != nil || !l.options.Create || err != nil {
		return nil, false, err
	}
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
		problems = append(problems, sqldb.Refusef("the role cannot publish %s, which it does not own; make it a member of the owner's role or, "+
			"once the rest is ready, have an administrator run the statements that clinkctl doctor prints", sqldb.Some(foreign)))
	}
	return problems, l.createGrant != "" || publishable == 0, nil
}

// mayPublish reports whether the role can add a table to a publication, or to a new one if that is nil.
func (l *changeLog) mayPublish(p *publicationInfo, t *followed) bool {
	if p == nil {
		return l.createGrant == "" && allOwned(t.leaves)
	}
	return p.Owned && allOwned(t.leaves)
}

// lacksOwnership reports whether a table is not in a publication, which may be nil, and the role cannot add it.
func (b *batch) lacksOwnership(p *publicationInfo) bool {
	return slices.ContainsFunc(b.tables, func(t *followed) bool {
		unpublished := slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return leaf.Member == "" })
		return unpublished && !b.log.mayPublish(p, t)
	})
}

// checkFirstTables is checkPublishable for the first run of a job that postpones tables, if it can publish any.
func (b *batch) checkFirstTables(p *publicationInfo) error {
	canStart := slices.ContainsFunc(b.tables, func(t *followed) bool { return t.Plan.PostponeTables && b.log.mayPublish(p, t) })
	if b.request.From != nil || !b.log.options.Create || !canStart {
		return nil
	}
	return b.checkPublishable(cmp.Or(p, &publicationInfo{Owned: true}))
}

// databaseIdentity is the same for two connections only if they reach one database, by whatever address.
const databaseIdentity = `SELECT extract(epoch FROM pg_postmaster_start_time()) || ' ' || current_database()`

// checkDestinations refuses to write to a table that the job reads. A table's first write is a copy, so
// a window without one needs no check.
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
		if err != nil && !b.request.DryRun { // doctor reports it for the destination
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

// ownTables returns the OIDs of some tables at a URL, or none if that is another database than the source.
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
	list, _ := json.Marshal(names) // strings cannot fail
	oids, err := dbconn.Query(ctx, conn, "SELECT to_regclass(name)::oid FROM json_array_elements_text($1::json) name", string(list))
	return oids.Values(), err
}
