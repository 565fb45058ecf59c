//go:build integration

package databases

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/mysql"
)

func newMySQL(t *testing.T) *database {
	db := &database{Workspace: harness.NewWorkspace(t), connector: mysql.Connector(), name: uniqueName(), timestamp: "datetime"}
	db.connect = func(location string) session {
		connector, err := dbconn.MySQL(location)
		check(t, err)
		return sqlSession(t, sql.OpenDB(connector))
	}
	login := "mysql://clink:" + password + "@" + server(t, "MYSQL") + "/"
	db.url, db.session = login+db.name, db.connect(login)
	db.exec("SET sql_mode = 'ANSI_QUOTES'", "CREATE DATABASE "+db.name+" CHARACTER SET utf8mb4", "USE "+db.name)
	t.Cleanup(func() { db.exec("DROP DATABASE " + db.name) })
	return db
}

// mysqlSession returns the ID of a session whose state or statement starts with prefix, or "".
// See dbconn.MySQLProcess for why it does not use information_schema.
func (db *database) mysqlSession(prefix string) (id string) {
	for row := range strings.Lines(db.client("SHOW PROCESSLIST")) {
		if strings.Contains(row, "\t"+db.name+"\t") && strings.Contains(row, "\t"+prefix) {
			id, _, _ = strings.Cut(row, "\t")
		}
	}
	return id
}

func TestMySQL(t *testing.T) { suite(t, newMySQL) }

func TestMySQLTypes(t *testing.T) {
	db := newMySQL(t)
	own := `json | '{"a": 1}' | json`
	if strings.Contains(db.client("SELECT version()"), "MariaDB") {
		own = `json | '{"a": 1}' | string
			uuid | 'f81d4fae-7dec-11d0-a765-00a0c91e6bf6' | string
			inet6 | '2001:db8::1' | string`
	}
	db.checkTypes(own + `
		boolean | -128 | int8
		tinyint unsigned | 255 | uint8
		smallint | -32768 | int16
		smallint unsigned | 65535 | uint16
		mediumint | -8388608 | int32
		mediumint unsigned | 16777215 | uint32
		int | -2147483648 | int32
		int unsigned | 4294967295 | uint32
		bigint | -9223372036854775808 | int64
		bigint unsigned | 18446744073709551615 | uint64
		bit(64) | 0xfedcba9876543210 | uint64 | cast($ AS unsigned)
		float | 16777215 | float32 | cast($ AS double)
		double | 0.30000000000000004 | float64
		decimal(38,10) | -9999999999999999999999999999.9999999999 | decimal(38,10)
		decimal(5,2) unsigned | 999.99 | decimal(5,2)
		decimal(5,2) zerofill | 1.5 | decimal(5,2) | $ + 0
		decimal(3,3) | 0.001 | decimal(3,3)
		decimal(65,30) | 12345678901234567890123456789.5 | decimal(38,9) | cast($ AS decimal(38,9))
		year | 2155 | int16
		date | '1000-01-01' | date
		time(6) | '23:59:59.999999' | time
		datetime(6) | '9999-12-31 23:59:59.999999' | timestamp
		timestamp(6) | '2024-10-27 00:30:00.000001' | timestamptz | concat($, 'Z')
		text | 'é😀, "x"' | string
		varchar(3) CHARACTER SET latin1 | 'é' | string
		char(3) COLLATE utf8mb4_bin | '' | string
		enum('a','b') | 'b' | string
		set('a','b') | 'b,a' | string
		binary(3) | 0xff | binary | to_base64($)
		longblob | '' | binary
		point | point(1, 2) | binary | to_base64($)`)
	db.checkUnfit([][2]string{{"date", "0000-00-00"}, {"date", "2020-00-01"}, {"datetime", "0000-00-00 00:00:00"},
		{"timestamp", "0000-00-00 00:00:00"}, {"time", "-838:59:59"}, {"time", "24:00:00"},
		{"decimal(65,1)", "12345678901234567890123456789012345.5"}}...)
	db.exec("CREATE TABLE flags (a boolean, b bit(1), c bit(16))", "INSERT INTO flags VALUES (1, 0, 12)")
	equal(t, db.export("--from-table", "flags", "--columns", "a:bool,b:bool"), `{"a":true,"b":false}`)
	db.fails(65, "not 0 or 1", "--query", "SELECT 2 AS a", "--columns", "a:bool")
	equal(t, db.export("--query", "SELECT max(c) AS m, sum(a) AS s, 1/4 AS q FROM flags"), `{"m":12,"s":1,"q":0.2500}`)
	equal(t, db.export("--query", "SELECT coalesce(c, c) AS m, (SELECT c FROM flags) AS s, NULL AS n FROM flags"), `{"m":12,"s":12,"n":null}`)
}

func TestMySQLInterrupted(t *testing.T) {
	db := newMySQL(t)
	db.fill(30_000)
	for _, kill := range []string{"KILL QUERY ", "KILL CONNECTION "} {
		db.checkInterrupted(func() {
			db.exec(kill + db.mysqlSession("SELECT a.id"))
		})
	}
	db.checkCutConnection(server(t, "MYSQL"), "?ssl-mode=DISABLED")
}

func TestMySQLIgnoresServerDefaults(t *testing.T) {
	db := newMySQL(t)
	db.exec("SET GLOBAL sql_select_limit = 10", "SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED")
	defer db.exec("SET GLOBAL sql_select_limit = DEFAULT", "SET GLOBAL TRANSACTION ISOLATION LEVEL REPEATABLE READ")
	testSnapshot(t, db)
}

func TestMySQLConnections(t *testing.T) {
	db := newMySQL(t)
	user := uniqueName()
	dir := server(t, "MYSQL_DIR")
	db.exec("CREATE TABLE hidden AS SELECT 1 AS id", "CREATE VIEW t AS SELECT * FROM hidden",
		"CREATE USER "+user+" IDENTIFIED BY '"+oddPassword+"'", "GRANT SELECT ON t TO "+user)
	at := "@" + server(t, "MYSQL") + "/" + db.name
	db.checkLogin(0, "mariadb://"+user+":"+oddPassword+at)
	db.checkLogin(64, "mysql://clink:"+oddPassword+at).Says("Access denied")
	db.checkLogin(0, "mysql://clink"+at, "MYSQL_PWD="+password)
	db.checkLogin(0, "mysql://root@/"+db.name+"?socket="+dir+"/primary.sock")
	db.checkLogin(0, db.url+"?ssl-mode=VERIFY_IDENTITY&ssl-ca="+dir+"/ca.pem")
	db.checkLogin(1, db.url+"?ssl-ca="+dir+"/other.pem").Says("certificate")
	otherName := strings.Replace(db.url, "127.0.0.1", "localhost", 1) + "?ssl-ca=" + dir + "/ca.pem"
	db.checkLogin(0, otherName)
	db.checkLogin(1, otherName+"&ssl-mode=VERIFY_IDENTITY").Says("certificate")
	systemCA := "SSL_CERT_FILE=" + dir + "/ca.pem" // unlike a CA file, it vouches only for a name
	db.checkLogin(0, db.url+"?ssl-mode=VERIFY_CA", systemCA)
	db.checkLogin(1, strings.Replace(db.url, "127.0.0.1", "localhost", 1)+"?ssl-mode=VERIFY_CA", systemCA).Says("certificate")
	db.exec("ALTER USER " + user + " REQUIRE X509")
	db.url = "mysql://" + user + ":" + oddPassword + at + "?ssl-cert=" + dir + "/server.pem&ssl-key=" + dir + "/server.key"
	db.window(cursor("id", 0, ""), "", 1) // without the privilege to see replication
}

func TestMySQLLateCommit(t *testing.T) {
	db := newMySQL(t)
	rollbacks := func() string { return db.client("SHOW GLOBAL STATUS LIKE 'Com_rollback'") }
	before := rollbacks()
	db.checkLateCommit(func() bool { return rollbacks() != before })
}

func TestMySQLReplicaCursor(t *testing.T) {
	db, c := newMySQL(t), cursor("at", 0, "")
	db.url = "mysql://clink:" + password + "@" + server(t, "MYSQL_REPLICA") + "/replicated"
	replica, gate := db.connect(db.url), uniqueName()
	db.exec("USE replicated", "DROP TABLE IF EXISTS t", "CREATE TABLE t (id bigint, at timestamp(3))",
		"INSERT INTO t VALUES (1, now() - INTERVAL 1 HOUR)", "CREATE TABLE "+gate+" (id int)")
	// The lock holds up replication until row 2 is several seconds old.
	eventually(t, func() bool { return replica("LOCK TABLES "+gate+" READ") == nil })
	db.exec("INSERT INTO "+gate+" VALUES (1)", "INSERT INTO t VALUES (2, now(3))", "DO sleep(3)")
	position := db.window(c, "", 1)
	check(t, replica("UNLOCK TABLES"))
	eventually(t, func() bool {
		s := db.open(c)
		defer source.Close(s.Snapshot)
		high, err := s.Snapshot.(source.Windowed).Window(t.Context(), position)
		check(t, err)
		return high != position
	})
	db.window(c, position, 2)

	check(t, replica("STOP REPLICA"))
	contains(t, db.windowError(c, position), "replication is not running")
	check(t, replica("START REPLICA"))
}
