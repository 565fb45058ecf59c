package mysql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// batch is the sqldb.Catalog of one window. A window that copies rows ends at their snapshot. If its
// changes fill the step before there, it ends early and copies nothing.
//
// The tables' definitions are read after the window's end is known, so they are never older than its
// changes. They may be newer: a later window then finds the statement that has altered them.
type batch struct {
	*catalog
	log           *changeLog
	request       changes.Request
	from          position // where the window starts
	state         logState // state.end is where the window ends at the latest
	clock         sourceClock
	tables        []*followed
	byName        map[tablename.Name]*followed // the same tables; see server.fold for the names
	showCreate    map[tablename.Name]tokens    // SHOW CREATE TABLE of the tables and their parents
	keys          []actingKey                  // the foreign keys that can change captured rows
	hiddenParents []tablename.Name             // the parents whose own foreign keys cannot be followed
	isRelocated   bool                         // the stored position came from another server
	rows          *changerows.Builder          // collects the window's changes
	copier        changerows.Copier
	window        changes.Window
}

// Next implements changes.Log. It returns the tables of the next window, which Share then reads.
func (l *changeLog) Next(p plan.Plan, r changes.Request) (changes.Batch, error) {
	// Earlier connections have reached different servers. The first connection may have been the
	// wrong one, so start over without any.
	if l.pin.isBroken {
		_ = l.Close() // at worst, the server ends the session
		l.pin = serverPin{}
		l.present = place{}
	}

	b := &batch{catalog: &catalog{database: l.pinnedSession()}, log: l, request: r, rows: changerows.NewBuilder(r)}
	return changerows.OpenBatch(l.ctx, p, sqldb.MySQL, b, 1)
}

func (b *batch) Window() changes.Window { return b.window }

func (b *batch) Close() error { return errors.Join(b.catalog.Close(), b.rows.Close()) }

// continues reports whether the run relies on the stored position, unlike a first run or a restart.
func (b *batch) continues() bool { return b.request.From != nil && !b.request.Restart }

// Share implements sqldb.Catalog. It reads the window and gives each selected table its rows.
func (b *batch) Share(ctx context.Context, members []*sqldb.Member) (err error) {
	b.from, err = b.log.open(ctx, b.request)
	if err != nil {
		return err
	}

	// A table follows the log if the position knows it and no new copy was requested.
	b.byName = map[tablename.Name]*followed{}
	for _, m := range members {
		b.postpones = m.Plan.PostponeTables
		t := &followed{Captured: changerows.Capture(m, b.request)}
		stored, known := b.from.Tables[m.Table.Ref]
		t.follows = known && !t.Truncates
		t.keepColumns(stored)
		b.tables = append(b.tables, t)
		b.byName[b.log.server.fold(t.Table.Name)] = t
	}

	if err := b.checkDestinations(ctx, members); err != nil {
		return err
	}

	err = b.read(ctx)
	switch errorNumber(err) {
	case errNoSuchTable, errTableChanged, errDeadlock, errConcurrentDDL: // a concurrent migration
		return changes.ErrRetry
	case errUnreadableLog:
		return b.explainUnreadable(ctx, err)
	case errPrivilegeNeeded: // the tables may need grants too
		return errors.Join(b.log.explainDenied(err), b.inspect(ctx))
	default:
		return err
	}
}

// read checks the server and the tables, takes a snapshot for any copies, and collects the window's
// changes. It then gives the tables their rows. A dry run stops after the checks.
func (b *batch) read(ctx context.Context) error {
	if err := b.checkLog(ctx); err != nil {
		return err
	}
	if err := b.inspect(ctx); err != nil {
		return err
	}
	b.warnOfOmittedColumns()
	if b.request.DryRun || !b.continues() {
		if err := b.review(ctx); err != nil {
			return err
		}
	}
	if err := b.scheduleCopies(ctx); err != nil {
		return err
	}
	if b.request.DryRun {
		b.copier.Describe(&b.window)
		return changes.ErrDryRun
	}

	if err := b.startCopies(ctx); err != nil {
		return err
	}
	if !b.state.end.canResume() { // the next run could not start there
		return changes.ErrRetry
	}

	// The tables are not inspected again, so their definitions are no newer than the log's present
	// end.
	inspected, err := readLogState(ctx, b.log.control)
	if err != nil {
		return err
	}
	decoded := b.windowDecoding(inspected.end)
	to, err := decoded.read(ctx)
	if err != nil {
		return err
	}
	if b.request.Compare { // a comparison stores no position
		return b.describeWindow(to)
	}

	if err := b.checkMigrations(ctx); err != nil {
		return err
	}

	reachedEnd := to.place == b.state.end
	b.window.CompleteUntil = b.clock.completeUntil(decoded.lastCommit, reachedEnd)
	if err := b.copier.Finish(ctx, reachedEnd); err != nil {
		return err
	}

	// Complete the position with the GTIDs for a failover, and with the tables' definitions.
	if to.GTIDs == nil {
		to.GTIDs, err = b.log.historyAt(ctx, to.place)
		b.window.Noteworthy = b.window.Noteworthy || to.GTIDs != nil
	}
	if err := cmp.Or(err, b.settleDefinitions(ctx, decoded, inspected.end)); err != nil {
		return err
	}
	return b.describeWindow(to)
}

// checkLog finds the end of the log, and makes sure that the stored position leads there.
func (b *batch) checkLog(ctx context.Context) (err error) {
	l := b.log
	b.clock, err = l.readClock(ctx)
	if err := cmp.Or(l.server.check(), err); err != nil {
		return err
	}

	b.state, err = readLogState(ctx, l.control)
	if err == nil && l.server.isMariaDB() { // a later snapshot must not be before this window's end
		b.state.end, err = committedPlace(ctx, l.control)
	}
	if err != nil {
		return err
	}

	// There is no position to check. But try to read the log, because that takes another privilege
	// than finding its end.
	if !b.continues() {
		_, err := l.fileCreated(ctx, b.state.end.File)
		return err
	}

	// After a failover, find the same position in the new server's log.
	if b.from.Server != l.server.identity() {
		b.from, err = l.relocate(ctx, b.from, b.state.end)
		if err == nil {
			b.isRelocated = true
			b.window.Noteworthy = true
			b.window.Warnings = append(b.window.Warnings,
				message.Warnf(message.OfSource, "the source is another server than in the last run. It has all that the job has read, so the job continues at %s", b.from.place.String()))
		}
		return err
	}

	// The position's file must be the one that the job has read, not a later file with the same
	// name.
	created, err := l.fileCreated(ctx, b.from.File)
	if err == nil && (created.Unix() != int64(b.from.Created) || b.state.end.before(b.from.place)) {
		return &changes.Diverged{Log: fmt.Sprintf("the source was restored or its binary log was reset, so it lacks the job's position %s",
			b.from.place)}
	}
	return err
}

// review adds warnings about the server's settings and the tables to the window. It is called for a
// first run, a restart and doctor.
func (b *batch) review(ctx context.Context) error {
	w, s := &b.window, b.log.server
	if s["sync_binlog"] != "1" || s["innodb_flush_log_at_trx_commit"] != "1" {
		w.Diagnosis.Warn("log", "after a crash of the server, its binary log and its tables may have different transactions",
			"set sync_binlog and innodb_flush_log_at_trx_commit to 1, or run verify --source after a crash")
	}
	if b.state.only+b.state.ignored != "" {
		w.Diagnosis.Warn("log", "the binary log omits a TRUNCATE or ALTER TABLE from a session whose default database it filters out",
			"remove binlog-do-db and binlog-ignore-db")
	}

	// Find the tables in which the job could not repeat the actions of foreign keys. This builder
	// gets no rows, so it need not be closed.
	doubtful := changerows.NewBuilder(b.request)
	if !s.logsCascades() {
		b.newCascades(doubtful, b.tables, true).DivergeDoubtful()
	}
	var children []string
	for _, t := range b.tables {
		if doubtful.HasDiverged(t.Captured) {
			children = append(children, t.Table.Ref)
		}
	}
	if len(children) > 0 {
		w.Warnings = append(w.Warnings,
			message.Warnf(message.OfSource, "the binary log omits what foreign keys with CASCADE or SET NULL do, and their destinations cannot tell, so these tables need a new copy "+
				"whenever a parent row is deleted or its key changes: %s", sqldb.Some(children)))
	}

	warning, err := b.log.retentionWarning(ctx)
	if warning != "" {
		w.Warnings = append(w.Warnings, message.Warnf(message.OfSource, "%s", warning))
	}
	return err
}

// warnOfOmittedColumns adds a warning for each table that has invisible columns which are not exported.
func (b *batch) warnOfOmittedColumns() {
	for _, t := range b.tables {
		for _, check := range t.DB.(*database).Review() {
			b.window.Warnings = append(b.window.Warnings, check.Message().OfTable(t.Table.Ref))
		}
	}
}

// describeWindow fills in b.window for a window that ends at the position to, and makes each table
// serve its changes and its copy.
func (b *batch) describeWindow(to position) (err error) {
	w, l := &b.window, b.log
	l.present = cmp.Or(l.present, b.state.end)
	end := to.nextCommit(to.place, to.Time.UnixMicro())

	w.Changed = map[string]bool{}
	to.Tables = map[string]tableState{}
	for _, t := range b.tables {
		b.rows.Serve(t.Captured, changerows.Reading{At: end, Copies: b.request.Compare})
		if t.Waits() {
			continue
		}

		old := b.from.Tables[t.Table.Ref]
		if t.follows { // remember dropped columns, unless a copy removes their values
			t.state.Former = slices.Concat(old.Former, old.namesNotIn(t.state))
		}
		t.state.Copy = t.Progress()
		to.Tables[t.Table.Ref] = t.state

		isRedefined := !reflect.DeepEqual(t.state.Definition, old.Definition) || !reflect.DeepEqual(t.state.Partitions, old.Partitions)
		w.Noteworthy = w.Noteworthy || isRedefined
		w.Changed[t.Table.Ref] = t.HasChanges() || b.isNewOrAltered(t)
	}
	b.copier.Describe(w)

	// Even without changes, a position in a new file is worth storing: an idle job must not depend
	// on a file that the server will purge.
	w.Noteworthy = w.Noteworthy || to.File != b.from.File || len(to.Tables) != len(b.from.Tables)

	w.Text = to.place.String()
	w.More = to.before(l.present)
	w.Skipped = to.Offset - b.from.Offset
	w.Age = to.Time.Sub(b.from.Time)

	keeps := l.server.retention()
	wasNearExpiry := keeps > 0 && w.Age > max(keeps/2, 2*time.Hour)
	if b.continues() && wasNearExpiry {
		w.Warnings = append(w.Warnings, message.Warnf(message.OfSource,
			"the job's position was %v old, and the server keeps its binary log for %v; run the job more often, or raise binlog_expire_logs_seconds",
			w.Age.Round(time.Minute), keeps))
	}

	w.Position, err = json.Marshal(to)
	return err
}

// isNewOrAltered reports whether a table starts from a copy, or has other columns than at the stored
// position.
func (b *batch) isNewOrAltered(t *followed) bool {
	return !t.follows || !slices.Equal(t.state.Columns, b.from.Tables[t.Table.Ref].Columns)
}
