package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/stage"
)

// batch is the sqldb.Catalog of one window.
//
// A window that copies tables takes them from the snapshot of a new replication slot, which is
// temporary unless it is the job's own, and ends exactly where that snapshot was taken. All tables
// are then consistent, and none needs a position of its own. Any other window ends at a marker, a
// message that is written to the log while the tables are locked against DDL. Either ends earlier
// if it has reached its size limit, and then copies nothing.
type batch struct {
	*catalog
	log     *changeLog
	request changes.Request
	from    position // where the window starts
	tables  []*followed
	rows    *changerows.Builder // spools the window's changes until the tables are read
	copier  changerows.Copier
	window  changes.Window

	publication *publicationInfo // as check has found it; nil if there is none

	beforeSnapshot time.Time // the server's time, if the window has a snapshot

	listedKeys map[tablename.Name][]string // the tables' own keys, for which a job may substitute others
}

// Window describes what Share has read or, after a dry run, what it has found wrong.
func (b *batch) Window() changes.Window { return b.window }

// Next implements changes.Log. It returns the batch for the window after the request's position,
// without using the server yet.
func (l *changeLog) Next(p plan.Plan, r changes.Request) (changes.Batch, error) {
	readers := plan.CopyConnections(p)
	b := &batch{catalog: newCatalog(l.url, readers), log: l, request: r, rows: changerows.NewBuilder(r)}
	b.captures = true
	return changerows.OpenBatch(l.ctx, p, sqldb.Postgres, b, readers)
}

// Close releases the snapshot and removes the spooled changes.
func (b *batch) Close() error { return errors.Join(b.catalog.Close(), b.rows.Close()) }

// Share implements sqldb.Catalog by reading the window. It checks and sets up the server, locks the
// tables and spools their changes. Afterwards, reading a member returns its changes, followed by
// its copy if it has one.
func (b *batch) Share(ctx context.Context, members []*sqldb.Member) (err error) {
	for _, m := range members {
		b.tables = append(b.tables, &followed{Captured: changerows.Capture(m, b.request)})
	}
	if b.from, err = b.log.open(ctx, b.request); err != nil {
		return err
	}
	if b.request.Compare {
		return b.compare(ctx, members)
	}

	stream, slot, err := b.check(ctx)
	if stream != nil {
		defer stream.close()
	}
	if err != nil {
		return err
	}
	if err := b.checkDestinations(ctx, members); err != nil {
		return err
	}

	to := position{
		Slot:     b.from.Slot,
		System:   stream.system.SystemID,
		Timeline: stream.system.Timeline,
		Tables:   map[string]tableState{},
	}
	if to.Publication, err = b.prepare(ctx, slot); err != nil {
		return err
	}

	if err := b.lockTables(ctx, members, slot, &to); err != nil {
		return err
	}
	if err := b.read(ctx, stream, &to); err != nil {
		return err
	}
	return b.describeWindow(ctx, to)
}

// continues reports whether the run continues from a stored position, unlike a first run or a
// restart.
func (b *batch) continues() bool { return b.request.From != nil && !b.request.Restart }

// check makes sure that the server, its log and the tables are usable. It returns a replication
// connection, and the job's slot, which is nil if it has to be created. The caller must close a
// non-nil connection even after an error.
func (b *batch) check(ctx context.Context) (stream *replication, slot *slotInfo, err error) {
	if err := b.log.checkServer(ctx); err != nil {
		return nil, nil, err
	}
	if stream, err = b.log.replicate(ctx); err != nil {
		return nil, nil, err
	}

	slot, err = b.log.slot(ctx, b.from.Slot)
	if err == nil && slot.isBeingCreated() && !b.request.DryRun {
		slot, err = b.log.awaitCreation(ctx, slot)
	}
	if err == nil && b.continues() {
		err = stream.checkPosition(ctx, b.from, slot)
	}
	if err != nil {
		return stream, nil, err
	}

	if err := b.findPublication(ctx); err != nil {
		return stream, nil, err
	}
	if err := b.inspectTables(ctx, b.log.control); err != nil {
		return stream, nil, err
	}

	var problems []error
	for _, t := range b.tables {
		problems = append(problems, t.check(b.listed[t.Table.Name].secured, b.publicationName()))
	}
	return stream, slot, stage.Refuse(errors.Join(problems...))
}

// prepare decides which tables are copied, and makes sure that all tables are published. It returns
// the publication's version. For a dry run or a comparison, it changes nothing on the server, and
// returns changes.ErrDryRun if the checks pass.
func (b *batch) prepare(ctx context.Context, slot *slotInfo) (version string, err error) {
	l, r := b.log, b.request
	p := b.publication
	if err := b.checkPublication(p); err != nil {
		return "", err
	}
	if err := b.checkSlotsOfSameName(ctx, slot); err != nil {
		return "", err
	}
	if err := b.compareTables(); err != nil {
		return "", err
	}

	// Work out the statements that the server still needs.
	var identities []string
	for _, t := range b.tables {
		identities = append(identities, t.identityStatements()...)
	}
	required, optional, err := b.planEdits()
	if err != nil {
		return "", err
	}
	setup := strings.Join(b.describeSetup(identities, statementsOf(required), slot), " ")
	b.diagnoseSetup(p, setup)

	if r.Compare {
		return "", changes.ErrDryRun
	}
	if err := b.scheduleCopies(ctx); err != nil {
		return "", err
	}

	switch {
	case r.DryRun:
		b.copier.Describe(&b.window)
		return "", cmp.Or(b.reviewProtection(ctx), changes.ErrDryRun)
	case setup != "" && !l.options.Create:
		return "", sqldb.Refusef("the server is not set up for these tables; add --create-slot, or have an administrator run, one by one: %s", setup)
	case len(identities) > 0: // replica identities must be set before the tables are published
		return "", b.setIdentities(ctx)
	case !l.options.Create || len(required)+len(optional) == 0:
		return p.Version, nil
	}

	if err := b.applyEdits(ctx, p == nil, required, optional); err != nil {
		return "", err
	}
	if p, err = l.publication(ctx, b.from.Slot); p == nil {
		return "", cmp.Or(err, changes.ErrRetry)
	}
	return p.Version, nil
}

// findPublication sets b.publication.
func (b *batch) findPublication(ctx context.Context) (err error) {
	name := b.publicationName()
	b.publication, err = b.log.publication(ctx, name)

	switch {
	case err != nil:
		return err
	case b.publication == nil && b.log.options.Publication != "":
		return sqldb.Refusef("this database has no publication %q; set %s to a name from pg_publication, or remove it so that the job has its own",
			name, advice.Key("publication"))
	case b.publication.isExternal() && b.request.DryRun:
		return b.reviewExternal(ctx)
	}
	return nil
}

// checkPublication returns an error if the job cannot use the publication p, which is nil if there
// is none: it has changed since the stored position, belongs to another job, or has the wrong
// options.
func (b *batch) checkPublication(p *publicationInfo) error {
	l, r := b.log, b.request
	name := b.publicationName()
	isNewJob := r.From == nil && !r.Inherits

	switch {
	case b.continues() && (p == nil || p.Version != b.from.Publication):
		return &changes.Diverged{Log: "the publication " + name +
			" was dropped or is new to the job, or its owner or its options were changed, so the log may lack changes"}
	case p == nil:
		return nil
	case p.isExternal():
		return b.checkExternal()
	case isNewJob && p.checkOwner(name, r.Owner) != nil:
		return p.checkOwner(name, r.Owner)
	case !p.Complete || p.OmitsGenerated:
		return sqldb.Refusef("the publication %s must be created WITH (%s); have its owner drop it",
			name, l.publicationOptions())
	}
	return nil
}

// diagnoseSetup records for the doctor command whether the job can set up the server itself, or
// needs an administrator. setup has the necessary statements, and p is the publication or nil.
func (b *batch) diagnoseSetup(p *publicationInfo, setup string) {
	l := b.log
	manual := "have an administrator run, one by one: " + setup

	switch {
	case l.options.Create && b.lacksOwnership(p):
		b.window.Diagnosis.Fail("slot",
			"the role may not publish the tables, for which it must own them and the publication, or have CREATE on the database for a new one",
			"if a publication has them already, name it with the setting publication. Otherwise "+manual)
	case p.isExternal() && l.options.Create: // any role that reads the log can create a slot
	case setup != "" && l.options.Create:
		b.window.Diagnosis.Warn("slot",
			"the next run sets up the server, for which its role must own the tables and be allowed to create publications",
			"otherwise "+manual)
	case setup != "":
		b.window.Diagnosis.Fail("slot", "the server is not set up for these tables", "add --create-slot, or "+manual)
	}
}

// describeSetup returns the statements with which an administrator could prepare the server, and
// adds the window's warnings. identities has the statements that set replica identities, and
// publish those that edit the publication. The result is empty if the publication and the slot are
// ready.
func (b *batch) describeSetup(identities, publish []string, slot *slotInfo) (setup []string) {
	l, w := b.log, &b.window
	name := b.from.Slot
	warn := func(format string, args ...any) {
		w.Warnings = append(w.Warnings, message.Warnf(message.OfSource, format, args...))
	}

	setup = slices.Clone(publish)
	if slot != nil && slot.Lost {
		setup = append(setup, fmt.Sprintf("SELECT pg_drop_replication_slot('%s');", name))
	}
	if slot == nil || slot.Lost {
		setup = append(setup, l.slotStatement(name))
		if l.absentStandbys != "" {
			warn("the new slot will not survive a failover, because no standby is connected to %s, which synchronized_standby_slots names",
				l.absentStandbys)
		}
	}
	if len(setup) > 0 {
		setup = slices.Concat(identities, setup)
	}

	for _, t := range b.tables {
		if len(t.Omitted) > 0 {
			// The first run that omits a column warns. Later runs only print a notice.
			omitted := message.Notef("source_columns", "the generated column %s is left out, because the log lacks it", strings.Join(t.Omitted, ", ")).
				OfTable(t.Table.Ref)
			old := b.from.Tables[t.Table.Ref]
			for _, name := range t.Omitted {
				if i := old.column(name); i < 0 || !old.Columns[i].Omitted {
					omitted.Level = message.Warning // the column is newly omitted
				}
			}
			w.Warnings = append(w.Warnings, omitted)
		}
	}

	if len(identities) > 0 {
		warn("the next run executes: %s", strings.Join(identities, " "))
	}
	if l.anyStandby && b.request.DryRun {
		warn("synchronous_standby_names has *, so the server may take this job for a synchronous standby, and make commits wait while it runs; list the standbys by name")
	}

	return setup
}

// compareTables compares each table with its state at the stored position, and decides which of its
// leaves are copied. It returns a *changes.Diverged for the tables that have changed in a way that
// the log does not show, unless they are to be truncated and copied anyway.
func (b *batch) compareTables() error {
	diverged := map[string]string{}
	for _, t := range b.tables {
		old, known := b.from.Tables[t.Table.Ref]
		t.follow(old)
		if known && !t.Truncates {
			if reason := t.compare(old); reason != "" {
				diverged[t.Table.Ref] = reason
			}
		}
	}

	if len(diverged) > 0 {
		return &changes.Diverged{Tables: diverged}
	}
	return nil
}

// copies reports whether the window reads any table from a snapshot, and so must end at that
// snapshot.
func (b *batch) copies() bool {
	if !b.continues() || b.request.Compare {
		return true
	}
	return slices.ContainsFunc(b.tables, (*followed).readsSnapshot)
}

// lockTables takes the snapshot and the locks, and sets to.LSN if the window ends at that snapshot.
// It returns changes.ErrRetry if a table has changed since prepare looked at it.
func (b *batch) lockTables(ctx context.Context, members []*sqldb.Member, slot *slotInfo, to *position) error {
	copies := b.copies()
	var unread map[*sqldb.Member]bool // the tables whose rows come only from the log
	if copies {
		unread = map[*sqldb.Member]bool{}
		for _, t := range b.tables {
			unread[t.Member] = !t.readsSnapshot() && !b.request.Compare
		}

		// Creating a slot yields a snapshot whose exact place in the log is known.
		exporter, err := b.log.replicate(ctx)
		if err != nil {
			return err
		}
		defer exporter.close() // the connection must stay open and idle until the snapshot has been imported

		b.beforeSnapshot, err = b.log.control.Clock(ctx)
		if err != nil {
			return err
		}
		if b.imported, to.LSN, err = b.log.createSlot(ctx, exporter, b.from.Slot, slot); err != nil {
			return b.blameCopies(err)
		}

		isNewSlot := slot == nil || slot.Lost
		if isNewSlot && b.log.createsFailoverSlot() {
			b.request.Logger.Info(failoverNotice, "slot", b.from.Slot)
		}
	}

	err := b.share(ctx, members, unread)
	if errors.Is(err, sqldb.ErrRewritten) {
		return changes.ErrRetry
	}
	if err != nil {
		return err
	}

	// The earlier checks ran without locks, so repeat them. What counts is the catalog in the
	// snapshot, and the columns that the locks have fixed.
	if err := b.inspectTables(ctx, b.database); err != nil {
		return err
	}
	if err := b.compareTables(); err != nil {
		return err
	}

	for _, t := range b.tables {
		sameColumns := slices.EqualFunc(t.Fields, t.state.Columns, func(f sqldb.Field, c columnState) bool {
			return f.Name == c.Name && int(f.Own.(wire).described.TableAttributeNumber) == c.Number
		})
		unpublished := !b.request.Compare && !t.isPublished()
		unplanned := !b.request.Compare && len(t.copied) > 0 && len(t.scheduled) == 0
		sameConstraints := t.hasListedConstraints(b.listedKeys[t.Table.Name])
		if !sameColumns || !sameConstraints || unpublished || unplanned {
			return changes.ErrRetry
		}
	}
	return nil
}

// blameCopies takes an error from creating a slot. If an open transaction has prevented the slot's
// snapshot, it attributes the error to the tables that need a copy. A job that postpones tables can
// then leave these out of the run, and follow the others.
func (b *batch) blameCopies(err error) error {
	if !errors.Is(err, errOpenTransaction) || !b.continues() || b.request.Compare {
		return err
	}

	// An unfinished copy needs a snapshot in any case, and postponing it would discard its progress.
	if slices.ContainsFunc(b.tables, func(t *followed) bool { return t.IsUnfinished() }) {
		return cause.Tag(err, changes.ErrInUse)
	}

	var blamed []error
	for _, t := range b.tables {
		if t.Plan.PostponeTables && len(t.copied) > 0 {
			blamed = append(blamed, tablename.Wrap(t.Table.Ref, cause.Tag(err, tableset.ErrLocked)))
		}
	}
	return cmp.Or(errors.Join(blamed...), err)
}

// read writes the marker and spools the changes up to the window's end. It fills in the time, LSN
// and witness (the last commit seen) of the position to.
func (b *batch) read(ctx context.Context, stream *replication, to *position) error {
	// Fetch the native types while the tables are locked. One call caches them for all tables.
	if _, err := b.tables[0].DB.(*table).NativeTypes(ctx, b.tables[0].Relation, nil); err != nil {
		return err
	}

	type message struct {
		LSN    string
		Micros int64
	}
	emitted, err := dbconn.CollectOne[message](b.log.control.Query(ctx, `SELECT pg_logical_emit_message(true, 'clinkctl', '') AS lsn,
		(extract(epoch FROM now()) * 1e6)::int8 AS micros`))
	if err != nil {
		return fmt.Errorf("write a marker to the log: %w", err)
	}
	marker, err := pglogrepl.ParseLSN(emitted.LSN)
	to.Time = time.UnixMicro(emitted.Micros).UTC()
	present := cmp.Or(to.LSN, marker)

	// Without a copy, the snapshot and its locks are no longer needed. Otherwise unlock the tables
	// that are not copied, so that their migrations need not wait for the copies.
	if err == nil && to.LSN == 0 {
		err = b.End(ctx)
	} else if err == nil { // the window ends at the snapshot
		err = b.releaseUnread(ctx)
	}
	if err != nil {
		return err
	}

	// The log does not show when a partition left, and others may have taken rows of its range since. Its
	// rows are therefore deleted before all changes, and its own changes are ignored.
	for _, t := range b.tables {
		for _, r := range t.departed {
			b.rows.DeleteRange(t.Captured, r)
		}
	}

	d := newDecoding(b, to, marker)
	if !b.continues() { // everything is copied, so the log is read only to find a witness
		d.from = position{Slot: to.Slot, LSN: to.LSN}
	}
	if err := stream.read(ctx, b.log, d); err != nil {
		return err
	}

	reachedEnd := to.LSN >= present
	if err := b.checkMigrations(ctx, reachedEnd); err != nil {
		return err
	}
	b.window.CompleteUntil = b.completeUntil(*to, reachedEnd)
	if err := b.copier.Finish(ctx, reachedEnd); err != nil {
		return err
	}

	// Remember where the log ended at the first window, to tell when later windows have caught up.
	b.log.present = cmp.Or(b.log.present, present)
	return nil
}

// describeWindow completes b.window, which ends at the position to, and makes each table serve its
// spooled changes and its copy.
func (b *batch) describeWindow(ctx context.Context, to position) (err error) {
	money, err := b.log.control.Query(ctx, "SELECT scale(0::money::numeric)")
	if err != nil {
		return err
	}
	convert := func(f sqldb.Field) convertFunc { return converter(f, int(dbconn.Integer(money.Value()))) }

	// Without a position to continue from, the source may have been restored or replaced, and have
	// lower LSNs. The shift keeps the exported commit positions increasing.
	to.Shift = b.from.Shift
	if !b.continues() {
		to.Shift = max(to.Shift, b.from.commitPosition(b.from.LSN)+1-int64(to.LSN))
	}

	w := &b.window
	w.Changed = map[string]bool{}
	w.Noteworthy = to.Timeline != b.from.Timeline || len(b.tables) != len(b.from.Tables)
	for _, t := range b.tables {
		old, known := b.from.Tables[t.Table.Ref]
		if !t.Waits() {
			to.Tables[t.Table.Ref] = t.nextState()
		}
		w.Noteworthy = w.Noteworthy || !reflect.DeepEqual(old, to.Tables[t.Table.Ref])

		hasRows := t.HasChanges() || b.request.Compare && len(t.copied) > 0
		gainedColumn := t.state.Highest != old.Highest
		w.Changed[t.Table.Ref] = !known || hasRows || gainedColumn || t.hasLostColumn(old)

		// A comparison reads the leaves that the destinations already have, which are exactly those
		// that a run would not copy.
		if b.request.Compare {
			leaves := slices.Collect(maps.Keys(t.state.Leaves))
			t.copied = slices.DeleteFunc(leaves, func(oid string) bool { return slices.Contains(t.copied, oid) })
		}

		reading := changerows.Reading{
			Converter: convert,
			Copies:    len(t.copied) > 0,
			At:        changerows.Commit{Position: to.commitPosition(to.LSN), Micros: to.Time.UnixMicro()},
		}
		if len(t.copied) < len(t.leaves) {
			reading.CopyWhere = inLeaves(t.copied)
		}
		b.rows.Serve(t.Captured, reading)
	}

	b.copier.Describe(w)
	w.Text = to.LSN.String()
	w.More = to.LSN < b.log.present
	w.Skipped = int64(to.LSN - b.from.LSN)
	w.Age = to.Time.Sub(b.from.Time)
	w.Position, err = json.Marshal(to)
	return err
}
