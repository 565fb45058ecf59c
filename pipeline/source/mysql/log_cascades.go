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

// InnoDB applies the actions of foreign keys without logging them, so changerows.Cascades repeats them.

// foreignKey is a key with an action, as a position stores it.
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

// actingKeys finds them in the output of SHOW CREATE TABLE.
func actingKeys(schema string, created tokens) (keys []foreignKey) {
	created.skipPast("(")
	for _, clause := range created.list() {
		if !clause.skipPast("FOREIGN", "KEY", "(") {
			continue
		}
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

// actionOn takes SET DEFAULT for a restriction, as InnoDB does.
func actionOn(event string, clause tokens) changerows.Action {
	switch {
	case clause.contains(event, "CASCADE"):
		return changerows.Cascade
	case clause.contains(event, "SET", "NULL"):
		return changerows.SetNull
	}
	return changerows.NoAction
}

// actingKey is a key that can change captured rows. It exists now, or did at the position.
type actingKey struct {
	changerows.ForeignKey
	isSettled bool // it is known to have existed at both times
}

var (
	// InnoDB compares the stored form of a value, which for these types is equal if their text is.
	comparableType = regexp.MustCompile(`^((tiny|small|medium|big)?int|decimal|(var)?(char|binary)|date|datetime|uuid)$`)
	exactCollation = regexp.MustCompile(`^utf8mb4_(0900|nopad)_bin$`)
	// Those of some languages take different ASCII letters for equal, or I and i for different.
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

// checkTypes returns why only the server can tell which values match in a key, or "".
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

// newCascades follows the batch's keys to some tables. Unless trustsAll is set, it doubts those that are not settled.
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

// parentLayout is the columns of a table map that foreign keys refer to.
type parentLayout struct {
	columns []string
	indexes []int
	formats []formatFunc

	isVersioned bool // the table is system-versioned
}

// newParentLayout reads each column as a child's column that refers to it, since the table may not be captured.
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
			format = func(dst []byte, value any) ([]byte, error) { return fmt.Append(dst, value), nil } // which shows a change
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

// actingRows returns the referenced values of an event's rows, or nil if they have no actions to repeat.
func (d *decoding) actingRows(l *layout, e *replication.RowsEvent) ([]changerows.Values, error) {
	if l.parent.columns == nil || !d.hidesActions(e) {
		return nil, nil
	}

	// The log shows a delete from such a table as an update, and the removal of its history as a delete.
	if l.parent.isVersioned {
		d.cascades.Suspect(l.name)
		return nil, nil
	}
	return l.parent.keysOf(e)
}

// keysOf returns the referenced values of an event's rows.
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
