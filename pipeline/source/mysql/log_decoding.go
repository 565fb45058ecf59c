package mysql

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// decoding reads the events of a window, and reports their row changes to a builder. If the log does
// not show what has happened to a table, decoding marks the table as diverged.
type decoding struct {
	*batch
	rows        *changerows.Builder
	stream      *stream
	to          position // the position that has been reached
	end         place    // where to stop
	mayEndEarly bool     // the window may end once isFull says so, as at step_bytes
	isFull      func() bool
	opened      place     // where the log ended once the job had opened all tables
	lastCommit  time.Time // of the latest transaction that was read

	// All table names below are spelled as server.fold returns them.
	followed map[tablename.Name]*followed // the tables whose changes are read
	layouts  map[tablename.Name]*layout   // each table's latest layout
	parents  map[tablename.Name]bool      // the tables that the batch's foreign keys refer to
	cascades *changerows.Cascades

	defined   map[tablename.Name]*definition // the definitions at the window's start, if known
	redefined map[tablename.Name]*redefined  // what ALTER TABLE has done to them since
	migrator  *migrator

	// These fields describe the current transaction.
	mapped  map[uint64]*layout // by table ID; nil for a table of no interest
	touched []tablename.Name   // the tables with rows that are not committed yet
	xid     string             // the ID in the latest XA statement

	// prepared lists, by XID, the tables of the unfinished XA transactions that were prepared in
	// this window.
	prepared map[string][]tablename.Name
}

// newDecoding prepares to read the changes of some tables, between two places.
func newDecoding(b *batch, rows *changerows.Builder, from, end place, tables []*followed) *decoding {
	s := b.log.server
	d := &decoding{
		batch:     b,
		rows:      rows,
		end:       end,
		followed:  map[tablename.Name]*followed{},
		layouts:   map[tablename.Name]*layout{},
		parents:   map[tablename.Name]bool{},
		defined:   map[tablename.Name]*definition{},
		redefined: map[tablename.Name]*redefined{},
		mapped:    map[uint64]*layout{},
		prepared:  map[string][]tablename.Name{},
	}
	d.to = position{
		Lock:     b.from.Lock,
		Server:   s.identity(),
		place:    from,
		Time:     time.Now().UTC(),
		Commit:   b.from.Commit,
		Prepared: map[string][]tablename.Name{},
	}

	for _, t := range tables {
		d.followed[s.fold(t.Table.Name)] = t
	}
	for _, key := range b.keys {
		d.parents[key.Parent] = true
	}
	d.cascades = b.newCascades(rows, tables, false)
	d.migrator = &migrator{decoding: d, partitions: map[tablename.Name]partitions{}}
	return d
}

// windowDecoding prepares to read the batch's whole window, which is empty unless the job continues
// from a stored position. opened is a place before which the job had opened all tables.
func (b *batch) windowDecoding(opened place) *decoding {
	following := slices.DeleteFunc(slices.Clone(b.tables), func(t *followed) bool { return !t.follows })
	d := newDecoding(b, b.rows, b.state.end, b.state.end, following)
	if b.continues() {
		d.to.place, d.to.GTIDs = b.from.place, b.from.GTIDs
		maps.Copy(d.to.Prepared, b.from.Prepared)
		d.to.UnreliableUntil = b.from.UnreliableUntil
	}

	d.migrator.tables = d.followed
	d.opened = opened
	if b.isRelocated { // the job has not seen when this server started
		d.noteRestart()
	}

	for name := range d.followed {
		d.defined[name] = b.storedDefinition(name)
	}

	// A new column is read by its present type, which only the whole log can confirm. A comparison
	// also needs the window to reach its snapshot.
	d.mayEndEarly = !b.request.Compare && !slices.ContainsFunc(following, b.isNewOrAltered)
	d.isFull = b.rows.Full
	if slices.ContainsFunc(b.tables, b.readsSnapshot) {
		d.isFull = b.copier.IsFull
	}
	return d
}

// errStepEnds stops the reading early, between two transactions, once the window has enough changes.
var errStepEnds = errors.New("the step is full")

// read decodes the window, and returns the position at its end, without Tables. It returns a
// *changes.Diverged if tables need a copy.
func (d *decoding) read(ctx context.Context) (position, error) {
	// MySQL reports a transaction as part of the log once it is written, but sends it only once it
	// is durable. So continue after a pause if the stream ends too soon.
	policy := retry.Policy{
		Backoff:   retry.Exponential(5*time.Millisecond, time.Second),
		Attempts:  20,
		Retryable: func(err error) bool { return err == errEndOfLog },
	}
	err := policy.Do(ctx, func() error { return d.readStream(ctx) })
	if err != nil && !errors.Is(err, errStepEnds) {
		return position{}, cmp.Or(ctx.Err(), err)
	}

	// The builder already has the rows of unfinished transactions, so their tables need a copy.
	d.abandon()
	for xid, tables := range d.prepared {
		d.to.Prepared[xid] = tables
		d.suspectAll(tables, "an XA transaction that changes it is prepared, but not committed")
	}

	if !d.to.before(d.to.UnreliableUntil) { // the period after a restart is over
		d.to.UnreliableUntil = place{}
	}
	return d.to, d.rows.Check()
}

// readStream reads the log from d.to up to d.end on a new connection. It advances d.to even if the
// stream ends early, so that another call can continue there.
func (d *decoding) readStream(ctx context.Context) (err error) {
	d.stream, err = d.log.dump(ctx, d.to.place)
	if err != nil {
		return err
	}
	defer d.stream.close()

	d.stream.wants = func(e *replication.RowsEvent) bool { return d.mapped[e.TableID] != nil }
	visit := func(e *replication.BinlogEvent) error { return cmp.Or(d.event(ctx, e), d.rows.Err()) }
	for err == nil && d.stream.at.before(d.end) {
		err = d.stream.next(visit)
	}
	if d.end.before(d.stream.at) {
		return fmt.Errorf("the server's binary log leads to %s, past the end that it reported, %s", d.stream.at, d.end)
	}

	d.to.place, d.to.Created = d.stream.at, d.stream.created
	return err
}

// event handles one event of the log.
func (d *decoding) event(ctx context.Context, event *replication.BinlogEvent) error {
	if _, micros, starts := transactionOf(event); starts {
		if err := d.begin(micros); err != nil {
			return err
		}
	}
	d.to.GTIDs = d.to.GTIDs.after(event)

	switch e := event.Event.(type) {
	case *replication.TableMapEvent:
		d.mapTable(ctx, e, event.RawData)
	case *replication.FormatDescriptionEvent:
		if e.CreateTimestamp != 0 { // set only in the first file after the server has started
			d.noteRestart()
		}
	case *replication.RowsEvent:
		// The job cannot follow the hidden parents' own foreign keys, so an unlogged action from any
		// table may have reached them.
		if d.hidesActions(e) {
			for _, parent := range d.hiddenParents {
				d.cascades.Suspect(parent)
			}
		}
		if l := d.mapped[e.TableID]; l != nil {
			return d.change(ctx, l, e)
		}
	case *replication.XIDEvent: // a commit
		d.touched = nil
	case *replication.QueryEvent:
		d.query(event.Header, e)
	case *replication.ExecuteLoadQueryEvent:
		d.suspectAll(d.watched(), fmt.Sprintf("the log has a LOAD DATA statement at %s instead of its rows", d.stream.at))
	case *replication.GenericEvent:
		return d.otherEvent(event.Header, e.Data)
	}
	return nil
}

// otherEvent handles an event that the library does not parse. An unknown event makes the log
// unusable, unless the server has flagged it as ignorable.
func (d *decoding) otherEvent(h *replication.EventHeader, data []byte) error {
	switch h.EventType {
	case replication.XA_PREPARE_LOG_EVENT:
		if onePhase := data[0] != 0; !onePhase {
			d.prepared[d.xid] = d.touched
		}
		d.touched = nil
	case replication.STOP_EVENT, replication.RAND_EVENT, replication.USER_VAR_EVENT,
		replication.APPEND_BLOCK_EVENT, replication.DELETE_FILE_EVENT,
		replication.TRANSACTION_CONTEXT_EVENT, replication.VIEW_CHANGE_EVENT, replication.MARIADB_START_ENCRYPTION_EVENT:
		// These events change no rows by themselves.
	default:
		if h.Flags&replication.LOG_EVENT_IGNORABLE_F == 0 {
			return &changes.Diverged{Log: fmt.Sprintf("the binary log has an event of type %d (%[1]v) at %s, which may stand for changes",
				h.EventType, d.stream.at)}
		}
	}
	return nil
}

// begin starts a transaction that was committed at a Unix time in microseconds. It returns
// errStepEnds instead if the window is full and can end here.
func (d *decoding) begin(micros int64) error {
	if d.mayEndEarly && d.isFull() && d.stream.at.canResume() && len(d.prepared) == 0 {
		return errStepEnds
	}

	d.abandon()
	clear(d.mapped)

	// After a restart, the actions of foreign keys must be confirmed at the source.
	d.cascades.HasChildren = nil
	if d.stream.at.before(d.to.UnreliableUntil) {
		d.cascades.HasChildren = d.hasChildren
	}

	d.lastCommit = time.UnixMicro(micros)
	d.rows.Begin(d.to.nextCommit(d.stream.at, micros))
	return nil
}

// abandon ends a transaction that has not committed all of its logged rows, so that its tables need
// a copy. After a commit, it does nothing.
func (d *decoding) abandon() {
	d.suspectAll(d.touched, "the log has changes of it that were rolled back")
	d.touched = nil
}

// query handles an event with SQL text, which either controls a transaction or is a statement such
// as DDL.
func (d *decoding) query(h *replication.EventHeader, e *replication.QueryEvent) {
	sql := string(e.Query)
	switch {
	case sql == "BEGIN":
	case sql == "COMMIT":
		d.touched = nil
	case strings.HasPrefix(sql, "ROLLBACK"):
		d.abandon()
	case strings.HasPrefix(sql, "XA "):
		verb, xid, _ := strings.Cut(sql[len("XA "):], " ")
		d.xa(verb, xid)
	default:
		mode := sqlModeOf(e.StatusVars)
		statement := tokenize(sql, mode&noBackslashEscapes == 0)
		d.statement(h, d.migrator.repeat(statement, string(e.Schema), mode), string(e.Schema))
	}
}

// sqlMode is the sql_mode of a statement's session.
type sqlMode uint64

const (
	noBackslashEscapes sqlMode = 1 << 20
	emptyStringIsNull  sqlMode = 1 << 32 // only on MariaDB
)

// sqlModeOf reads the second of an event's status variables.
func sqlModeOf(status []byte) sqlMode {
	const (
		modeCode = 1 // the byte that precedes the sql_mode
		modeAt   = 6
	)

	if len(status) < modeAt+8 || status[modeAt-1] != modeCode {
		return 0
	}
	return sqlMode(binary.LittleEndian.Uint64(status[modeAt:]))
}

// xa handles the statement "XA verb xid". The rows of an XA transaction are logged when it is
// prepared, so they are valid only if it commits in the same window. Otherwise its tables need a
// copy.
func (d *decoding) xa(verb, xid string) {
	d.xid = xid
	tables, inWindow := d.prepared[xid]
	earlier, known := d.to.Prepared[xid]

	switch {
	case verb == "ROLLBACK":
		d.suspectAll(tables, "the log has changes of it that an XA transaction has rolled back")
	case verb != "COMMIT":
		return
	case known:
		d.suspectAll(earlier, "an XA transaction that was prepared before the last run has committed")
	case !inWindow: // its tables are unknown
		d.suspectAll(d.watched(), "an XA transaction that was prepared before the first copy has committed")
	}

	delete(d.prepared, xid)
	delete(d.to.Prepared, xid)
}

// statement handles a statement that the log has as text instead of rows. A TRUNCATE becomes a
// change, and the tables that any other statement may have changed need a copy. schema is the
// session's default database.
func (d *decoding) statement(h *replication.EventHeader, ts tokens, schema string) {
	e := effectOf(ts, schema)
	fold := d.log.server.fold
	if h.Flags&replication.LOG_EVENT_THREAD_SPECIFIC_F != 0 { // the name may be that of a temporary table
		e.tables = append(e.tables, e.truncated)
	} else if t := d.followed[fold(e.truncated)]; t != nil {
		d.rows.Truncate(t.Captured)
	}

	// Quote only the first word, because the rest of the statement may have secrets.
	reason := fmt.Sprintf("the %s statement at %s may have changed it, and the log lacks the rows",
		strings.ToUpper(ts.next().text), d.stream.at)
	if t := d.followed[fold(e.altered)]; t != nil && !t.followsDrop(e.dropped...) {
		d.diverge(fold(e.altered), reason)
	}
	if t := d.followed[fold(e.unindexed)]; t != nil && t.UniqueKey() != nil {
		d.rows.Diverge(t.Captured, "an index was dropped, which may have been that of its key, so the log may have duplicates")
	}
	if !e.redefined.isEmpty() {
		d.redefine(e.redefined, reason)
	}

	d.suspectAll(e.tables, reason)
	for _, schema := range e.schemas {
		schema = fold(tablename.Name{Schema: schema}).Schema
		d.suspectAll(slices.DeleteFunc(d.watched(), func(name tablename.Name) bool { return name.Schema != schema }), reason)
	}
}

// watched returns the tables whose changes matter: the followed tables and the parents of foreign
// keys.
func (d *decoding) watched() []tablename.Name {
	return slices.AppendSeq(slices.Collect(maps.Keys(d.followed)), maps.Keys(d.parents))
}

// suspectAll calls suspect for each table. The names need not be folded.
func (d *decoding) suspectAll(tables []tablename.Name, reason string) {
	for _, name := range tables {
		d.suspect(d.log.server.fold(name), reason)
	}
}

// suspect records that a table's rows may have changed in any way. The table needs a copy, as do the
// tables that its changes can cascade to.
func (d *decoding) suspect(table tablename.Name, reason string) {
	d.diverge(table, reason)
	d.cascades.Suspect(table)
}

// diverge records that a table needs a copy, if the job follows it. Unlike suspect, it does not
// affect the table's children.
func (d *decoding) diverge(table tablename.Name, reason string) {
	if t := d.followed[table]; t != nil {
		d.rows.Diverge(t.Captured, "%s", reason)
	}
}
