package mysql

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
)

// InnoDB applies the actions of foreign keys (CASCADE and SET NULL) without logging the child rows
// that they change, so changerows.Cascades repeats the actions. This file supplies the keys, and the
// values of the parent rows. If a key has a doubt, which is a reason why its actions cannot be
// repeated, the child table is copied again whenever the key may have acted.

// foreignKey is a foreign key with an action, in the form that a job's position stores.
type foreignKey struct {
	Columns    []string          `json:"columns"` // in lower case, like Referenced
	Database   string            `json:"database"`
	Parent     string            `json:"parent"`
	Referenced []string          `json:"referenced"`
	OnDelete   changerows.Action `json:"on_delete,omitempty"`
	OnUpdate   changerows.Action `json:"on_update,omitempty"`
}

func (k foreignKey) isAmong(keys []foreignKey) bool {
	return slices.ContainsFunc(keys, func(other foreignKey) bool { return reflect.DeepEqual(k, other) })
}

// actingKeys returns the distinct foreign keys with an action in the output of SHOW CREATE TABLE.
// schema is the table's database.
func actingKeys(schema string, created tokens) (keys []foreignKey) {
	created.skipPast("(")
	for _, clause := range created.list() {
		if !clause.skipPast("FOREIGN", "KEY", "(") {
			continue
		}

		// The rest of the clause is like: a, b) REFERENCES parent (x, y) ON DELETE CASCADE.
		key := foreignKey{Columns: clause.columnNames()}
		clause.accept("REFERENCES")
		parent := clause.tableName(schema)
		clause.accept("(")
		key.Database, key.Parent = parent.Schema, parent.Table
		key.Referenced = clause.columnNames()
		key.OnDelete, key.OnUpdate = actionOn("DELETE", clause), actionOn("UPDATE", clause)

		acts := key.OnDelete != changerows.NoAction || key.OnUpdate != changerows.NoAction
		if acts && !key.isAmong(keys) {
			keys = append(keys, key)
		}
	}
	return keys
}

// actionOn returns the action of a FOREIGN KEY clause for the event "DELETE" or "UPDATE". It treats
// SET DEFAULT as a restriction, as InnoDB does.
func actionOn(event string, clause tokens) changerows.Action {
	switch {
	case clause.contains(event, "CASCADE"):
		return changerows.Cascade
	case clause.contains(event, "SET", "NULL"):
		return changerows.SetNull
	}
	return changerows.NoAction
}

// actingKey is a foreign key that can change captured rows. It exists now, or existed at the stored
// position.
type actingKey struct {
	changerows.ForeignKey
	isSettled bool // the key is known to have existed at both times
}

var (
	// comparableType matches the types whose values the job can compare. InnoDB compares the stored
	// form of values, which for these types is equal if their text is.
	comparableType = regexp.MustCompile(`^((tiny|small|medium|big)?int|decimal|(var)?(char|binary)|date|datetime|uuid)$`)

	// exactCollation matches the collations in which only identical strings are equal.
	exactCollation = regexp.MustCompile(`^utf8mb4_(0900|nopad)_bin$`)

	// plainCollation matches the collations that compare ASCII letters in the usual way. The
	// collations of some languages treat different letters as equal, or I and i as different.
	plainCollation = regexp.MustCompile(`^(utf8(mb[34])?|latin1|ascii)_((general|unicode|unicode_520|swedish)_(nopad_)?ci|(0900|uca1400)_(nopad_)?a[is]_c[is]|bin)$`)
)

// baseType returns the name of a column's type in the output of SHOW CREATE TABLE, or "".
func baseType(created tokens, column string) string {
	created.skipPast("(")
	for _, clause := range created.list() {
		if name := clause.next(); name.quoted && strings.EqualFold(name.text, column) {
			return clause.next().text
		}
	}
	return ""
}

// checkTypes returns "" if the job can match a key's child and parent rows by their text. Otherwise
// it returns the reason why only the server can.
func (b *batch) checkTypes(key changerows.ForeignKey) string {
	for i, column := range key.Columns {
		own := baseType(b.showCreate[key.Child], column)
		var collation string
		if t := b.tableAt(key.Child); t != nil {
			collation = t.state.columnIgnoringCase(column).Collation
		}

		sameType := own == baseType(b.showCreate[key.Parent], key.Referenced[i])
		knownCollation := collation == "" || exactCollation.MatchString(collation) || plainCollation.MatchString(collation)
		if !sameType || !comparableType.MatchString(own) || !knownCollation {
			return "only the source can compare the values of the column " + column
		}
	}
	return ""
}

// newCascades returns a Cascades that repeats the actions of the batch's keys in the given tables,
// and adds the results to rows. Unless trustsAll is set, it doubts the keys that may have changed
// since the last run.
func (b *batch) newCascades(rows *changerows.Builder, tables []*followed, trustsAll bool) *changerows.Cascades {
	var keys []changerows.ForeignKey
	for _, key := range b.keys {
		if !key.isSettled && !trustsAll {
			key.Doubt = "the key is not known to be the same as in the last run"
		}
		keys = append(keys, key.ForeignKey)
	}

	captured := map[tablename.Name]*changerows.Captured{}
	for _, t := range tables {
		captured[b.log.server.fold(t.Table.Name)] = t.Captured
	}

	collationOf := func(t *changerows.Captured, column string) changerows.Collation {
		name := b.tableAt(b.log.server.fold(t.Table.Name)).state.columnIgnoringCase(column).Collation
		return changerows.Collation{
			Name:        name,
			Loose:       name != "" && !exactCollation.MatchString(name),
			IgnoresCase: strings.HasSuffix(name, "_ci"),
		}
	}
	return changerows.NewCascades(rows, keys, captured, collationOf)
}

// parentLayout describes the columns of a table's logged rows that foreign keys refer to.
type parentLayout struct {
	columns []string
	indexes []int        // each column's index in a logged row
	formats []formatFunc // each column's conversion to text

	isVersioned bool // the table is system-versioned
}

// newParentLayout finds the referenced columns in a table map event. The parent table may not be
// captured, so each column is formatted by the definition of a child's column that refers to it.
func (d *decoding) newParentLayout(ctx context.Context, name tablename.Name, e *replication.TableMapEvent) (p parentLayout) {
	p.isVersioned = d.showCreate[name].contains("WITH", "SYSTEM", "VERSIONING")
	for i, column := range e.ColumnNameString() {
		var format formatFunc
		for _, key := range d.keys {
			at := slices.Index(key.Referenced, strings.ToLower(column))
			if key.Parent != name || at < 0 {
				continue
			}

			if child := d.followed[key.Child]; child != nil && key.Doubt == "" {
				state := child.state.columnIgnoringCase(key.Columns[at])
				format = formatOf(e, i, state.Type, d.log.toUTF8(ctx, state.Collation))
				break
			}

			// Without such a child, the text only needs to show whether the value has changed.
			format = func(dst []byte, value any) ([]byte, error) { return fmt.Append(dst, value), nil }
		}

		if format != nil {
			p.columns = append(p.columns, column)
			p.indexes = append(p.indexes, i)
			p.formats = append(p.formats, format)
		}
	}
	return p
}

// hidesActions reports whether an event may have set off foreign keys whose actions the log lacks. That
// depends on the server that first ran the statement, so a replica's log can have events of both kinds.
func (d *decoding) hidesActions(e *replication.RowsEvent) bool {
	const (
		noForeignKeyChecks = 1 << 1 // NO_FOREIGN_KEY_CHECKS_F
		logsActions        = 1 << 4 // USE_SQL_FOREIGN_KEY_F
	)

	if e.Type() == replication.EnumRowsEventTypeInsert || e.Flags&noForeignKeyChecks != 0 {
		return false
	}
	return e.Flags&logsActions == 0 || d.log.server.isMariaDB()
}

// actingRows returns the referenced values of each row of an event, or nil if there are no actions
// to repeat. For a system-versioned table, it marks the children as needing a copy instead.
func (d *decoding) actingRows(l *layout, e *replication.RowsEvent) ([]changerows.Values, error) {
	if l.parent.columns == nil || !d.hidesActions(e) {
		return nil, nil
	}

	// The log shows a delete from a system-versioned table as an update, and the removal of its
	// history as a delete.
	if l.parent.isVersioned {
		d.cascades.Suspect(l.name)
		return nil, nil
	}
	return l.parent.keysOf(e)
}

// keysOf returns the text of the referenced columns for each row of an event. NULL is nil.
func (p parentLayout) keysOf(e *replication.RowsEvent) (rows []changerows.Values, err error) {
	for _, values := range e.Rows {
		texts := make([][]byte, len(p.columns))
		for i, at := range p.indexes {
			if values[at] == nil {
				continue
			}
			texts[i], err = p.formats[i]([]byte{}, values[at])
			if err != nil {
				return nil, fmt.Errorf("column %s: %w", p.columns[i], err)
			}
		}
		rows = append(rows, changerows.Values{Columns: p.columns, Texts: texts})
	}
	return rows, nil
}
