package mysql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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

// tableState is what a job's position stores about a table, so that the next run can tell how the
// table has changed.
type tableState struct {
	Shape   string        `json:"shape,omitempty"` // a digest of what decides a mirror's rows; see changes.Needs.Shape
	Columns []columnState `json:"columns"`
	Former  []string      `json:"former,omitempty"` // names of dropped columns

	// Invisible means that Columns has all invisible columns, so that one which it lacks is new.
	Invisible bool `json:"invisible,omitempty"`

	Definition *definition          `json:"definition,omitempty"` // nil if it is not known
	Partitions partitions           `json:"partitions,omitempty"`
	Copy       *changerows.Progress `json:"copy,omitempty"` // nil unless its copy is unfinished
}

// columnState is a column as SHOW FULL COLUMNS describes it.
type columnState struct {
	Name      string `json:"name"`
	Type      string `json:"type"`
	Collation string `json:"collation,omitempty"`
}

// column returns the column with exactly the given name, and whether it exists.
func (s tableState) column(name string) (columnState, bool) {
	i := slices.IndexFunc(s.Columns, func(c columnState) bool { return c.Name == name })
	if i < 0 {
		return columnState{}, false
	}
	return s.Columns[i], true
}

// namesNotIn returns the columns that another state lacks.
func (s tableState) namesNotIn(other tableState) (names []string) {
	for _, c := range s.Columns {
		if _, exists := other.column(c.Name); !exists {
			names = append(names, c.Name)
		}
	}
	return names
}

// columnIgnoringCase finds a column regardless of case, as the server does. It returns the zero
// value if there is none.
func (s tableState) columnIgnoringCase(name string) columnState {
	i := slices.IndexFunc(s.Columns, func(c columnState) bool { return strings.EqualFold(c.Name, name) })
	if i < 0 {
		return columnState{}
	}
	return s.Columns[i]
}

func (s tableState) has(column string) bool { return s.columnIgnoringCase(column).Name != "" }

// followed is a table of a change capture run. It has both changes and copied rows during a copy in
// slices, and with changes.Request.Compare. It has neither while it waits for its copy.
type followed struct {
	*changerows.Captured
	follows    bool        // its changes are read from the log
	state      tableState  // its present state, for the next position
	definition *definition // its definition when it was last inspected
	filled     []string    // the columns that get a value in every row when they are added
	invisible  []string    // its invisible columns
	key        []string    // its primary key, or the unique key that the server takes for it

	unconfirmed []string // the new names whose statements have yet to be read; see expectMigration
}

func membersOf(tables []*followed) (members []*sqldb.Member) {
	for _, t := range tables {
		members = append(members, t.Member)
	}
	return members
}

// keepColumns makes the table export the columns of its stored state even if they have become invisible.
// They would otherwise be taken for dropped.
func (t *followed) keepColumns(stored tableState) {
	wanted := &t.DB.(*database).wanted
	for _, c := range stored.Columns {
		wanted.Names = append(wanted.Names, c.Name)
	}
}

// updateState takes the present columns and key from a table that has just been opened. It reports
// false if the columns show that the table was altered meanwhile.
func (t *followed) updateState() (isConsistent bool) {
	db := t.DB.(*database)
	t.state = tableState{Shape: t.Needs.Shape(), Invisible: db.wanted.Invisible}
	t.filled = nil
	t.invisible = nil
	t.key = nil
	for _, f := range t.Fields {
		shown, exists := db.shownAs(f.Name)
		if !exists || !slices.Contains(t.Table.Columns, f.Name) {
			return false
		}
		if shown.Nullable && slices.Contains(t.Table.NotNull, f.Name) { // the run defines its mirrors by the listing
			return false
		}

		t.state.Columns = append(t.state.Columns, columnState{Name: f.Name, Type: shown.Type, Collation: shown.Collation})
		if !shown.Nullable || shown.Default != "" || strings.Contains(shown.Extra, "GENERATED") {
			t.filled = append(t.filled, f.Name)
		}
		t.Generates = t.Generates || strings.Contains(shown.Extra, " GENERATED") // the space excludes DEFAULT_GENERATED
		if shown.isInvisible() {
			t.invisible = append(t.invisible, f.Name)
		}
		if shown.Key == "PRI" {
			t.key = append(t.key, f.Name)
		}
	}
	return true
}

// openOnControl opens all tables outside a transaction, and returns those that the user may not read.
func (b *batch) openOnControl(ctx context.Context) (denied map[*sqldb.Member]bool, _ error) {
	denied = map[*sqldb.Member]bool{}
	err := openTables(ctx, b.log.control.Conn, membersOf(b.tables), func(m *sqldb.Member, err error) error {
		switch {
		case isDenied(err):
			denied[m] = true
			return nil
		case b.postpones && errorNumber(err) == errLockTimeout:
			return tablename.Wrap(m.Table.Ref, tableset.ErrLocked)
		}
		return tablename.Wrap(m.Table.Ref, err)
	})
	return denied, err
}

// inspect reads the tables' definitions and foreign keys, and compares them with the stored state.
// It returns the problems of all tables that cannot be captured, or else a *changes.Diverged if some
// tables must be copied again. It keeps no lock.
func (b *batch) inspect(ctx context.Context) error {
	if b.postpones {
		if err := b.log.control.limitLockWait(ctx); err != nil {
			return err
		}
	}

	isUnreadable, err := b.openOnControl(ctx)
	if err != nil {
		return err
	}

	var names []tablename.Name
	for _, t := range b.tables {
		if !isUnreadable[t.Member] && b.engines[t.Table.Name] == "InnoDB" {
			names = append(names, b.log.server.fold(t.Table.Name))
		}
	}
	shown := createStatements{}
	if err := shown.fetch(ctx, b.log.control.Conn, names...); err != nil {
		return err
	}

	var problems []error
	b.showCreate = map[tablename.Name]tokens{}
	b.keys, b.hiddenParents = nil, nil
	for _, t := range b.tables {
		if isUnreadable[t.Member] {
			denied := b.log.needsGrant("read the whole table", "SELECT ON "+quoteTable(t.Table.Name))
			problems = append(problems, tablename.Wrap(t.Table.Ref, denied))
			continue
		}
		if !t.updateState() {
			return changes.ErrRetry
		}

		if b.engines[t.Table.Name] != "InnoDB" {
			problems = append(problems, stage.Refuse(t.Problem(
				"only InnoDB tables can be captured; exclude it or, unless it is a view, run: %s",
				advice.Statement(cause.StorageEngine, "ALTER TABLE "+quoteTable(t.Table.Name)+" ENGINE = InnoDB;"))))
			continue
		}

		name := b.log.server.fold(t.Table.Name)
		err := b.readDefinition(ctx, shown, name)
		if b.postpones && errorNumber(shown[name].err) == errLockTimeout {
			return tablename.Wrap(t.Table.Ref, tableset.ErrLocked)
		}
		if err != nil {
			problems = append(problems, tablename.Wrap(t.Table.Ref, err))
		}
		problems = append(problems, t.check(b.showCreate[name]))
		t.definition = b.define(t)

		old := b.from.Tables[t.Table.Ref]
		t.expectMigration(old)
		switch reason := t.compare(old); {
		case b.request.Compare && !t.follows:
			b.rows.Diverge(t.Captured, "it is new")
		case b.request.Compare && old.Copy != nil:
			b.rows.Diverge(t.Captured, "its copy is unfinished")
		case t.follows && reason != "":
			b.rows.Diverge(t.Captured, "%s", reason)
		}
	}

	// Note the foreign keys whose values the job cannot compare.
	for i, key := range b.keys {
		b.keys[i].Doubt = b.checkTypes(key.ForeignKey)
	}
	return cmp.Or(errors.Join(problems...), b.rows.Check())
}

// check returns the reasons why the table's rows cannot be captured from the log, or nil. created is
// the output of SHOW CREATE TABLE.
func (t *followed) check(created tokens) error {
	problems := t.Problems()
	if created.contains("WITH", "SYSTEM", "VERSIONING") {
		problems = append(problems, t.Problem("it is system-versioned, so the log mixes its rows with their history; exclude it"))
	}

	for _, shown := range t.DB.(*database).shown {
		if strings.HasSuffix(shown.Type, "COMPRESSED*/") {
			problems = append(problems, t.Problem(
				"its column %s is COMPRESSED, which cannot be read from the log; remove that attribute, or exclude the table",
				shown.Name))
		} else if strings.HasSuffix(shown.Type, "/* mariadb-5.3 */") {
			problems = append(problems, t.Problem(
				"its column %s has an old format that the log does not describe; run: ALTER TABLE %s FORCE;",
				shown.Name, quoteTable(t.Table.Name)))
		}
	}
	return stage.Refuse(errors.Join(problems...))
}

// followsDrop reports whether the table needs no copy after losing some columns. That is so under
// on_schema_change: follow, if all of its destinations are mirrors that the job manages, where it
// drops the columns too. No column may have been added again, because it would have other values.
func (t *followed) followsDrop(columns ...string) bool {
	isUserManaged := func(s plan.Sink) bool { return s.Reach["create_table"] != true }
	mirrorsDrop := t.Plan.Follow && t.Plan.OnlyMirrors() && !slices.ContainsFunc(t.Plan.RowSinks(), isUserManaged)
	hasReturned := func(column string) bool {
		for former := range t.Migration.Renamed {
			if strings.EqualFold(former, column) {
				return true
			}
		}
		return t.state.has(column)
	}
	return mirrorsDrop && len(columns) > 0 && !slices.ContainsFunc(columns, hasReturned)
}

// widens reports whether a column's present type holds all values of its stored type. The types in
// between are checked by decoding.modify, for each ALTER TABLE.
func (t *followed) widens(was, now columnState) bool {
	return was.Collation == now.Collation && t.keepsValues(was.Name, typeOf(was, definition{}), typeOf(now, definition{}))
}

// compare returns why the table must be copied again, given its state at the last run. It returns ""
// if the differences leave the exported rows valid.
func (t *followed) compare(old tableState) string {
	added := t.state.namesNotIn(old)
	mayBeRenamed := slices.ContainsFunc(added, func(name string) bool { return !slices.Contains(t.unconfirmed, name) })
	for _, was := range old.Columns {
		now, exists := t.state.column(was.Name)
		switch {
		case t.Migration.Renamed[was.Name] != "":
		case !exists && (mayBeRenamed || !t.followsDrop(was.Name)):
			return fmt.Sprintf("column %s was dropped or renamed", was.Name)
		case exists && now != was && !t.widens(was, now):
			return fmt.Sprintf("column %s was altered, which can change its values without an entry in the log", was.Name)
		}
	}

	for _, name := range added {
		if slices.ContainsFunc(old.Former, func(former string) bool { return strings.EqualFold(former, name) }) {
			return fmt.Sprintf("the new column %s has taken the name of a dropped one", name)
		}
		if slices.Contains(t.invisible, name) && !old.Invisible {
			return fmt.Sprintf("its invisible column %s has not been exported so far", name)
		}
	}
	for _, name := range t.filled {
		if _, existed := old.column(name); !existed && !slices.Contains(t.unconfirmed, name) {
			return fmt.Sprintf("the new column %s may have values in the existing rows, which the log does not show", name)
		}
	}

	if !t.HadShape(old.Shape) {
		return "its key has changed, or the job's columns or filter for it"
	}
	return ""
}
