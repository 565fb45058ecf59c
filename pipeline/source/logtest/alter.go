package logtest

import (
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/migration"
)

// Alteration is a change of a table's definition. The log does not show what it does to the rows.
type Alteration func(*Database, *table)

// Alter changes a table's definition.
func (db *Database) Alter(name string, alterations ...Alteration) {
	db.edit(name, func(t *table) {
		for _, alter := range alterations {
			alter(db, t)
		}
	})
}

// AddColumn adds a column, given as for Create, that is NULL in every row.
func AddColumn(definition string) Alteration {
	return func(db *Database, t *table) {
		c, isKey := parseColumn(definition)
		t.Columns = append(t.Columns, c)
		t.numbers[c.Name] = db.nextID()
		t.versions[c.Name] = 0
		if isKey {
			t.Key = append(t.Key, c.Name)
		}
	}
}

// AddDefault adds a column, given as for Create, that has a constant in every row.
func AddDefault(definition, value string) Alteration {
	return func(db *Database, t *table) {
		AddColumn(definition)(db, t)

		name := t.Columns[len(t.Columns)-1].Name
		t.defaults[t.numbers[name]] = value
		for _, row := range t.Rows {
			row[name] = value
		}
	}
}

// TruncatePartition removes the rows in which an integer column is at least from, and less than to.
func TruncatePartition(column string, from, to int) Alteration {
	return func(db *Database, t *table) {
		for i := len(t.Rows) - 1; i >= 0; i-- {
			if n, err := strconv.Atoi(t.Rows[i][column]); err == nil && from <= n && n < to {
				t.Rows = slices.Delete(t.Rows, i, i+1)
				t.pages = slices.Delete(t.pages, i, i+1)
			}
		}

		bound := migration.Bound{Column: column, Kind: columnar.Int64, From: strconv.Itoa(from), To: strconv.Itoa(to)}
		db.open.events = append(db.open.events, event{table: t, partition: migration.Range{bound}})
	}
}

// DropColumn drops a column, and the key if that includes it.
func DropColumn(name string) Alteration {
	return func(_ *Database, t *table) {
		at := t.column(name)
		t.Columns = slices.Delete(t.Columns, at, at+1)
		for _, row := range t.Rows {
			delete(row, name)
		}
		if slices.Contains(t.Key, name) {
			t.Key = nil
		}
	}
}

// RenameColumn renames a column.
func RenameColumn(name, to string) Alteration {
	return func(_ *Database, t *table) {
		t.Columns[t.column(name)].Name = to
		t.numbers[to] = t.numbers[name]
		t.versions[to] = t.versions[name]
		if at := slices.Index(t.Key, name); at >= 0 {
			t.Key[at] = to
		}
		for _, row := range t.Rows {
			if value, present := row[name]; present {
				row[to] = value
			}
			delete(row, name)
		}
	}
}

// Retype gives a column, given as for Create, another type or nullability. Its values keep their text.
func Retype(definition string) Alteration {
	return func(db *Database, t *table) {
		c, _ := parseColumn(definition)
		own := &t.Columns[t.column(c.Name)]
		if !own.Type.Equal(c.Type) {
			db.rewrite(t, c.Name)
		}
		own.Type = c.Type
		own.Required = c.Required || slices.Contains(t.Key, c.Name)
	}
}

// Fill gives a column a new value in every row, as the default of a new column or a conversion does.
func Fill(name string, value func(Row) string) Alteration {
	return func(db *Database, t *table) {
		for _, row := range t.Rows {
			row[name] = value(row)
		}
		db.rewrite(t, name)
	}
}

func (db *Database) rewrite(t *table, column string) {
	t.storage = db.nextID()
	t.versions[column] = t.storage
}

// SetKey replaces the primary key, and makes its columns NOT NULL. Without columns, it drops the key.
func SetKey(columns ...string) Alteration {
	return func(_ *Database, t *table) {
		t.Key = columns
		for _, name := range columns {
			t.Columns[t.column(name)].Required = true
		}
	}
}
