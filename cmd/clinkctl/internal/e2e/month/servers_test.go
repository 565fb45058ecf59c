//go:build integration && long && unix

package month_test

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/internal/testenv/awstest"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// servers holds the month's databases and bucket. Commands reach them through proxies, at which the test
// can hold a request while it sends a signal.
type servers struct {
	shop, reports     *database
	bucket, bucketDir string
	postgres, s3      *tcpproxy.Proxy
}

func (m *month) connect() {
	t := m.T
	name := "month" + strings.ToLower(rand.Text()[:8])

	m.servers = &servers{
		shop:      createDatabase(t, name+"_shop"),
		reports:   createDatabase(t, name+"_reports"),
		bucket:    name,
		bucketDir: filepath.Join(setting(t, "S3_DATA"), name),
		postgres:  tcpproxy.Start(t, "127.0.0.1:0", setting(t, "POSTGRES")),
		s3:        tcpproxy.Start(t, "127.0.0.1:0", strings.TrimPrefix(setting(t, "S3"), "http://")),
	}
	must(t, os.Mkdir(m.bucketDir, 0o700))
	t.Cleanup(func() { must(t, os.RemoveAll(m.bucketDir)) })

	must(t, awstest.Isolate(setting(t, "S3_ACCESS_KEY"), setting(t, "S3_SECRET_KEY")))
	m.Env["AWS_ENDPOINT_URL"] = "http://" + m.s3.Addr
	m.Env["AWS_REGION"] = "us-east-1"
	m.Env["SHOP"] = databaseURL(m.postgres.Addr, m.shop.name)
	m.Env["REPORTS"] = databaseURL(m.postgres.Addr, m.reports.name)
	m.Env["HOME"] = m.Dir   // for DuckDB's extension and secret
	m.Env["TMPDIR"] = m.Dir // for what a killed command leaves behind
}

// database is the test's own connection to a database.
type database struct {
	t    *testing.T
	name string
	conn *pgconn.PgConn
}

func databaseURL(address, name string) string {
	return "postgres://clink:test-secret@" + address + "/" + name + "?sslmode=disable"
}

func openDatabase(t *testing.T, name string) *database {
	conn, err := pgconn.Connect(t.Context(), databaseURL(setting(t, "POSTGRES"), name))
	must(t, err)
	t.Cleanup(func() { must(t, conn.Close(context.Background())) })

	d := &database{t, name, conn}
	d.query("SET lock_timeout = '10s'") // no reader or writer may have to wait for a dead job
	return d
}

func createDatabase(t *testing.T, name string) *database {
	openDatabase(t, "postgres").query("CREATE DATABASE " + name)
	return openDatabase(t, name)
}

// query returns the first column of the last statement's result.
func (d *database) query(statements string) (values []string) {
	d.t.Helper()
	results, err := d.conn.Exec(d.t.Context(), statements).ReadAll()
	if err != nil {
		d.t.Fatalf("%s: %v", statements, err)
	}

	for _, row := range results[len(results)-1].Rows {
		values = append(values, string(row[0]))
	}
	return values
}
