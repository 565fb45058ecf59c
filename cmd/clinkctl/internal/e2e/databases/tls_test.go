//go:build integration

package databases

import (
	"strings"
	"testing"
)

// checkSinkHostName loads a table through a URL that trusts the system's CAs. The server's certificate
// is for 127.0.0.1 only.
func (db *database) checkSinkHostName(query, dir string) {
	db.Env["SSL_CERT_FILE"] = dir + "/ca.pem"
	db.WriteFile("in.csv", "id\n1\n")
	load := func(url string) []string {
		return []string{"run", "--from", db.Path("in.csv"), "--to", url + query, "--table", "loaded", "--create-table", "--key", "k"}
	}
	db.Wait(db.Start("clinkctl", load(strings.Replace(db.url, "127.0.0.1", "localhost", 1))...)).Exits(1, "").Says("certificate")
	db.Wait(db.Start("clinkctl", load(db.url)...)).Exits(0, "")
}

func TestPostgresSinkChecksHostName(t *testing.T) {
	newPostgres(t).checkSinkHostName("?sslmode=verify-ca", server(t, "POSTGRES_DIR"))
}

func TestMySQLSinkChecksHostName(t *testing.T) {
	newMySQL(t).checkSinkHostName("?ssl-mode=VERIFY_CA", server(t, "MYSQL_DIR"))
}
