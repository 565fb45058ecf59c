package mysql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/stage"
)

// A job's stored position has each table's definition as it was at exactly that place in the log.
// The next window uses it to judge whether an ALTER TABLE has kept the rows. Without a definition, as
// in the positions of release 0.4.0, such a statement makes the table need a copy.

// definition has the properties of a table other than the types of its columns.
type definition struct {
	Charset   string       `json:"charset"` // the default for its columns
	NotNull   []string     `json:"not_null,omitempty"`
	Automatic string       `json:"auto_increment,omitempty"`
	Keys      []foreignKey `json:"keys,omitempty"`
}

// tableAt returns the captured table with a name as server.fold spells it, or nil.
func (b *batch) tableAt(name tablename.Name) *followed { return b.byName[name] }

// storedDefinition returns a table's definition at the stored position. It returns nil if that is
// unknown, or if the table's changes are not read.
func (b *batch) storedDefinition(name tablename.Name) *definition {
	if t := b.tableAt(name); t != nil && t.follows {
		return b.from.Tables[t.Table.Ref].Definition
	}
	return nil
}

// createStatements has the replies to SHOW CREATE TABLE, by table.
type createStatements map[tablename.Name]reply

// fetch adds the replies for those of some tables that have none yet.
func (c createStatements) fetch(ctx context.Context, conn *sqldb.Conn, names ...tablename.Name) error {
	var missing []tablename.Name
	var statements []string
	for _, name := range names {
		if _, known := c[name]; !known {
			missing = append(missing, name)
			statements = append(statements, "SHOW CREATE TABLE "+quoteTable(name))
		}
	}

	return runScript(ctx, conn, statements, func(i int, r reply) error {
		c[missing[i]] = r
		return nil
	})
}

// readDefinition adds a table to b.showCreate and its foreign keys to b.keys. It then does the same for
// the tables whose changes cascade to it. It parses SHOW CREATE TABLE, because MariaDB's
// information_schema hides foreign keys from a user who may only read.
func (b *batch) readDefinition(ctx context.Context, shown createStatements, name tablename.Name) error {
	l := b.log
	if b.showCreate[name] != nil {
		return nil
	}
	if b.state.omits(name.Schema) {
		return sqldb.Refusef("the binary log omits the database %s; restart the server without binlog-do-db and binlog-ignore-db",
			name.Schema)
	}

	// Only a parent that the job does not capture has not been fetched yet.
	if err := shown.fetch(ctx, l.control.Conn, name); err != nil {
		return err
	}
	created, err := dbconn.MySQLDefinition(shown[name].rows, shown[name].err)
	if errorNumber(err) == errTableDenied {
		return l.needsGrant("see the foreign keys of "+name.Table+", which can change captured rows", "SELECT ON "+quoteTable(name))
	}
	if err != nil {
		return err
	}
	b.showCreate[name] = tokenize(created, true)

	// A key that was dropped since the last run may still have acted in this window.
	present := actingKeys(name.Schema, b.showCreate[name])
	var stored []foreignKey
	if was := b.storedDefinition(name); was != nil {
		stored = was.Keys
	}
	dropped := slices.DeleteFunc(slices.Clone(stored), func(key foreignKey) bool { return key.isAmong(present) })

	var problems []error
	for _, key := range slices.Concat(present, dropped) {
		parent := l.server.fold(tablename.Name{Schema: key.Database, Table: key.Parent})
		b.keys = append(b.keys, actingKey{
			ForeignKey: changerows.ForeignKey{
				Child:      name,
				Columns:    key.Columns,
				Parent:     parent,
				Referenced: key.Referenced,
				OnDelete:   key.OnDelete,
				OnUpdate:   key.OnUpdate,
			},
			isSettled: key.isAmong(present) && key.isAmong(stored),
		})

		err := b.readDefinition(ctx, shown, parent)
		switch {
		case err == nil, errorNumber(err) == errNoSuchTable: // a key may outlive its parent
		case errors.Is(err, stage.ErrRefused) && l.server.logsCascades():
			// With a server that logs cascades, the job rarely needs the parent.
			b.hiddenParents = append(b.hiddenParents, parent)
		default:
			problems = append(problems, err)
		}
	}

	return errors.Join(problems...)
}

// define returns a table's present definition. It must be called after readDefinition.
func (b *batch) define(t *followed) *definition {
	name := b.log.server.fold(t.Table.Name)

	// The table's options follow the list of its columns and keys.
	options := b.showCreate[name]
	options.skipPast("(")
	options.list()
	now := &definition{Charset: options.charset(), Keys: actingKeys(name.Schema, b.showCreate[name])}

	for _, shown := range t.DB.(*database).shown {
		if !shown.Nullable {
			now.NotNull = append(now.NotNull, shown.Name)
		}
		if strings.Contains(shown.Extra, "auto_increment") {
			now.Automatic = shown.Name
		}
	}
	return now
}

// settleDefinitions chooses the definitions and partitions to store with the position at which a
// window ends. The present definitions were read at some time before the place readBefore, so they may be
// newer. A table that was redefined between the two places is left without a definition.
// If the window has ended early, no copy has begun, and the followed tables keep their stored
// definitions instead.
func (b *batch) settleDefinitions(ctx context.Context, window *decoding, readBefore place) error {
	end := window.to.place
	endedEarly := end != b.state.end
	later := newDecoding(b, changerows.NewCorrector(), end, readBefore, nil)
	if !endedEarly && end != readBefore {
		if _, err := later.read(ctx); err != nil {
			return err
		}
	}

	for _, t := range b.tables {
		name := b.log.server.fold(t.Table.Name)
		switch {
		case endedEarly: // a window ends early only if it has redefined no followed table
			t.state.Definition = b.storedDefinition(name)
		case later.redefined[name] == nil:
			t.state.Definition = t.definition
		}

		if _, alteredLater := later.migrator.partitions[name]; endedEarly || alteredLater {
			t.state.Partitions = window.migrator.partitionsOf(name)
		} else if t.Needs.Mirrored() {
			t.state.Partitions = partitionsOf(t, b.showCreate[name])
		}
	}
	return nil
}

// redefined is what the statements of a window have done to a table's definition.
type redefined struct {
	hasNewKey, hasNewCharset bool
	columns                  map[string]columnType // the latest type of each modified column
}

// redefine judges an ALTER TABLE against the table's definition before it. If rows may have changed,
// it marks the table as needing a copy, for the given reason.
func (d *decoding) redefine(r redefinition, reason string) {
	name := d.log.server.fold(r.table)
	t, stored := d.followed[name], d.defined[name]
	if d.redefined[name] == nil {
		d.redefined[name] = &redefined{columns: map[string]columnType{}}
	}
	now := d.redefined[name]

	// If the table is followed, the window must be read to its end. Its position must also be
	// stored, or the next run would judge the statement again, by a later catalog.
	d.mayEndEarly = d.mayEndEarly && t == nil
	d.window.Noteworthy = d.window.Noteworthy || t != nil

	// A dropped key may come back before the window ends.
	if r.dropsKey {
		d.cascades.Doubt(name, "one of its constraints was dropped since the last run")
	}
	if r.dropsKey && (stored == nil || now.hasNewKey) { // the job does not know the key, which may have acted
		d.suspect(name, reason)
	}
	now.hasNewKey = now.hasNewKey || r.addsKey
	now.hasNewCharset = now.hasNewCharset || r.setsCharset

	for _, clause := range r.columns {
		if stored == nil || !d.modify(t, now, clause) {
			d.diverge(name, reason)
		}
	}
}

// modify records a column's new type in now, and reports whether the column keeps its values. clause
// is the column's name followed by its new definition.
func (d *decoding) modify(t *followed, now *redefined, clause tokens) bool {
	stored := d.from.Tables[t.Table.Ref]
	column := stored.columnIgnoringCase(clause.next().text)
	was, isModified := now.columns[column.Name]
	if !isModified {
		was = typeOf(column, *stored.Definition)
	}

	charset := stored.Definition.Charset
	if now.hasNewCharset {
		charset = "" // the table's default is no longer known
	}
	next := parseColumn(clause, charset, d.log.server)
	next.notNull = next.notNull || slices.Contains(t.Table.PrimaryKey, column.Name)
	now.columns[column.Name] = next

	// The catalog shows the result of the last statement. If its type does not hold the parsed type,
	// the column was narrowed later or the statement was misunderstood.
	present, exists := t.state.column(column.Name)
	return t.keepsValues(column.Name, was, next) && exists && typeOf(present, *t.definition).holds(next)
}

// keepsValues reports whether the rows at the table's destinations stay correct if a column's type
// changes from was to now.
func (t *followed) keepsValues(column string, was, now columnType) bool {
	isText := slices.ContainsFunc(t.Fields, func(f sqldb.Field) bool { return f.Name == column && f.Type.Kind == columnar.String })
	isSpelledOut := isText && now.base != "enum"

	// Another spelling of the same value, such as 1.50 for 1.5, matters if the column is read as text,
	// or if the server or the job may compute something from it.
	spellingShows := t.Generates || !t.Verbatim(column) || isSpelledOut
	return now.holds(was) && !(spellingShows && now.respells(was))
}
