//go:build integration && long && linux

package rehearsal_test

import (
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
)

// dialect is what differs between the database families. In a statement, NAME stands for the database
// and for the job's role, which have the same name.
type dialect struct {
	scheme, driver string
	administrator  string // a data source name, with verbs for the address and the database
	listTables     string
	fillLarge      string // inserts the IDs from its first verb to its second
	payload        string // an expression of id, with payloadBytes characters
	readCommitted  string
	reader, writer []string // create the job's role at the source, and at the mirror
	retype         string   // has verbs for a table, a NOT NULL column and its new type
	needsCopy      string   // a migration of events whose effect is not in the log
}

var postgres = dialect{
	scheme:        "postgres",
	driver:        "pgx",
	administrator: "postgres://clink:test-secret@%s/%s?sslmode=disable&default_query_exec_mode=simple_protocol",
	listTables:    "SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1",
	fillLarge:     "INSERT INTO events SELECT id, 0, id %% 1000, PAYLOAD FROM generate_series(%d, %d) id",
	payload:       "repeat(encode(sha512(id::text::bytea) || sha512((-id)::text::bytea), 'hex'), 2)",
	readCommitted: "SET default_transaction_isolation = 'read committed'",
	retype:        "ALTER TABLE %s ALTER %s TYPE %s",
	needsCopy:     "ALTER TABLE events ALTER account TYPE bigint",
	reader: []string{
		"CREATE ROLE NAME LOGIN PASSWORD 'etl-secret'",
		"GRANT SELECT ON ALL TABLES IN SCHEMA public TO NAME",
		"ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO NAME",
	},
	writer: []string{
		"CREATE ROLE NAME LOGIN PASSWORD 'etl-secret'",
		"GRANT CREATE ON SCHEMA public TO NAME",
	},
}

var mysql = dialect{
	scheme:        "mysql",
	driver:        "mysql",
	administrator: "clink:test-secret@tcp(%s)/%s?multiStatements=true",
	listTables:    "SHOW TABLES",
	fillLarge: `SET sql_log_bin = 0; INSERT INTO events SELECT id, 0, id %% 1000, PAYLOAD
		FROM (SELECT %d + (a.id - 1) * 1000 + (b.id - 1) * 10 + c.id - 1 AS id FROM t001 a, t001 b, t001 c WHERE c.id <= 10) n
		WHERE id <= %d ORDER BY id; SET sql_log_bin = 1`,
	payload:       "REPEAT(CONCAT(SHA2(id, 512), SHA2(-id, 512)), 2)",
	readCommitted: "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
	retype:        "ALTER TABLE %s MODIFY %s %s NOT NULL",
	needsCopy:     "ALTER TABLE events ADD created timestamp NULL DEFAULT CURRENT_TIMESTAMP",
	reader: []string{
		"CREATE USER NAME IDENTIFIED BY 'etl-secret'",
		"GRANT SELECT ON NAME.* TO NAME",
	},
	writer: []string{
		"CREATE USER NAME IDENTIFIED BY 'etl-secret'",
		"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX ON NAME.* TO NAME",
	},
}

const (
	payloadBytes = 512
	smallRows    = 100
	fillRows     = 100_000 // in one statement
)

// largeRows returns the number of rows that the table events starts with. Their IDs count from 1.
func largeRows() int { return *megabytes * 1_000_000 / payloadBytes }

// database is an administrator's access to a database.
type database struct {
	dialect
	t             *testing.T
	pool          *sql.DB
	address, name string
}

func newDatabase(t *testing.T, d dialect, address string) *database {
	maintenance := map[string]string{"postgres": "postgres", "mysql": ""}[d.scheme]
	server := openDatabase(t, d, address, maintenance)

	name := fmt.Sprintf("%s%d", strings.ToLower(t.Name()), os.Getpid())
	server.exec("CREATE DATABASE " + name)
	return openDatabase(t, d, address, name)
}

func openDatabase(t *testing.T, d dialect, address, name string) *database {
	pool, err := sql.Open(d.driver, fmt.Sprintf(d.administrator, address, name))
	must(t, err)
	t.Cleanup(func() { _ = pool.Close() })

	return &database{dialect: d, t: t, pool: pool, address: address, name: name}
}

// newShop creates the source: the small tables t001 to t299, the large table events, and a role that can read them.
func newShop(t *testing.T, d dialect, address string) *database {
	db := newDatabase(t, d, address)
	for i := 1; i <= smallTables; i++ {
		db.exec(createSmallTable(smallTable(i))...)
	}

	db.exec("CREATE TABLE events (id bigint PRIMARY KEY, version int NOT NULL, account int NOT NULL, payload varchar(600) NOT NULL)")
	for first := 1; first <= largeRows(); first += fillRows {
		last := min(first+fillRows-1, largeRows())
		db.exec(fmt.Sprintf(db.fillLarge, first, last))
	}

	db.exec(db.reader...)
	return db
}

func smallTable(number int) string { return fmt.Sprintf("t%03d", number) }

func createSmallTable(name string) []string {
	rows := make([]string, smallRows)
	for i := range rows {
		rows[i] = fmt.Sprintf("(%d, 0, %[1]d, 'note %[1]d', %[1]d.25, '2026-11-30')", i+1)
	}

	return []string{
		"CREATE TABLE " + name + " (id bigint PRIMARY KEY, version int NOT NULL, quantity int NOT NULL, note varchar(40), price decimal(10, 2), placed date)",
		"INSERT INTO " + name + " VALUES " + strings.Join(rows, ", "),
	}
}

// expand replaces NAME and PAYLOAD in a statement.
func (db *database) expand(statement string) string {
	return strings.NewReplacer("NAME", db.name, "PAYLOAD", db.payload).Replace(statement)
}

func (db *database) exec(statements ...string) {
	db.t.Helper()
	for _, statement := range statements {
		if _, err := db.pool.Exec(db.expand(statement)); err != nil {
			db.t.Fatalf("%.200s: %v", statement, err)
		}
	}
}

// scan calls visit with the text of each row of a result. The row is valid only during the call.
func (db *database) scan(query string, visit func(row []sql.RawBytes)) (columns []string) {
	db.t.Helper()
	rows, err := db.pool.Query(query)
	if err != nil {
		db.t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()

	columns, err = rows.Columns()
	must(db.t, err)
	row := make([]sql.RawBytes, len(columns))
	targets := make([]any, len(columns))
	for i := range row {
		targets[i] = &row[i]
	}

	for rows.Next() {
		must(db.t, rows.Scan(targets...))
		visit(row)
	}
	must(db.t, rows.Err())
	return columns
}

// values returns the first column of a result.
func (db *database) values(query string) (values []string) {
	db.t.Helper()
	db.scan(query, func(row []sql.RawBytes) { values = append(values, string(row[0])) })
	return values
}

// jobURL returns the URL with which the job's role reaches the database at another address.
func (db *database) jobURL(address string) string {
	u := url.URL{Scheme: db.scheme, User: url.UserPassword(db.name, "etl-secret"), Host: address, Path: db.name}
	if *networkTimeout != "" {
		u.RawQuery = "network_timeout=" + *networkTimeout
	}
	return u.String()
}
