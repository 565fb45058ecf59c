package life_test

import (
	"fmt"
	"slices"
	"strconv"
)

// tableNames are the tables that the source may have.
var tableNames = []string{"t0", "t1", "t2", "t3"}

// snapshot is the IDs in each table, in ascending order. No two rows of a life have the same ID.
type snapshot map[string][]int

// tableSource is a SQLite database whose tables come and go. The first always exists.
type tableSource struct {
	sqliteSource
	tables snapshot
	hidden snapshot            // renamed, so that the job's pattern does not match them
	added  map[string][]string // the columns besides id
}

func newTableSource(l *life) *tableSource {
	s := &tableSource{sqliteSource{l}, snapshot{}, snapshot{}, map[string][]string{}}
	s.show("t0", 4)
	s.show("t1", 2)
	return s
}

// snapshot returns the current tables, without some.
func (s *tableSource) snapshot(excluded []string) snapshot {
	now := snapshot{}
	for table, ids := range s.tables {
		if !slices.Contains(excluded, table) {
			now[table] = slices.Clone(ids)
		}
	}
	return now
}

func (s *tableSource) has(table string) bool {
	_, ok := s.tables[table]
	return ok
}

// show brings a hidden table back, or creates it, and adds rows.
func (s *tableSource) show(table string, rows int) {
	if ids, ok := s.hidden[table]; ok {
		s.exec(fmt.Sprintf("ALTER TABLE hidden_%s RENAME TO %[1]s", table))
		s.tables[table] = ids
		delete(s.hidden, table)
	} else if !s.has(table) {
		s.exec(fmt.Sprintf("CREATE TABLE %s (id integer PRIMARY KEY)", table))
		s.tables[table], s.added[table] = nil, nil
	}
	s.insert(table, rows)
}

// remove drops a table, or hides it with its rows.
func (s *tableSource) remove(table string, drop bool) {
	switch {
	case !s.has(table) || table == tableNames[0]:
		return
	case drop:
		s.exec("DROP TABLE " + table)
	default:
		s.exec(fmt.Sprintf("ALTER TABLE %s RENAME TO hidden_%[1]s", table))
		s.hidden[table] = s.tables[table]
	}
	delete(s.tables, table)
}

func (s *tableSource) insert(table string, rows int) {
	if !s.has(table) || rows == 0 {
		return
	}
	statement := "INSERT INTO " + table + " VALUES "
	for range rows {
		s.nextID++
		id := strconv.Itoa(s.nextID)
		s.values[s.nextID], s.tables[table] = row{"id": id}, append(s.tables[table], s.nextID)
		statement += "(" + id
		for _, column := range s.added[table] {
			s.values[s.nextID][column] = id
			statement += "," + id
		}
		statement += "),"
	}
	s.exec(statement[:len(statement)-1])
}

func (s *tableSource) empty(table string) {
	if s.has(table) {
		s.exec("DELETE FROM " + table)
		s.tables[table] = nil
	}
}

// addColumn adds a column that only later rows have a value in.
func (s *tableSource) addColumn(table string) {
	if s.has(table) {
		column := fmt.Sprint("c", len(s.added[table]))
		s.exec(fmt.Sprintf("ALTER TABLE %s ADD %s integer", table, column))
		s.added[table] = append(s.added[table], column)
	}
}
