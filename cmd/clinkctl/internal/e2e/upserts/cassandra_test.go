//go:build integration

package upserts

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage/cassandra"
)

// cassandraTable is a private table in the keyspace shop.
type cassandraTable struct {
	t       *testing.T
	session *gocql.Session
	name    string
}

func newCassandraTable(t *testing.T) cassandraTable {
	cluster := gocql.NewCluster(service(t, "CASSANDRA"))
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: "clink", Password: password}
	cluster.Keyspace = "shop"
	cluster.ProtoVersion = 4
	cluster.NumConns = 1
	cluster.Metadata.CacheMode = gocql.Disabled
	cluster.Timeout, cluster.ConnectTimeout = time.Minute, time.Minute
	session, err := cluster.CreateSession()
	assertEqual(t, nil, err)
	t.Cleanup(session.Close)
	return cassandraTable{t, session, "t" + strings.ToLower(rand.Text())}
}

// cql runs a statement in which @ stands for the table, and returns its one text column.
func (c cassandraTable) cql(statement string) string {
	c.t.Helper()
	var all []string
	rows := c.session.Query(strings.ReplaceAll(statement, "@", c.name)).Iter()
	for row := ""; rows.Scan(&row); {
		all = append(all, row)
	}
	assertEqual(c.t, nil, rows.Close())
	return strings.Join(all, "\n")
}

func (c cassandraTable) target() target {
	return target{backend: "cassandra", address: service(c.t, "CASSANDRA"), flags: []string{"--table", c.name, "--create-table"},
		url: func(address string) string {
			return "cassandra://clink:" + password + "@" + address + "/shop?direct=true"
		},
		names: [2]string{c.name, "shop." + strings.ToUpper(c.name)},
		exec:  func(statement string) { c.cql(statement) },
		ids:   func() []int64 { return integers(c.t, strings.Fields(c.cql("SELECT toJson(id) FROM @"))) },
		rows: func() map[key]string {
			all, rows := map[key]string{}, c.session.Query("SELECT region, id, name FROM "+c.name).Iter()
			for k, name := (key{}), ""; rows.Scan(&k.Region, &k.ID, &name); {
				all[k] = name
			}
			assertEqual(c.t, nil, rows.Close())
			return all
		}}
}

func cassandraFixture(t *testing.T) (cassandraTable, *fixture) {
	t.Parallel()
	c := newCassandraTable(t)
	return c, newFixture(t, c.target())
}

func TestCassandra(t *testing.T) {
	t.Parallel()
	suite(t, func(t *testing.T) target { return newCassandraTable(t).target() })
}

func TestCassandraValues(t *testing.T) {
	c, f := cassandraFixture(t)
	const uuid = `"123e4567-e89b-42d3-a456-426614174000"`
	cases := []struct{ cql, in, stored, bad string }{
		{"ascii", `""`, `""`, `"é"`},
		{"text", `{"a":1}`, `"{\"a\":1}"`, ""},
		{"blob", `"ab"`, `"0x6162"`, ""},
		{"boolean", `true`, `true`, `"maybe"`},
		{"tinyint", `-128`, `-128`, `128`},
		{"smallint", `3.0`, `3`, `3.5`},
		{"bigint", `-9223372036854775808`, `-9223372036854775808`, `9223372036854775808`},
		{"list<varint>", `[0,128,-128,-129,1e20]`, `[0, 128, -128, -129, 100000000000000000000]`, `[null]`},
		{"decimal", `-0.10`, `-0.10`, `".-1"`},
		{"double", `0.1`, `0.1`, ""},
		{"date", `"1969-12-31"`, `"1969-12-31"`, ""},
		{"time", `"01:02:03.123456789"`, `"01:02:03.123456789"`, ""},
		{"timestamp", `"1970-01-01T00:59:59.999000+01:00"`, `"1969-12-31 23:59:59.999Z"`, `"2026-01-01 00:00:00.0001"`},
		{"uuid", uuid, uuid, ""},
		{"timeuuid", `null`, `null`, uuid},
		{"inet", `"::1"`, `"0:0:0:0:0:0:0:1"`, `"host"`},
		{"list<int>", `[]`, `null`, ""},
		{"frozen<set<int>>", `[2,-1,2]`, `[-1, 2]`, ""},
		{"map<int, blob>", `{"10":"YQ==","9":""}`, `{"9": "0x", "10": "0x61"}`, ""},
		{"@_type", `{"b":[1,"x"]}`, `{"a": null, "b": [1, "x"]}`, `{"c":1}`},
		{"vector<float, 2>", `[1,0.5]`, `[1.0, 0.5]`, `[1]`},
	}
	var columns, row string
	for i, v := range cases {
		columns, row = columns+fmt.Sprintf("c%d %s, ", i, v.cql), row+fmt.Sprintf(`,"c%d":%s`, i, v.in)
	}
	c.cql("CREATE TYPE @_type (a int, b tuple<int, text>)")
	c.cql("CREATE TABLE @ (region text, id int, " + columns + "PRIMARY KEY (region, id))")
	f.WriteFile("a.ndjson", `{"region":"eu","id":1`+row+"}\n")
	job := f.jobFile("a")
	f.exits(0, append([]string{"run"}, job...)...)
	f.Verify(append(job, "--source")...)
	for i, v := range cases {
		assertEqual(t, v.stored, c.cql(fmt.Sprintf("SELECT toJson(c%d) FROM @", i)))
		if v.bad != "" {
			f.WriteFile("bad.ndjson", fmt.Sprintf(`{"region":"eu","id":1,"c%d":%s}`+"\n", i, v.bad))
			f.run(65, "bad").Says(fmt.Sprintf("bad.ndjson:1: column c%d", i), "does not fit")
		}
	}
	f.WriteFile("bad.ndjson", `{"region":"","id":1}`+"\n")
	f.run(65, "bad").Says("is empty")
	verify := append([]string{"verify", "--source"}, job...)
	c.cql("UPDATE @ SET c0 = null WHERE region = 'eu' AND id = 1")
	f.exits(4, verify...).Prints("has other values")
	c.cql("DELETE FROM @ WHERE region = 'eu'")
	f.exits(4, verify...).Prints("is missing")
}

func TestCassandraFloats(t *testing.T) {
	_, f := cassandraFixture(t)
	f.exec("CREATE TABLE @ (region text, id bigint, name text, f float, g double, l list<float>, PRIMARY KEY (region, id))")
	const columns = "--columns=region:string,id:int64,f:int64,g:int64,l:list<int64>"
	for member, column := range map[string]string{`"f":16777217`: "f", `"g":9007199254740993`: "g", `"l":[16777217]`: "l"} {
		f.WriteFile("a.ndjson", `{"region":"eu","id":1,`+member+"}")
		f.run(65, "a", columns).Says("column "+column, "would be rounded")
	}
	f.WriteFile("a.ndjson", `{"region":"eu","id":1,"f":16777216,"g":9007199254740992,"l":[1]}`)
	f.run(0, "a", columns)
	f.WriteFile("b.ndjson", `{"region":"eu","id":1,"f":0.123456789,"l":[0.123456789]}`)
	f.run(0, "b", "--name=text")
}

func TestCassandraCreateTable(t *testing.T) {
	c, f := cassandraFixture(t)
	f.WriteFile("a.ndjson", `{"region":"","id":1.50,"A\"; b?":[1],"at":"1969-12-31T23:59:59.999999Z","s":{"x":1}}`+"\n")
	f.flags = append(f.flags, "--set=sinks.0.cassandra.partition_columns=2", "--set=sinks.0.cassandra.truncate_timestamps=true")
	f.exits(0, append([]string{"doctor"}, f.jobFile("a")...)...)
	const types = "SELECT type FROM system_schema.columns WHERE keyspace_name = 'shop' AND table_name = '@'"
	assertEqual(t, "", c.cql(types))
	f.run(0, "a")
	assertEqual(t, "frozen<list<bigint>>\ntimestamp\ntext\ntext\ntext", c.cql(types))
	assertEqual(t, `{"at": "1969-12-31 23:59:59.999Z", "l": [1], "s": "{\"x\":1}"}`, c.cql(`SELECT JSON at, "A""; b?" AS l, s FROM @`))
}

func TestCassandraEqualKeys(t *testing.T) {
	c, f := cassandraFixture(t)
	c.cql("CREATE TABLE @ (region decimal, id decimal, name text, kept text, s int STATIC, PRIMARY KEY (region, id))")
	c.cql("INSERT INTO @ (region, id, kept) VALUES (10, 1.500, 'kept')")
	c.cql("INSERT INTO @ (region, s) VALUES (2, 2)")
	f.WriteFile("a.ndjson", `{"region":10,"id":1.50,"name":"z"}`+"\n"+`{"region":10,"id":1.5,"name":"a"}`+"\n")
	f.run(0, "a", "--delete-missing", f.batchRows(1))
	assertEqual(t, `{"name": "a", "kept": "kept"}`, c.cql("SELECT JSON name, kept FROM @ WHERE region IN (10, 10.0, 1e1)"))
}

func TestCassandraDecimalPartitionKey(t *testing.T) {
	const create = "CREATE TABLE @ (region decimal, id int, name text, PRIMARY KEY (region, id))"
	row := func(name string) string { return `{"region":1.50,"id":1,"name":"` + name + `"}` + "\n" }
	c, f := cassandraFixture(t)
	c.cql(create)
	c.cql("INSERT INTO @ (region, id, name) VALUES (1.50, 1, 'theirs')")
	f.WriteFile("a.ndjson", row("a"))
	f.run(0, "a")
	f.WriteFile("b.ndjson", row("b"))
	f.run(0, "b", "--on-bad-row=reject", "--rejects-to", f.Path("rejects"))
	assertEqual(t, `{"region": 1.50, "name": "b"}`, c.cql("SELECT JSON region, name FROM @"))

	harness.OnlyRelease(t, harness.Version020, harness.Slim, func(t *testing.T, release harness.Release) {
		c, f := cassandraFixture(t)
		c.cql(create)
		f.WriteFile("a.ndjson", row("a"))
		f.Using(release, func() { f.run(0, "a") })
		f.loseState()
		f.WriteFile("b.ndjson", row("b"))
		f.run(0, "b")
		assertEqual(t, `{"region": 1.5, "name": "b"}`, c.cql("SELECT JSON region, name FROM @"))
	})
}

func TestCassandraRefusals(t *testing.T) {
	c, f := cassandraFixture(t)
	f.snapshot("a", 1, 1)
	f.exits(64, append(f.args("a")[:5], "--table=t", "--set=guarantee=exactly_once")...).Says("only upserts", "effectively_once")
	f.run(64, "a", "--set=guarantee=exactly_once").Says("effectively_once")
	f.flags = nil
	f.run(64, "a", "--table=absent.t").Says(`keyspace "absent" does not exist`)
	f.flags = []string{"--table", c.name}
	f.run(64, "a", "--create-table=false").Says("use --create-table")
	c.cql("CREATE TABLE @ (region text, other int, id counter, name counter STATIC, PRIMARY KEY (region, other))")
	f.run(64, "a").Says("give exactly those", "has counters", "is static")
	c.cql("ALTER TABLE @ WITH gc_grace_seconds = 60")
	f.exits(4, append([]string{"doctor"}, f.jobFile("a")...)...).Prints("has counters", "hold 1m")
	c.cql("CREATE TABLE @_0 (region text, id int, name text, PRIMARY KEY (region, id)) WITH gc_grace_seconds = 0")
	f.flags[1] += "_0"
	f.run(64, "a").Says("gc_grace_seconds")
}

// TestCassandraSecurity is also the test of host discovery.
func TestCassandraSecurity(t *testing.T) {
	c, f := cassandraFixture(t)
	f.snapshot("a", 1, 250)
	f.at("cassandra://"+f.address+"/shop").run(64, "a").Says("authentication failed")
	f.at("cassandra://clink:wrong-"+password+"@"+f.address+"/shop").run(64, "a").Says("authentication failed")
	f.Env["CASSANDRA_PASSWORD"] = password
	secure := "cassandra://clink@" + f.address + "/shop?datacenter=datacenter1&ssl-ca=" + service(t, "CASSANDRA_DIR")
	f.at(secure+"/other.pem").run(64, "a").Says("unknown authority")
	f.at(secure+"/ca.pem&datacenter=typo").run(64, "a").Says(`datacenter "typo"`)
	f.at(secure+"/ca.pem").run(0, "a")
	f.at(secure+"/ca.pem&direct=true").run(0, "a", "--again=1")
	f.assertModel()

	c.cql("CREATE ROLE @ WITH LOGIN = true AND PASSWORD = '" + password + "'")
	c.cql("GRANT ALL ON clinkctl_metadata TO @")
	f.at("cassandra://"+c.name+"@"+f.address+"/shop").run(64, "a", "--again=2").Says("no SELECT permission", "no MODIFY permission")
	f.flags[1] += "_new"
	f.exits(4, append([]string{"doctor"}, f.jobFile("a")...)...).Prints("no CREATE permission")
}

func TestCassandraDeleteMissingReadsAllPages(t *testing.T) {
	_, f := cassandraFixture(t)
	f.snapshot("a", 1, 2100)
	f.run(0, "a")
	f.snapshot("b", 1, 1)
	f.run(65, "b", "--delete-missing")
	f.run(0, "b", "--delete-missing", "--skip-checks")
	f.assertModel()
}

func TestCassandraNoteSizes(t *testing.T) {
	c, f := cassandraFixture(t)
	backend := cassandra.Backend(rand.Reader)
	at, err := backend.Expand(f.url(f.address), map[string]any{"table": c.name, "mode": "upsert", "create_table": true}, 0)
	assertEqual(t, nil, err)
	sink, err := backend.Open(t.Context(), at, true)
	assertEqual(t, nil, err)
	defer sink.Close()
	for _, size := range []int{0, 1 << 20, 17<<20 + 1} {
		name, note := fmt.Sprint(".clinkctl/key-", size), make([]byte, size)
		rand.Read(note)
		assertEqual(t, nil, sink.PutNote(t.Context(), name, note))
		if got, err := sink.Note(t.Context(), name); err != nil || !bytes.Equal(got, note) {
			t.Errorf("read %d bytes of %d: %v", len(got), size, err)
		}
	}
}

func TestCassandraKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target { return newCassandraTable(t).target() })
}
