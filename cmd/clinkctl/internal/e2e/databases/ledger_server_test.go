//go:build integration

package databases

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
)

func TestPostgresLedgerKills(t *testing.T) {
	t.Parallel()
	db := newPostgres(t)
	killLedger(db, &ledgerFiles{database: db})
}

func TestMySQLLedgerKills(t *testing.T) {
	t.Parallel()
	db := newMySQL(t)
	killLedger(db, &ledgerFiles{database: db})
}

func TestPostgresLedgerKillsToPostgres(t *testing.T) {
	t.Parallel()
	from, to := newPostgres(t), newPostgres(t)
	from.Env["MIRROR"] = to.url
	killLedger(from, newLedgerMirror(to, postgresTotals(to)))
}

func TestLedgerKillsFromPostgresToMySQL(t *testing.T) {
	t.Parallel()
	from, to := newPostgres(t), newMySQL(t)
	from.Env["MIRROR"] = to.url
	killLedger(from, newLedgerMirror(to, mysqlTotals(to)))
}

// ledgerMirror is a database with the ledger's foreign keys, whose rows each export replaces.
type ledgerMirror struct {
	*database
	mu     sync.Mutex
	query  func() (totals, error)
	latest int64 // the most transfers that a read has seen
	loaded bool  // a read has seen rows
}

// newLedgerMirror creates the tables, and reads them until the test ends.
func newLedgerMirror(db *database, query func() (totals, error)) *ledgerMirror {
	db.exec(ledgerTables...)
	m := &ledgerMirror{database: db, query: query}
	var reader sync.WaitGroup
	reader.Go(func() {
		for ; db.T.Context().Err() == nil && !db.T.Failed(); time.Sleep(2 * time.Millisecond) {
			m.read()
		}
	})
	db.T.Cleanup(reader.Wait)
	return m
}

// read checks that the tables balance and have not gone back, unless they have always been empty.
func (m *ledgerMirror) read() totals {
	m.mu.Lock()
	defer m.mu.Unlock()
	got, err := m.query()
	m.loaded = m.loaded || got["wallets"].rows+got["cards"].rows+got["fees"].rows > 0
	if err != nil || m.loaded && !got.balanced() || got["fees"].rows < m.latest {
		m.T.Errorf("seed %d: after %d transfers, a reader sees %+v, %v", *seed, m.latest, got, err)
	}
	m.latest = got["fees"].rows
	return got
}

// flags names the URL by a variable, from which resume takes the password.
func (m *ledgerMirror) flags(string) []string {
	return []string{"--to", "env:MIRROR", "--table", "{table}", "--mode", "replace"}
}

func (m *ledgerMirror) interrupted() { m.read() }

func (m *ledgerMirror) committed() totals {
	if m.connector.Name == "postgres" {
		equal(m.T, m.client("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"), "")
	}
	return m.read()
}

// totalsQuery is one statement, and so reads from one snapshot. Each row is one text.
func totalsQuery() string {
	var tables []string
	for _, name := range []string{"wallets", "cards", "fees"} {
		tables = append(tables, "SELECT concat_ws(' ', '"+name+"', count(*), count(DISTINCT id), coalesce(sum(amount), 0)) FROM "+name)
	}
	return strings.Join(tables, " UNION ALL ")
}

func (t totals) add(line string) error {
	var name string
	var sum total
	_, err := fmt.Sscan(line, &name, &sum.rows, &sum.ids, &sum.amount)
	t[name] = sum
	return err
}

func postgresTotals(db *database) func() (totals, error) {
	conn, err := pgconn.Connect(db.T.Context(), db.url)
	check(db.T, err)
	db.T.Cleanup(func() { check(db.T, conn.Close(context.Background())) })
	return func() (totals, error) {
		got, result := totals{}, conn.ExecParams(context.Background(), totalsQuery(), nil, nil, nil, nil).Read()
		for _, row := range result.Rows {
			result.Err = errors.Join(result.Err, got.add(string(row[0])))
		}
		return got, result.Err
	}
}

func mysqlTotals(db *database) func() (totals, error) {
	connector, err := dbconn.MySQL(db.url)
	check(db.T, err)
	pool := sql.OpenDB(connector)
	db.T.Cleanup(func() { check(db.T, pool.Close()) })
	return func() (totals, error) {
		rows, err := pool.Query(totalsQuery())
		if err != nil {
			return nil, err
		}
		got := totals{}
		for rows.Next() {
			var line string
			err = errors.Join(err, rows.Scan(&line), got.add(line))
		}
		return got, errors.Join(err, rows.Err(), rows.Close())
	}
}
