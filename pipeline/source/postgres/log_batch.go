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
	"github.com/clinkctl/clinkctl/internal/message/notice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// batch is the sqldb.Catalog of one window.
//
// A window that copies tables takes them from the snapshot of a new slot, which is temporary unless it
// is the job's own, and ends exactly where that snapshot was taken. All tables are then consistent, and
// none needs a position of its own. Any other window ends at a marker that is written to the log while
// the tables are locked against DDL.
type batch struct {
	*catalog
	log     *changeLog
	request changes.Request
	from    position
	tables  []*followed
	rows    *changerows.Builder
	window  changes.Window
}

func (b *batch) Window() changes.Window { return b.window }

func (l *changeLog) Next(p plan.Plan, r changes.Request) (changes.Batch, error) {
	readers := max(1, p.Subtasks)
	b := &batch{catalog: newCatalog(l.url, readers), log: l, request: r, rows: changerows.NewBuilder(r)}
	b.captures = true
	return changerows.OpenBatch(l.ctx, p, sqldb.Postgres, b, readers)
}

func (b *batch) Close() error { return errors.Join(b.catalog.Close(), b.rows.Close()) }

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

// continues reports whether the run relies on the stored position.
func (b *batch) continues() bool { return b.request.From != nil && !b.request.Restart }

// check makes sure that the server, its log and the tables are usable. It returns a replication
// connection, and the slot unless that has to be created.
func (b *batch) check(ctx context.Context) (stream *replication, slot *slotInfo, err error) {
	name := b.from.Slot
	if err := b.log.checkServer(ctx); err != nil {
		return nil, nil, err
	}
	if stream, err = b.log.replicate(ctx); err != nil {
		return nil, nil, err
	}
	slot, err = b.log.slot(ctx, name)
	if err == nil && b.continues() {
		err = stream.checkPosition(ctx, b.from, slot)
	}
	if err == nil {
		err = inspectTables(ctx, b.log.control, b.catalog, b.tables, name)
	}
	if err != nil {
		return stream, nil, err
	}
	var problems []error
	for _, t := range b.tables {
		problems = append(problems, t.check(b.listed[t.Table.Name].secured, name))
	}
	return stream, slot, stage.Refuse(errors.Join(problems...))
}

// prepare decides which tables are copied, and publishes them. It returns the publication's version.
func (b *batch) prepare(ctx context.Context, slot *slotInfo) (version string, err error) {
	l, r := b.log, b.request
	name := b.from.Slot
	p, err := l.publication(ctx, name)
	if err != nil {
		return "", err
	}
	if err := b.checkPublication(p); err != nil {
		return "", err
	}
	if err := b.compareTables(); err != nil {
		return "", err
	}
	if p != nil && r.From != nil {
		if err := b.checkPublishable(p); err != nil {
			return "", err
		}
	}
	if err := b.checkFirstTables(p); err != nil {
		return "", err
	}
	var identities []string
	for _, t := range b.tables {
		identities = append(identities, t.identityStatements()...)
	}
	required, optional := l.publish(p, name, r.Owner, b.tables)
	optional = b.keepPostponed(optional)
	setup := strings.Join(b.describeSetup(identities, statementsOf(required), slot), " ")
	b.diagnoseSetup(p, setup)
	switch {
	case r.DryRun:
		return "", cmp.Or(b.reviewProtection(ctx), changes.ErrDryRun)
	case r.Compare:
		return "", changes.ErrDryRun
	case setup != "" && !l.options.Create:
		return "", sqldb.Refusef("the server is not set up for these tables; add --create-slot, or have an administrator run, one by one: %s", setup)
	case len(identities) > 0: // before the tables are published
		return "", b.setIdentities(ctx)
	case !l.options.Create || len(required)+len(optional) == 0:
		return p.Version, nil
	}
	if err := b.applyEdits(ctx, p == nil, required, optional); err != nil {
		return "", err
	}
	if p, err = l.publication(ctx, name); p == nil {
		return "", cmp.Or(err, changes.ErrRetry)
	}
	return p.Version, nil
}

func (b *batch) checkPublication(p *publicationInfo) error {
	l, r := b.log, b.request
	name := b.from.Slot
	switch {
	case b.continues() && (p == nil || p.Version != b.from.Publication):
		return &changes.Diverged{Log: "the publication " + name +
			" was dropped, or its owner or its options were changed, so the log may lack changes"}
	case r.From == nil && !r.Inherits && p.checkOwner(name, r.Owner) != nil:
		return p.checkOwner(name, r.Owner)
	case p != nil && !p.Complete:
		return sqldb.Refusef("the publication %s must list its tables, WITH (%s); have its owner drop it",
			name, l.publicationOptions())
	}
	return nil
}

func (b *batch) diagnoseSetup(p *publicationInfo, setup string) {
	l := b.log
	manual := "have an administrator run, one by one: " + setup
	switch {
	case l.options.Create && b.lacksOwnership(p):
		b.window.Diagnosis.Fail("slot",
			"the role may not publish the tables, for which it must own them and the publication, or have CREATE on the database for a new one",
			manual)
	case setup != "" && l.options.Create:
		b.window.Diagnosis.Warn("slot",
			"the next run sets up the server, for which its role must own the tables and may create publications",
			"otherwise "+manual)
	case setup != "":
		b.window.Diagnosis.Fail("slot", "the server is not set up for these tables", "add --create-slot, or "+manual)
	}
}

// describeSetup sets the window's warnings, and returns the statements that prepare the server, given those
// that the tables and the publication need.
func (b *batch) describeSetup(identities, publish []string, slot *slotInfo) (setup []string) {
	l, w := b.log, &b.window
	name := b.from.Slot
	warn := func(format string, args ...any) { w.Warnings = append(w.Warnings, fmt.Sprintf(format, args...)) }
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
			prefix := notice.Prefix
			old := b.from.Tables[t.Table.Ref]
			for _, name := range t.Omitted {
				if i := old.column(name); i < 0 || !old.Columns[i].Omitted {
					prefix = "" // the first run without it warns
				}
			}
			warn("%stable %s: the generated column %s is left out, because the log lacks it",
				prefix, t.Table.Ref, strings.Join(t.Omitted, ", "))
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

// compareTables sets what each table copies, or returns the tables that cannot be followed.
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

func (b *batch) copies() bool {
	if !b.continues() || b.request.Compare {
		return true
	}
	return slices.ContainsFunc(b.tables, func(t *followed) bool { return len(t.copied) > 0 || t.Truncates })
}

// lockTables takes the snapshot and the locks, and sets to.LSN if the window ends at that snapshot.
func (b *batch) lockTables(ctx context.Context, members []*sqldb.Member, slot *slotInfo, to *position) error {
	copies := b.copies()
	var unread map[*sqldb.Member]bool
	if copies {
		unread = map[*sqldb.Member]bool{}
		for _, t := range b.tables {
			unread[t.Member] = len(t.copied) == 0 && !b.request.Compare
		}
		exporter, err := b.log.replicate(ctx)
		if err != nil {
			return err
		}
		defer exporter.close() // it must stay idle until the snapshot has been imported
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
	// What counts is the catalog in the snapshot, and the columns that the locks have fixed.
	if err := inspectTables(ctx, b.database, b.catalog, b.tables, b.from.Slot); err != nil {
		return err
	}
	if err := b.compareTables(); err != nil {
		return err
	}
	for _, t := range b.tables {
		sameColumns := slices.EqualFunc(t.Fields, t.state.Columns, func(f sqldb.Field, c columnState) bool {
			return f.Name == c.Name && int(f.Own.(wire).described.TableAttributeNumber) == c.Number
		})
		unpublished := !b.request.Compare && slices.ContainsFunc(t.leaves, func(leaf relationInfo) bool { return leaf.Member == "" })
		unplanned := len(t.copied) > 0 && (!copies || unread[t.Member])
		if !sameColumns || unpublished || unplanned {
			return changes.ErrRetry
		}
	}
	return nil
}

// blameCopies attributes a snapshot that an open transaction prevents to the tables that need one, so that a
// job that postpones tables can follow the others.
func (b *batch) blameCopies(err error) error {
	if !errors.Is(err, errOpenTransaction) || !b.continues() || b.request.Compare {
		return err
	}
	var blamed []error
	for _, t := range b.tables {
		if t.Plan.PostponeTables && len(t.copied) > 0 {
			blamed = append(blamed, tablename.Wrap(t.Table.Ref, fmt.Errorf("%w%.0w", err, tableset.ErrLocked)))
		}
	}
	return cmp.Or(errors.Join(blamed...), err)
}

// read writes the marker and spools the changes up to the window's end.
func (b *batch) read(ctx context.Context, stream *replication, to *position) error {
	if _, err := b.tables[0].DB.(*table).NativeTypes(ctx, b.tables[0].Relation, nil); err != nil { // while the tables are locked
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
	if err == nil && to.LSN == 0 {
		err = b.End(ctx)
	} else if err == nil { // a migration of the other tables need not wait for the copies
		err = b.releaseUnread(ctx)
	}
	if err != nil {
		return err
	}
	d := newDecoding(b, to, marker)
	if !b.continues() { // it only needs a witness
		d.from = position{Slot: to.Slot, LSN: to.LSN}
	}
	if err := stream.read(ctx, b.log, d); err != nil {
		return err
	}
	if err := b.rows.Check(); err != nil {
		return err
	}
	b.log.present = cmp.Or(b.log.present, present)
	return nil
}

// describeWindow gives the tables their rows.
func (b *batch) describeWindow(ctx context.Context, to position) (err error) {
	money, err := b.log.control.Query(ctx, "SELECT scale(0::money::numeric)")
	if err != nil {
		return err
	}
	convert := func(f sqldb.Field) convertFunc { return converter(f, int(dbconn.Integer(money.Value()))) }
	to.Shift = b.from.Shift
	if !b.continues() { // the source may have been restored or replaced
		to.Shift = max(to.Shift, b.from.commitPosition(b.from.LSN)+1-int64(to.LSN))
	}
	w := &b.window
	w.Changed = map[string]bool{}
	w.Noteworthy = to.Timeline != b.from.Timeline || len(b.tables) != len(b.from.Tables)
	for _, t := range b.tables {
		old, known := b.from.Tables[t.Table.Ref]
		to.Tables[t.Table.Ref] = t.state
		w.Noteworthy = w.Noteworthy || !reflect.DeepEqual(old, t.state)
		hasRows := t.HasChanges() || len(t.copied) > 0
		gainedColumn := t.state.Highest != old.Highest
		w.Changed[t.Table.Ref] = !known || hasRows || gainedColumn || t.hasLostColumn(old)
		if b.request.Compare { // the destinations have the leaves that a run would not copy
			leaves := slices.Collect(maps.Keys(t.state.Leaves))
			t.copied = slices.DeleteFunc(leaves, func(oid string) bool { return slices.Contains(t.copied, oid) })
		}
		reading := changerows.Reading{
			Converter: convert,
			Copies:    len(t.copied) > 0,
			At:        changerows.Commit{Position: to.commitPosition(to.LSN), Micros: to.Time.UnixMicro()},
		}
		if len(t.copied) < len(t.leaves) {
			reading.CopyWhere = "tableoid = ANY ('" + arrayOf(t.copied) + "')"
		}
		b.rows.Serve(t.Captured, reading)
	}
	w.Text = to.LSN.String()
	w.More = to.LSN < b.log.present
	w.Skipped = int64(to.LSN - b.from.LSN)
	w.Age = to.Time.Sub(b.from.Time)
	w.Position, err = json.Marshal(to)
	return err
}
