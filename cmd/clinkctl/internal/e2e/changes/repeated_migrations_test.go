//go:build integration

package changes_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var migrationRounds = flag.Int("migration-rounds", 4, "runs of the tests of random migrations")

// typed returns an event for a table whose column v has a type that is made from the enum T__e.
func typed(copies bool, definition, value string, statements ...string) event {
	create := `CREATE TYPE T__e AS ENUM ('a', 'b'); CREATE TYPE T__pair AS (n int, e T__e); CREATE DOMAIN T__list AS T__e[];
		CREATE TYPE T__span AS RANGE (subtype = T__e); CREATE TABLE T_ (id int PRIMARY KEY, v ` + definition + `);
		ALTER TABLE T_ REPLICA IDENTITY FULL; INSERT INTO T_ VALUES (1, ` + value + `)`
	return event{create, strings.Join(statements, "; "), copies}
}

func TestTypesThatChangeBetweenRuns(t *testing.T) {
	const (
		add    = "ALTER TYPE T__e ADD VALUE 'c'"
		rename = "ALTER TYPE T__e RENAME VALUE "
	)
	events := map[string]event{
		"new_column": typed(true, "int", "1", "ALTER TABLE T_ ADD w T__e NOT NULL DEFAULT 'a'", "UPDATE T_ SET w = 'b'", rename+"'b' TO 'x'"),
		"and_back":   typed(true, "T__e", "'a'", rename+"'a' TO 'x'", "INSERT INTO T_ VALUES (2, 'x')", rename+"'x' TO 'a'"),
		"reused":     typed(true, "T__e", "'a'", add, "UPDATE T_ SET v = 'c'", rename+"'c' TO 'x'", add),
		"attribute":  typed(true, "T__pair", "'(1,a)'", "ALTER TYPE T__pair ADD ATTRIBUTE z text"),
		"attributes": typed(true, "T__pair[]", `'{"(1,a)"}'`, "ALTER TYPE T__pair DROP ATTRIBUTE e, ADD ATTRIBUTE e T__e"),
		"name_only":  typed(false, "T__pair", "'(1,a)'", "UPDATE T_ SET id = 2", "ALTER TYPE T__pair RENAME ATTRIBUTE n TO m"),
		"new_pair": typed(true, "int", "1", "ALTER TABLE T_ ADD w T__pair", "UPDATE T_ SET w = '(1,a)'",
			"ALTER TYPE T__pair ADD ATTRIBUTE z text"),
	}

	values := map[string]string{"T__e": "'L'", "T__e[]": "'{a,L}'", "T__list": "'{L}'", "T__pair": "'(1,L)'", "T__pair[]": `'{"(1,L)"}'`, "T__span": "'[a,L]'"}
	for definition, value := range values {
		name := strings.NewReplacer("T__", "in_", "[]", "s").Replace(definition)
		before := strings.ReplaceAll(value, "L", "b")
		use := "INSERT INTO T_ VALUES (2, " + strings.ReplaceAll(value, "L", "c") + ")"

		events[name+"_added"] = typed(false, definition, before, add, use, "ALTER TYPE T__e ADD VALUE 'd'")
		events[name+"_used"] = typed(true, definition, before, add, use, rename+"'c' TO 'x'")
		events[name+"_renamed"] = typed(true, definition, before, rename+"'b' TO 'x'")
	}
	c := followEvents(t, onPostgres, onPostgres, "", events)
	c.assertFollowed()

	// Frameworks create an enum and fill its column in one transaction.
	c.from.query("CREATE TYPE fresh AS ENUM ('a', 'b'); ALTER TABLE reused ADD w fresh; UPDATE reused SET w = 'b'")
	assertNoCopy(t, c.run())
	c.to.expect("SELECT w FROM reused", "b")
}

// The rows of a child keep their values when its parent gains a column that the child already has.
func TestParentGainsAColumnOfItsChild(t *testing.T) {
	c := newCopier(t, onPostgres, onPostgres, mirroring, `CREATE TABLE t (id int PRIMARY KEY);
		CREATE TABLE child (c int, PRIMARY KEY (id)) INHERITS (t); INSERT INTO child VALUES (1, 9)`)
	c.only("t", "")
	c.run().Exits(0, "")

	c.from.query("ALTER TABLE t ADD c int")
	c.run().Exits(0, "")
	c.to.expect("SELECT id, c FROM t", "1 9")
}

// migratedTable changes a table at random. It draws names from a small set, so that they are often reused.
type migratedTable struct {
	source  side
	random  *rand.Rand
	name    string
	columns []string        // all but the key
	isEnum  map[string]bool // by column
	labels  []string
	round   int
	writes  int
	history []string
}

func newMigratedTable(source side, random *rand.Rand, number int) *migratedTable {
	m := &migratedTable{source: source, random: random, name: fmt.Sprintf("t%d", number), isEnum: map[string]bool{}}
	m.columns = []string{"a", "b"}
	m.labels = []string{"a", "b"}

	const definition = "CREATE TABLE T_ (id int PRIMARY KEY, a int, b int)"
	if source.kind == onPostgres {
		m.exec("CREATE TYPE T__e AS ENUM ('a', 'b')")
	}
	if source.kind == onPostgres && number%3 == 0 {
		// The second partition has other column numbers, in another order.
		m.exec(definition + ` PARTITION BY RANGE (id); CREATE TABLE T__0 PARTITION OF T_ FOR VALUES FROM (0) TO (3);
			CREATE TABLE T__1 (b int, gone int, id int NOT NULL, a int); ALTER TABLE T__1 DROP gone; ALTER TABLE T_ ATTACH PARTITION T__1 DEFAULT`)
	} else {
		m.exec(definition)
	}
	m.exec("INSERT INTO T_ VALUES (0, 1, 2), (1, 3, 4), (2, 5, 6), (3, 7, 8), (4, 9, 10), (5, 11, 12)")
	return m
}

func (m *migratedTable) exec(format string, args ...any) {
	statement := strings.ReplaceAll(fmt.Sprintf(format, args...), "T_", m.name)
	m.history = append(m.history, statement)
	m.source.query(statement)
}

func (m *migratedTable) pick(names []string) string { return names[m.random.IntN(len(names))] }

// unused returns a name that is not among some others, or "".
func (m *migratedTable) unused(names []string) string {
	// Any name that a run has seen causes a copy, so most are new in each round.
	suffix := strconv.Itoa(m.round)
	free := slices.DeleteFunc([]string{"a", "b" + suffix, "c" + suffix, "d" + suffix}, func(name string) bool { return slices.Contains(names, name) })
	if len(free) == 0 {
		return ""
	}
	return m.pick(free)
}

func (m *migratedTable) rename(at int, name string) {
	m.exec("ALTER TABLE T_ RENAME COLUMN %s TO %s", m.columns[at], name)
	m.isEnum[name] = m.isEnum[m.columns[at]]
	m.columns[at] = name
}

// migrate runs one migration.
func (m *migratedTable) migrate() {
	at := m.random.IntN(len(m.columns))
	column, name, label := m.columns[at], m.unused(m.columns), m.unused(m.labels)
	hasEnums := m.source.kind == onPostgres

	switch choice := m.random.IntN(10); {
	case choice < 3 && name != "":
		m.rename(at, name)
	case choice < 4 && at > 0:
		first := m.columns[0]
		m.rename(0, "spare")
		m.rename(at, first)
		m.rename(0, column)
	case choice < 6 && name != "":
		definitions := []string{"int", "int DEFAULT 7"}
		if hasEnums {
			definitions = append(definitions, "T__e", "T__e DEFAULT '"+m.pick(m.labels)+"'")
		}
		definition := m.pick(definitions)
		m.exec("ALTER TABLE T_ ADD %s %s", name, definition)
		m.columns = append(m.columns, name)
		m.isEnum[name] = strings.HasPrefix(definition, "T__e")
	case choice < 8 && len(m.columns) > 1:
		m.exec("ALTER TABLE T_ DROP %s", column)
		m.columns = slices.Delete(m.columns, at, at+1)
	case choice == 8 && hasEnums && label != "":
		m.exec("ALTER TYPE T__e ADD VALUE '%s'", label)
		m.labels = append(m.labels, label)
	case choice == 9 && hasEnums && label != "":
		last := len(m.labels) - 1
		m.exec("ALTER TYPE T__e RENAME VALUE '%s' TO '%s'", m.labels[last], label)
		m.labels[last] = label
	default:
		m.migrate()
	}
}

// write gives one row new values, which no other cell has had.
func (m *migratedTable) write() {
	var assignments []string
	for _, column := range m.columns {
		m.writes++
		if m.isEnum[column] {
			assignments = append(assignments, fmt.Sprintf("%s = '%s'", column, m.labels[max(m.random.IntN(len(m.labels)), m.random.IntN(len(m.labels)))]))
		} else {
			assignments = append(assignments, fmt.Sprintf("%s = %d", column, 100+m.writes))
		}
	}
	m.exec("UPDATE T_ SET %s WHERE id = %d", strings.Join(assignments, ", "), m.random.IntN(6))
}

// followRandomMigrations gives each of many tables two to five migrations, and writes, between two runs.
func followRandomMigrations(t *testing.T, from, flags string, tableCount int) {
	c := newCopier(t, from, onPostgres, mirroringFrom(from)+" --log-format json "+flags, "CREATE TABLE other (id int PRIMARY KEY)")
	random := rand.New(rand.NewPCG(*seed, uint64(tableCount)))
	var tables []*migratedTable
	for number := range tableCount {
		tables = append(tables, newMigratedTable(c.from, random, number))
	}
	c.run().Exits(0, "")

	copies := 0
	for range *migrationRounds {
		for _, m := range tables {
			for range 2 + random.IntN(4) {
				m.migrate()
				if random.IntN(4) > 0 {
					m.write()
				}
			}
		}
		copies += strings.Count(c.run().Exits(0, "").Err, " table again, because")

		for _, m := range tables {
			query := "SELECT id, " + strings.Join(m.columns, ", ") + " FROM " + m.name + " ORDER BY id"
			if got, want := c.to.query(query), c.from.query(query); !slices.Equal(got, want) {
				t.Fatalf("-seed %d: %s\ngot  %q\nwant %q\nafter:\n%s", *seed, query, got, want, strings.Join(m.history, "\n"))
			}
			m.history = append(m.history, "-- run")
			m.round++
		}
	}

	windows := tableCount * *migrationRounds
	t.Logf("-seed %d: %d of %d needed a copy", *seed, copies, windows)
	if copies == 0 || copies == windows {
		t.Errorf("%d of %d needed a copy, want some of each kind", copies, windows)
	}
}

func TestRandomMigrations(t *testing.T) { followRandomMigrations(t, onPostgres, "", 30) }

// Each transaction is a step, so the catalog is far ahead of most steps' changes.
func TestRandomMigrationsInABacklog(t *testing.T) {
	followRandomMigrations(t, onPostgres, "--step-bytes 1", 4)
}

func TestBinlogRandomMigrations(t *testing.T) { followRandomMigrations(t, onMariaDB, "", 12) }
