package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// The server rejects the updates and deletes of a published table that has no replica identity, or
// whose identity has a virtual column. A migration can leave a table unwritable like that at any
// time, so this file protects the application from the job's publication.

// unwritableMembers returns a query for the OIDs of the unwritable tables in a publication, whose
// name must need no escaping.
func unwritableMembers(publication string) string {
	return "SELECT c.oid FROM pg_catalog.pg_publication p JOIN pg_catalog.pg_publication_rel ON prpubid = p.oid JOIN pg_catalog.pg_class c ON c.oid = prrelid " +
		"WHERE pubname = '" + publication + "' AND (pubupdate OR pubdelete) AND relkind = 'r' AND " + lacksIdentity
}

// lacksIdentity is a SQL condition on the table c: it has no replica identity that can be published.
const lacksIdentity = "CASE relreplident " +
	"WHEN 'f' THEN EXISTS (SELECT FROM pg_catalog.pg_attribute WHERE attrelid = c.oid AND attgenerated = 'v') " +
	"ELSE NOT EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = c.oid AND indisvalid AND indimmediate " +
	"AND (relreplident = 'd' AND indisprimary OR relreplident = 'i' AND indisreplident)) END"

// Protect implements changes.Subscription. It repairs the unwritable tables of the job's
// publication, and returns a *changes.Unwritable for any that remain, which in a dry run are all.
// It does not take the job's lock, so that it also works beside a long run.
func (l *changeLog) Protect(ctx context.Context, p plan.Plan, r changes.Request) error {
	at, err := l.open(ctx, changes.Request{Job: r.Job, From: r.From, Restart: r.Restart, DryRun: true})
	if err != nil || l.version < minVersion {
		return err
	}

	name := at.Slot
	rows, err := l.control.Query(ctx, unwritableMembers(name))
	if err != nil || rows.Empty() {
		return err
	}

	// Leave the publication alone if it belongs to an administrator, or to another job with the same name.
	publication, err := l.publication(ctx, name)
	isForeign := r.From == nil && !r.Inherits && publication.checkOwner(name, r.Owner) != nil
	if err != nil || isForeign || publication.isExternal() {
		return err
	}

	leaves, err := queryJSON[relationInfo](ctx, l.control, relationsQuery+" ORDER BY relname", arrayOf(rows.Values()), name)
	if err != nil {
		return err
	}

	left := &changes.Unwritable{}
	for _, leaf := range leaves {
		if r.DryRun || !l.makeWritable(ctx, p, r, name, leaf) {
			left.Tables = append(left.Tables, leaf.Name)
			left.Statements = append(left.Statements, unpublish(name, leaf.Name))
		}
	}

	if left.Tables == nil {
		return nil
	}
	return left
}

// makeWritable repairs an unwritable leaf, and reports whether it has succeeded. It prefers to set
// REPLICA IDENTITY FULL, with which the log misses no change. Otherwise it removes the leaf from
// the publication.
func (l *changeLog) makeWritable(ctx context.Context, p plan.Plan, r changes.Request, publication string, leaf relationInfo) bool {
	mayUseFull := l.options.SetReplicaIdentity && leaf.Owned && leaf.allowsFull() && len(leaf.Columns) > 0
	if mayUseFull && l.exports(ctx, p, leaf) {
		if err := l.setIdentity(ctx, leaf); err == nil {
			message.Warnf("altered_source", "set REPLICA IDENTITY FULL, because the table has lost its key, and the publication made its updates and deletes fail").
				Log(r.Logger, "table", leaf.Name)
			return true
		}
	}

	_, err := l.editPublication(ctx, publicationEdit{statement: unpublish(publication, leaf.Name)})
	if err == nil {
		message.Warnf("altered_source", "removed a table from the publication, which made its updates and deletes fail; it needs a new copy once it can be published again").
			Log(r.Logger, "table", leaf.Name)
	} else if !denied(err) && !isNoMember(err) {
		message.Warnf("unwritable_source", "could not remove a table from the publication").
			Log(r.Logger, "table", leaf.Name, "error", err)
	}
	return err == nil || isNoMember(err)
}

// exports reports whether the job exports the rows of a leaf. It returns false if that cannot be
// determined.
func (l *changeLog) exports(ctx context.Context, p plan.Plan, leaf relationInfo) bool {
	selector, err := sqldb.NewSelector(changerows.AsSet(p).Source)
	if err != nil {
		return false
	}

	tables, _ := l.control.exported(ctx, selector) // the run reports any error
	return slices.ContainsFunc(tables, func(t *relation) bool { return slices.Contains(t.oids(), leaf.OID) })
}

// unpublishTrigger returns the statements that create an event trigger, which unpublishes a table
// within the migration that would make it unwritable. The trigger's own ALTER PUBLICATION fires the
// trigger again, which may remove the next table first, so it ignores undefined_object.
func unpublishTrigger(publication string) string {
	return fmt.Sprintf("CREATE OR REPLACE FUNCTION %[1]s() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS "+
		"$$ DECLARE t regclass; BEGIN FOR t IN %[2]s LOOP BEGIN EXECUTE format('ALTER PUBLICATION %[1]s DROP TABLE ONLY %%s', t); "+
		"EXCEPTION WHEN undefined_object THEN NULL; END; END LOOP; END $$; CREATE EVENT TRIGGER %[1]s ON ddl_command_end EXECUTE FUNCTION %[1]s(); "+
		"ALTER EVENT TRIGGER %[1]s ENABLE ALWAYS;",
		sqldb.Postgres.Quote(publication), unwritableMembers(publication))
}

// reviewProtection records for the doctor command which tables a migration could make unwritable
// until the next run, and how to prevent that.
func (b *batch) reviewProtection(ctx context.Context) error {
	if b.publication.isExternal() { // it is there with or without the job
		return nil
	}

	name := b.from.Slot
	d := &b.window.Diagnosis
	triggers, err := b.log.control.Query(ctx,
		"SELECT 1 FROM pg_catalog.pg_event_trigger WHERE evtname = $1 AND evtenabled IN ('O', 'A')", name)
	if err != nil {
		return err
	}

	// A leaf depends on its key unless it has REPLICA IDENTITY FULL or is about to get it.
	var exposed []string
	for _, t := range b.tables {
		for _, leaf := range t.leaves {
			if !leaf.Full && t.needsFull(leaf) == "" {
				exposed = append(exposed, leaf.Name)
			}
		}
	}

	trigger := "have a superuser run: " + unpublishTrigger(name)
	switch {
	case !triggers.Empty():
		d.Pass("migrations", "the event trigger "+name+" unpublishes a table that loses its key")
	case len(exposed) > 0:
		risk := message.Warnf("unwritable_source",
			"a migration that drops or replaces the key of a table makes the application's updates and deletes of it fail until the next run; this concerns %s",
			sqldb.Some(exposed)).WithFix("to prevent that, %s", trigger)
		if !b.log.options.FullIdentities {
			risk = risk.WithFix("to prevent that, give all tables REPLICA IDENTITY FULL with %s, which writes more log, or %s",
				advice.Value("set_replica_identity", "all"), trigger)
		}
		d.Report("migrations", risk)
	case b.log.version >= 180000: // the first version with virtual generated columns
		d.Warn("migrations",
			"a migration that adds a virtual generated column makes the application's updates and deletes of that table fail until the next run",
			"to prevent that, "+trigger)
	default:
		d.Pass("migrations", "with REPLICA IDENTITY FULL, the tables stay writable if they lose their keys")
	}
	return nil
}
