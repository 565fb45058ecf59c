//go:build integration

package mysql

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// lookUp looks up keys with the value x in a table that has the rows a=x and b=y. It describes the rows
// that it finds by the index of their key, and counts the statements.
func lookUp(t *testing.T, keyType string, keys []string) (found map[int]string, statements int) {
	m := newMirror(t, keyType)
	m.must(m.sink.CheckSchema(t.Context(), m.schema))
	m.apply("a=x,b=y", "insert,a,x", "insert,b,y")
	table, err := m.sink.store.Table(t.Context(), upsert.Columns{Key: []string{"k"}, Values: []string{"v"}})
	m.must(err)

	db := m.sink.store.pool.db
	db.SetMaxOpenConns(1)
	executed := func() (count int) {
		m.must(db.QueryRowContext(t.Context(), "SHOW SESSION STATUS LIKE 'Com_stmt_execute'").Scan(new(string), &count))
		return count
	}

	var ops []upsert.Op
	for _, key := range keys {
		ops = append(ops, upsert.Op{Key: upsert.Tuple(nil).Append([]byte(key)), Values: upsert.Tuple(nil).Append([]byte("x"))})
	}

	before := executed()
	found = map[int]string{}
	m.must(table.Lookup(t.Context(), ops, func(i int, stored upsert.Tuple, same bool) {
		found[i] += fmt.Sprintf("%s %t", stored.Field(0), same)
	}))
	return found, executed() - before
}

func TestLookupReadsManyKeysPerStatement(t *testing.T) {
	keys := make([]string, 4000)
	for i := range keys {
		keys[i] = fmt.Sprint(i)
	}
	keys[300] = "a"
	keys[3999] = "b"

	found, statements := lookUp(t, "varchar(9) COLLATE utf8mb4_0900_bin KEY", keys)
	if diff := cmp.Diff(map[int]string{300: "a true", 3999: "b false"}, found); diff != "" || statements != 2 {
		t.Errorf("after %d statements, want 2: %s", statements, diff)
	}
}

func TestLookupFindsOtherSpellings(t *testing.T) {
	found, _ := lookUp(t, "varchar(9) COLLATE utf8mb4_general_ci KEY", []string{"c", "a", "A", "a", "B ", "b"})

	want := map[int]string{1: "a true", 2: "a true", 3: "a true", 4: "b false", 5: "b false"}
	if diff := cmp.Diff(want, found); diff != "" {
		t.Error(diff)
	}
}
