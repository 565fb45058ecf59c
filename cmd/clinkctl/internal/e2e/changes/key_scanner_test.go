//go:build integration

package changes_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// These tests add to recordtest.RunCopyInSteps what only a server has: its own types, indexes and locks.

// mirrorServer is a database whose mirrors share connections, as those of a job do.
type mirrorServer struct {
	side
	backend stage.Backend
}

func newMirrorServer(t *testing.T, kind string) mirrorServer {
	s := newSide(t, kind)
	return mirrorServer{side: s, backend: s.asDestination().Backend}
}

// keyedMirror is an open mirror with a key.
type keyedMirror struct {
	*features.Sink
	t   *testing.T
	key []stage.QueryColumn

	constraints func(context.Context) (features.Constraints, error)
}

// openMirror opens a table with a key such as "a:int64,b:string".
func (s mirrorServer) openMirror(table, key string, more map[string]any) keyedMirror {
	m := keyedMirror{t: s.t}
	columns, err := columnar.ParseColumns(key)
	must(s.t, err)
	source := stage.SourceTable{Name: table}
	for _, c := range columns {
		source.PrimaryKey = append(source.PrimaryKey, c.Name)
		m.key = append(m.key, stage.QueryColumn{Name: c.Name, Kind: c.Type.Kind})
	}

	options := map[string]any{"table": table, "mode": "upsert", "changes": true}
	maps.Copy(options, more)
	at, err := s.backend.Expand(s.url, options, 0)
	must(s.t, err)
	at, err = s.backend.TableSets.Member(at, "{table}", source)
	must(s.t, err)
	at.Spool = s.t.TempDir()
	m.constraints = func(ctx context.Context) (features.Constraints, error) {
		return s.backend.Tables.(features.ConstraintFinder).Constraints(ctx, at)
	}

	m.Sink, err = features.Open(s.t.Context(), s.backend, at, true)
	must(s.t, err)
	s.t.Cleanup(func() { must(s.t, m.Close()) })
	return m
}

func (m keyedMirror) scan(after []byte, limit int) (keys []string, next []byte, err error) {
	next, err = m.Mirror.ScanKeys(m.t.Context(), stage.KeyScan{Key: m.key, After: after, Limit: limit}, func(key [][]byte) error {
		keys = append(keys, fmt.Sprintf("%s", key))
		return nil
	})
	return keys, next, err
}

// scanEach returns the keys of a small table, each from a scan of its own, or "unsearchable".
func (m keyedMirror) scanEach() string {
	var all []string
	var after []byte
	for range 10 {
		keys, next, err := m.scan(after, 1)
		if errors.Is(err, stage.ErrUnsearchable) {
			return "unsearchable"
		}
		must(m.t, err)

		all = append(all, keys...)
		if next == nil {
			break
		}
		after = next
	}
	return strings.Join(all, "")
}

type keyTypeCase struct{ declared, kind, values, want string }

func (s mirrorServer) checkKeyTypes(cases []keyTypeCase) {
	for i, c := range cases {
		table := fmt.Sprint("k", i)
		s.query(fmt.Sprintf("CREATE TABLE %s (k %s PRIMARY KEY); INSERT INTO %[1]s VALUES %[3]s", table, c.declared, c.values))
		if got := s.openMirror(table, "k:"+c.kind, nil).scanEach(); got != c.want {
			s.t.Errorf("%s: got %s, want %s", c.declared, got, c.want)
		}
	}
}

func TestPostgresKeyScanner(t *testing.T) {
	t.Parallel()
	s := newMirrorServer(t, onPostgres)
	s.query("CREATE TYPE mood AS ENUM ('z', 'a')")
	s.checkKeyTypes([]keyTypeCase{
		{`text COLLATE "und-x-icu"`, "string", "(''), ('a'), ('B'), ('c')", "[][a][B][c]"},
		{"char(3)", "string", "('a'), ('ab'), ('b')", "[a  ][ab ][b  ]"},
		{"mood", "string", "('z'), ('a')", "[z][a]"},
		{"numeric", "string", "(9.0), (10.00), ('NaN')", "[9.0][10.00][NaN]"},
		{"inet", "string", "('192.0.2.9'), ('192.0.2.10')", "[192.0.2.9][192.0.2.10]"},
		{"timestamptz", "timestamptz", "('-infinity'), ('2024-01-01 09:00+09')", "[-infinity][2024-01-01 00:00:00]"},
		{"interval", "string", "('1 day')", "unsearchable"},
	})

	s.checkUnique(map[string]bool{
		"CREATE UNIQUE INDEX ON TABLE_NAME (lower(k))":       true,
		"CREATE UNIQUE INDEX ON TABLE_NAME (v) INCLUDE (k)":  true,
		"ALTER TABLE TABLE_NAME ADD EXCLUDE (v WITH =)":      true,
		"CREATE UNIQUE INDEX ON TABLE_NAME (k) WHERE v > 10": false,
	})
	s.checkPages()
	s.checkNewOrder("ALTER TABLE reordered ALTER k TYPE text")

	s.query(`CREATE TABLE parted (k int PRIMARY KEY, v int) PARTITION BY RANGE (k); CREATE TABLE leaf PARTITION OF parted DEFAULT;
		ALTER TABLE leaf ADD UNIQUE (v), ADD FOREIGN KEY (v) REFERENCES k3; INSERT INTO parted VALUES (1), (2)`)
	m := s.openMirror("parted", "k:int64", nil)
	got, err := m.constraints(t.Context())
	if keys := m.scanEach(); err != nil || !got.ForeignKey || !got.Unique || keys != "[1][2]" {
		t.Errorf("a partitioned table has the keys %s and %+v, %v", keys, got, err)
	}
}

func TestBinlogKeyScanner(t *testing.T) {
	t.Parallel()
	s := newMirrorServer(t, onMariaDB)
	s.checkKeyTypes([]keyTypeCase{
		{"varchar(9) COLLATE utf8mb4_unicode_ci", "string", "(''), ('á'), ('B'), ('c')", "[][á][B][c]"},
		{"varchar(9) COLLATE latin1_swedish_ci", "string", "('é'), ('Z'), ('å'), ('ö')", "[é][Z][å][ö]"},
		{"bit(9)", "uint64", "(9), (10), (300)", "[9][10][300]"},
		{"year", "int16", "(1999), (2024)", "[1999][2024]"},
		{"time", "time", "('-10:00'), ('-09:00'), ('99:00'), ('100:00')", "[-10:00:00][-09:00:00][99:00:00][100:00:00]"},
		{"decimal(50,1)", "string", "(9), (10)", "[9.0][10.0]"},
		{"enum('z', 'a')", "string", "('z'), ('a')", "unsearchable"},
	})

	s.checkUnique(map[string]bool{"CREATE UNIQUE INDEX prefix ON TABLE_NAME (k(2))": true})
	s.checkPages()
	s.checkNewOrder("ALTER TABLE reordered MODIFY k varchar(9)")
}

// checkUnique takes statements, and whether each adds a constraint that distinct keys can violate.
func (s mirrorServer) checkUnique(cases map[string]bool) {
	cases["ALTER TABLE TABLE_NAME ADD UNIQUE (v)"] = true
	cases["ALTER TABLE TABLE_NAME ADD UNIQUE (v, k)"] = false

	tables := 0
	for statement, want := range cases {
		tables++
		table := fmt.Sprint("u", tables)
		s.query(strings.ReplaceAll("CREATE TABLE TABLE_NAME (k varchar(9) PRIMARY KEY, v int);"+statement, "TABLE_NAME", table))

		got, err := s.openMirror(table, "k:string", nil).constraints(s.t.Context())
		if err != nil || got != (features.Constraints{Unique: want}) {
			s.t.Errorf("%s: got %+v, %v", statement, got, err)
		}
	}
}

// checkPages scans several pages. Its visit alters the table, which an open query would block.
func (s mirrorServer) checkPages() {
	s.query(`CREATE TABLE paged (a int, b int, PRIMARY KEY (a, b)); INSERT INTO paged
		WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 140) SELECT x.i, y.i FROM n x, n y`)
	m := s.openMirror("paged", "a:int32,b:int32", nil)

	visited := 0
	after, err := m.Mirror.ScanKeys(s.t.Context(), stage.KeyScan{Key: m.key, Limit: 140*140 - 1}, func(key [][]byte) error {
		if visited == 0 {
			s.query("ALTER TABLE paged ADD v int")
		}
		if fmt.Sprintf("%s", key) != fmt.Sprint([]int{visited/140 + 1, visited%140 + 1}) {
			return fmt.Errorf("key %d is %s", visited, key)
		}
		visited++
		return nil
	})
	must(s.t, err)

	if rest, next, err := m.scan(after, 1); fmt.Sprint(rest) != "[[140 140]]" || next != nil || err != nil {
		s.t.Errorf("the last scan has found %v, %q, %v", rest, next, err)
	}
}

// checkNewOrder turns numbers into text during a series, which moves 10 before the bookmark.
func (s mirrorServer) checkNewOrder(alter string) {
	s.query("CREATE TABLE reordered (k int PRIMARY KEY); INSERT INTO reordered VALUES (9), (10)")
	_, after, err := s.openMirror("reordered", "k:int32", nil).scan(nil, 1)
	must(s.t, err)

	s.query(alter)
	if keys, _, err := s.openMirror("reordered", "k:string", nil).scan(after, 9); len(keys) != 2 || err != nil {
		s.t.Errorf("after a new type, the scan has found %v, %v", keys, err)
	}
}

func TestPostgresConstraintsShareRequests(t *testing.T) { checkConstraintRequests(t, onPostgres) }

func TestBinlogConstraintsShareRequests(t *testing.T) { checkConstraintRequests(t, onMariaDB) }

func checkConstraintRequests(t *testing.T, kind string) {
	t.Parallel()
	const tables, limit = 30, 15 // which allows for a login
	j := newManyTables(t, kind, tables)
	proxy := j.proxy("SOURCE")
	s := mirrorServer{side: j.from, backend: j.from.asDestination().Backend}
	s.url = j.Env["SOURCE"]

	var mirrors []keyedMirror
	for i := range tables {
		mirrors = append(mirrors, s.openMirror(fmt.Sprint("t", i), "id:int32", nil))
	}

	for _, n := range []int{3, tables} {
		before := proxy.Counts().Requests
		must(t, batch.UntilError(t.Context(), n, batch.Width, func(ctx context.Context, i int) error {
			_, err := mirrors[i].constraints(ctx)
			return err
		}))

		requests := proxy.Counts().Requests - before
		t.Logf("%d requests for %d tables", requests, n)
		if requests == 0 || requests > limit {
			t.Errorf("want 1 to %d requests", limit)
		}
	}
}
