//go:build integration

package upserts

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// redisTable is a private key prefix. It contains glob characters.
type redisTable struct {
	*redis.Client
	t          *testing.T
	id, prefix string
}

func newRedisTable(t *testing.T) redisTable {
	client, id := redis.NewClient(&redis.Options{Addr: service(t, "REDIS"), Password: password, DB: 3, Protocol: 2, ReadTimeout: time.Minute}), rand.Text()
	t.Cleanup(func() { client.Close() })
	return redisTable{client, t, id, id + ":[t]"}
}

// do returns a command's reply as text.
func (r redisTable) do(args ...any) string {
	r.t.Helper()
	reply, err := r.Do(r.t.Context(), args...).Result()
	if err != nil {
		r.t.Fatal(args, err)
	}
	return fmt.Sprint(reply)
}

func (r redisTable) target(value string) target {
	return target{backend: "redis", address: r.Options().Addr, flags: []string{"--table", r.prefix, "--set=sinks.0.redis.value=" + value},
		url:   func(address string) string { return "redis://:" + password + "@" + address + "/3" },
		names: [2]string{r.prefix, r.prefix},
		ids: func() []int64 {
			return integers(r.t, strings.Fields(strings.Trim(strings.ReplaceAll(r.do("KEYS", r.id+"*"), r.prefix+":", ""), "[]")))
		},
		rows: func() map[key]string {
			// One script, because a killed run's last batch may still be on its way.
			const dump = `local all = {}
				for _, key in ipairs(redis.call('KEYS', ARGV[1])) do
					all[key] = ARGV[2] == 'json' and cjson.decode(redis.call('GET', key)).name or ARGV[2] == 'hash' and redis.call('HGET', key, 'name') or ''
				end
				return cjson.encode(all)`
			var names map[string]string
			assertEqual(r.t, nil, json.Unmarshal([]byte(r.do("EVAL", dump, 0, r.id+"*", value)), &names))
			rows := map[key]string{}
			for k, name := range names {
				region, id, _ := strings.Cut(strings.TrimPrefix(k, r.prefix+":"), ":")
				region, err := url.PathUnescape(region)
				assertEqual(r.t, nil, err)
				n, err := strconv.ParseInt(id, 10, 64)
				assertEqual(r.t, nil, err)
				rows[key{region, n}] = name
			}
			return rows
		}}
}

func redisFixture(t *testing.T, value string) (redisTable, *fixture) {
	t.Parallel()
	r := newRedisTable(t)
	return r, newFixture(t, r.target(value))
}

func TestRedis(t *testing.T) {
	t.Parallel()
	suite(t, func(t *testing.T) target { return newRedisTable(t).target("json") })
}

func TestRedisHash(t *testing.T) {
	t.Parallel()
	suite(t, func(t *testing.T) target { return newRedisTable(t).target("hash") })
}

func TestRedisValues(t *testing.T) {
	for value, read := range map[string][2]string{
		"json": {"GET", `{"region":"a:%3A","id":1.50,"tags":["x"],"empty":"","none":null}`},
		"hash": {"HGETALL", `[region a:%3A id 1.50 tags ["x"] empty ]`},
	} {
		t.Run(value, func(t *testing.T) {
			r, f := redisFixture(t, value)
			f.flags = append(f.flags, "--columns=region:string,id:decimal(5,2),tags:list<string>,empty:string,none:string")
			k := r.prefix + ":a%3A%253A:1.5"
			r.do("LPUSH", k, "another type")
			f.WriteFile("a.ndjson", `{"region":"a:%3A","id":1.5,"tags":["x"],"empty":"","__row_kind":"insert"}`+"\n")
			f.run(0, "a", "--set=sinks.0.redis.ttl=24h")
			assertEqual(t, read[1], r.do(read[0], k))
			assertEqual(t, 24*time.Hour, r.TTL(t.Context(), k).Val().Round(time.Hour))
			assertEqual(t, "-1", r.do("TTL", "_clinkctl:"+r.prefix))
			f.run(0, "a", "--again=1")
			assertEqual(t, "-1", r.do("TTL", k))
		})
	}
}

func TestRedisKeyKeepsItsText(t *testing.T) {
	upsert := func(f *fixture, key, csv string) {
		f.WriteFile("in.csv", csv)
		args := f.args(key, "--name=job")
		args[2] = f.Path("in.csv")
		f.exits(0, args...)
	}
	r, f := redisFixture(t, "json")
	upsert(f, "a", "region,id\neu,7\n")
	upsert(f, "b", "region,id\neu,1.10\neu,1.1\n")
	upsert(f, "c", "region,id\neu,2.50\neu,2.x\n")
	upsert(f, "d", "region,id,__row_kind\neu,1.10,delete\neu,2.50,delete\n")
	upsert(f, "e", "region,id,__row_kind\neu,7,delete\neu,2.x,delete\n")
	assertEqual(t, "["+r.prefix+":eu:1.1]", r.do("KEYS", r.id+"*"))

	harness.OnlyRelease(t, harness.Version020, harness.Slim, func(t *testing.T, release harness.Release) {
		r, f := redisFixture(t, "json")
		f.Using(release, func() { upsert(f, "a", "region,id\neu,1.50\neu,2.50\n") })
		upsert(f, "b", "region,id\neu,7\n")
		upsert(f, "c", "region,id,__row_kind\neu,1.50,delete\neu,7,delete\neu,0.125,delete\n")
		assertEqual(t, "["+r.prefix+":eu:2.5]", r.do("KEYS", r.id+"*"))
	})
}

func TestRedisVerify(t *testing.T) {
	for _, value := range []string{"json", "hash"} {
		t.Run(value, func(t *testing.T) {
			r, f := redisFixture(t, value)
			f.snapshot("a", 1, 3)
			job := append(f.jobFile("a"), "--set=sinks.0.redis.ttl=24h")
			f.exits(0, append([]string{"doctor"}, job...)...)
			assertEqual(t, "[]", r.do("KEYS", "*"+r.id+"*"))
			f.exits(0, append([]string{"run"}, job...)...)
			verify := append([]string{"verify", "--source"}, job...)
			r.do("DEL", r.prefix+":a%3Ab:1")
			f.exits(4, verify...).Prints("is missing")
			r.do("SET", r.prefix+":a%3Ab:2", "{}")
			f.exits(4, verify...).Prints("has other values")
			r.do("HDEL", "_clinkctl:"+r.prefix, "receipt/"+f.Token())
			f.exits(4, append([]string{"verify"}, job...)...)
		})
	}
}

func TestRedisDeleteMissingKeepsOtherKeys(t *testing.T) {
	r, f := redisFixture(t, "json")
	f.snapshot("a", 1, 1300) // more than one command of the script takes
	f.run(0, "a")
	f.assertModel()
	others := []any{r.id + ":t:eu:1", r.prefix + ":eu:1:cart", r.prefix + ":count", r.prefix + ":eu:list"}
	r.do("MSET", others[0], 1, others[1], 1, others[2], 1)
	r.do("LPUSH", others[3], 1)
	f.snapshot("b", 1, 2)
	f.run(65, "b", "--delete-missing")
	f.run(0, "b", "--delete-missing", "--skip-checks")
	assertEqual(t, "4", r.do(append([]any{"DEL"}, others...)...))
	f.assertModel()
}

func TestRedisStream(t *testing.T) {
	r, f := redisFixture(t, "hash")
	f.WriteFile("a.csv", "id,name\n1,first\n1,second\n2,third\n3,\n")
	args := []string{"run", "--from", f.Path("a.csv"), "--to", f.url(f.proxy.Addr), "--table", r.prefix, "--key=a", f.batchRows(1)}
	f.exits(64, append(args, "--set=sinks.0.redis.ttl=1h")...).Says("needs --mode upsert")
	f.exits(64, append(args, "--set=guarantee=exactly_once")...).Says("at_least_once")
	r.do("SET", r.prefix, 1)
	f.exits(64, args...).Says("not a stream")
	r.do("DEL", r.prefix)
	f.killAt("second", args...)
	p, action := f.pause("third", args...)
	action <- tcpproxy.DropReply
	f.ends(0, p).Prints("at least once")
	f.WriteFile("a.csv", "id\n4\n")
	f.exits(0, append(args, "--again=1", "--name=json", "--set=sinks.0.redis.value=json")...)
	var entries []any
	for _, entry := range r.XRange(t.Context(), r.prefix, "-", "+").Val() {
		entries = append(entries, entry.Values)
	}
	assertEqual(t, `[map[id:1 name:first] map[id:1 name:second] map[id:2 name:third] map[id:3] map[json:{"id":4}]]`, fmt.Sprint(entries))
}

// at sends later runs to a fixed URL.
func (f *fixture) at(url string) *fixture {
	f.url = func(string) string { return url }
	return f
}

func TestRedisSecurity(t *testing.T) {
	r, f := redisFixture(t, "json")
	f.snapshot("a", 1, 2)
	f.at("redis://"+f.address).run(64, "a").Says("authentication failed")
	f.at("redis://:wrong-"+password+"@"+f.address).run(64, "a").Says("authentication failed")
	r.do("ACL", "SETUSER", r.id, "on", ">"+password, "~"+r.id+":*", "~_clinkctl:"+r.id+"*", "+select", "+eval", "+evalsha", "+hget", "+hset", "+hkeys")
	f.Env["REDISCLI_AUTH"] = password
	secure := fmt.Sprintf("rediss://%s@%s/3?ssl-cert=%s/server.pem&ssl-key=%[3]s/server.key&ssl-ca=%[3]s/", r.id, service(t, "REDIS_TLS"), service(t, "REDIS_DIR"))
	f.at(secure+"other.pem").run(64, "a").Says("unknown authority")
	f.at(secure+"ca.pem").run(64, "a").Says("may not run DEL", "MSET")
	r.do("ACL", "SETUSER", r.id, "+del", "+mset")
	f.run(0, "a", "--verbose").Prints("appendonly is unknown")
	f.assertModel()
}

func TestRedisCluster(t *testing.T) {
	r, f := redisFixture(t, "json")
	f.snapshot("a", 1, 2)
	f.at("redis://:"+password+"@"+service(t, "REDIS_CLUSTER")).run(64, "a").Says("Redis Cluster", "--table '{customers}'")
	for _, node := range []string{"REDIS_CLUSTER", "REDIS_CLUSTER_OWNER"} {
		r.Client = redis.NewClient(&redis.Options{Addr: service(t, node), Password: password, Protocol: 2})
		defer r.Close()
		for deadline := time.Now().Add(harness.Timeout); !strings.Contains(r.do("CLUSTER", "INFO"), "cluster_state:ok"); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("the cluster has not formed")
			}
		}
	}
	r.prefix = r.id + "{customers}"
	f = newFixture(t, r.target("json")).at("redis://:" + password + "@" + service(t, "REDIS_CLUSTER"))
	f.snapshot("a", 1, 5)
	f.run(0, "a")
	f.snapshot("b", 4, 9)
	f.run(0, "b", "--delete-missing")
	f.assertModel()
}

// evictedMetadata repeats upserts into a cache that has lost its metadata, during a run and after one.
func evictedMetadata(r redisTable, f *fixture) {
	f.snapshot("cache", 1, 2)
	p, action := f.pause("a%3Ab:2", f.args("cache", f.batchRows(1), "--commit-wait=500ms")...)
	r.do("DEL", "_clinkctl:"+r.prefix)
	action <- tcpproxy.Forward
	f.ends(3, p)
	f.run(3, "cache").Says("abandon --damaged " + f.Token())
	f.Env["REDISCLI_AUTH"] = password
	f.exits(0, "abandon", "--damaged", f.Token(), "--reason=evicted")
	for range 2 {
		f.run(0, "cache", "--verbose").Prints("and eviction (maxmemory-policy is allkeys-lru)")
		f.assertModel()
		r.do("DEL", "_clinkctl:"+r.prefix, r.prefix+":a%3Ab:1")
	}
	f.snapshot("full", 1, 2)
}

func TestRedisKeepsStrings(t *testing.T) {
	r, f := redisFixture(t, "json")
	const row = `{"region":"eu","id":1,"at":"2026-01-01T10:00:00+02:00","more":{"times":["10:00:00.50"]}}`
	f.WriteFile("a.ndjson", row)
	f.run(0, "a", "--set=source.ndjson.strings=keep")
	assertEqual(t, row, r.do("GET", r.prefix+":eu:1"))
}

func TestRedisServerSettings(t *testing.T) {
	t.Parallel()
	r := newRedisTable(t)
	r.Client = redis.NewClient(&redis.Options{Addr: service(t, "REDIS_EVICTING"), Password: password, ReadTimeout: time.Minute})
	defer r.Close()
	r.do("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	f := newFixture(t, r.target("hash"))
	f.at("redis://:"+password+"@"+f.proxy.Addr).snapshot("full", 1, 2)
	f.exits(64, "run", "--from", f.Path("full.ndjson"), "--to", f.url(""), "--table", r.prefix).Says("allkeys-lru")
	f.exits(0, append([]string{"doctor"}, f.jobFile("full")...)...).Prints("allkeys-lru", "appendonly is off")
	evictedMetadata(r, f)

	r.do("CONFIG", "SET", "maxmemory-policy", "noeviction")
	p, action := f.pause("a%3Ab:1", f.args("full")...)
	r.do("CONFIG", "SET", "maxmemory", "1")
	action <- tcpproxy.Forward
	f.ends(4, p).Says("OOM")
	r.do("CONFIG", "SET", "maxmemory", "64mb")
	f.run(0, "full", "--verbose").Prints("barring a Redis crash (appendonly is off)")
	f.assertModel()
}

func TestRedisVerifiesACursor(t *testing.T) {
	for _, value := range []string{"json", "hash"} {
		t.Run(value, func(t *testing.T) {
			r, f := redisFixture(t, value)
			f.ExecShop("CREATE TABLE t (id int PRIMARY KEY, name text); INSERT INTO t VALUES (1, 'a'), (2, 'b')")
			job := append([]string{"--from", "sqlite://" + f.Path("shop.db"), "--from-table=t", "--cursor=id", "--lag=0s",
				"--select=*, {run} AS loaded_by", "--to", f.url(f.address), "--mode=upsert"}, f.flags...)
			verify := append([]string{"verify", "--source"}, job...)
			f.exits(0, append([]string{"run"}, job...)...)
			f.exits(0, verify...).Prints("not compared: loaded_by")
			f.ExecShop("UPDATE t SET name = 'c' WHERE id = 2")
			r.do("DEL", r.prefix+":1")
			f.exits(4, verify...).Prints("1 missing (1), 1 altered (2)")
		})
	}
}

func TestRedisKeyTypes(t *testing.T) {
	everyKeyType(t, func(t *testing.T) target {
		r := newRedisTable(t)
		at := r.target("hash")
		at.ids = func() (ids []int64) {
			for _, key := range r.Keys(t.Context(), r.id+"*").Val() {
				ids = append(ids, integers(t, []string{r.do("HGET", key, "id")})...)
			}
			return ids
		}
		return at
	})
}
