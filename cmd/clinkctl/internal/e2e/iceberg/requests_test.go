//go:build integration && !slim

package iceberg

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// lake is a job that upserts the new rows of some tables. With a SQLite catalog, they are stored in an
// in-memory S3 server.
type lake struct {
	shop
	store  *s3test.Server
	tables int
}

func newLake(t *testing.T, kind string, tables int) lake {
	f := newFixture(t, kind)
	l := lake{shop{f, strings.TrimPrefix(f.name, "shop.")}, s3test.New(s3test.Options{Buckets: []string{"lake"}}), tables}
	server := httptest.NewServer(l.store)
	t.Cleanup(server.Close)
	t.Cleanup(l.store.Close)

	f.flags = []string{"--name=lake", "--mode=upsert", "--incremental=cursor", "--cursor=v", "--lag=0s"}
	if kind == "sqlite" {
		f.to += "?warehouse=s3://lake"
		f.flags = append(f.flags, "--set", "sinks.0.s3.endpoint="+server.URL)
	}
	l.inEachTable("create table NAME(id integer primary key not null, v int not null); insert into NAME values (1, 1), (2, 2), (3, 3), (4, 4)")
	return l
}

func (l lake) inEachTable(statement string) {
	for i := range l.tables {
		l.ExecShop(strings.ReplaceAll(statement, "NAME", fmt.Sprint("part", i)))
	}
}

func (l lake) update() { l.inEachTable("update NAME set v = 5 where id = 1") }

func (l lake) doctor(code int) harness.Result {
	l.T.Helper()
	return l.call(code, slices.Concat([]string{"doctor", "--to", l.to, "--table", l.namespace + ".{table}"}, l.ShopFlags(), l.flags)...)
}

// costs returns the number of requests of some commands.
func (l lake) costs() map[string]int {
	var atCatalog atomic.Int64
	l.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		atCatalog.Add(1)
		next.ServeHTTP(w, r)
	})))
	costOf := func(command func()) int {
		atCatalog.Store(0)
		before := len(l.store.Requests())
		command()
		return len(l.store.Requests()) - before + int(atCatalog.Load())
	}
	run := func() { l.run(0) }

	costs := map[string]int{"first": costOf(run)}
	l.update()
	costs["changed"] = costOf(run)
	run() // with the daily maintenance of idle tables
	costs["idle"] = costOf(run)
	costs["doctor"] = costOf(func() { l.doctor(0) })
	return costs
}

func TestRequestsPerTable(t *testing.T) {
	t.Parallel()
	const few, many = 2, 10
	for kind, limits := range map[string]map[string]int{
		"sqlite": {"first": 28, "changed": 29, "idle": 4, "doctor": 24}, // at the storage
		"rest":   {"first": 13, "changed": 9, "idle": 1, "doctor": 5},   // at the catalog
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			small := newLake(t, kind, few).costs()
			large := newLake(t, kind, many).costs()
			for command, limit := range limits {
				// Rounding down allows for the batches that a busy host splits.
				if each := (large[command] - small[command]) / (many - few); each > limit {
					t.Errorf("%s: %d requests per table, want at most %d", command, each, limit)
				}
			}
		})
	}
}

func TestDeniedPrefixStopsRunBeforeDecision(t *testing.T) {
	t.Parallel()
	l := newLake(t, "sqlite", 3)
	l.run(0)
	l.update()

	l.store.Set(s3test.Deny, s3test.On{Verb: s3test.PutObject, Key: "part2/metadata/"})
	published := l.store.Count(s3test.CompleteMultipartUpload)
	l.run(1).Says("part2/metadata", "s3:PutObject")
	if l.store.Count(s3test.CompleteMultipartUpload) != published {
		t.Error("the run has published files")
	}
	l.doctor(4).Prints("part2/metadata")
}

func TestUploadLostAfterItsListing(t *testing.T) {
	t.Parallel()
	l := newLake(t, "sqlite", 2)
	l.store.Set(s3test.Stall, s3test.On{Verb: s3test.CompleteMultipartUpload, Key: "part1/"})
	go func() {
		defer l.store.Release()
		if l.store.AwaitFired(t.Context(), s3test.Stall, 2) != nil {
			return
		}
		l.store.Unset(s3test.Stall)
		for _, u := range l.store.Uploads("lake") {
			if strings.Contains(u.Key, "part1/") {
				l.store.ForgetUpload("lake", u.Key)
			}
		}
	}()
	l.run(4, "--commit-wait=0s").Says("LOST", "part1")
}

func TestTablesCommitConcurrently(t *testing.T) {
	t.Parallel()
	const tables = 3
	l := newLake(t, "rest", tables)

	// No commit is answered until all have arrived, and then the first table's fails.
	var commits atomic.Int64
	arrived := make(chan struct{})
	l.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !bytes.Contains(peek(r), []byte("add-snapshot")) {
			next.ServeHTTP(w, r)
			return
		}
		if commits.Add(1) == tables {
			close(arrived)
		}
		select {
		case <-arrived:
		case <-r.Context().Done():
			t.Error("a table's commit has waited for another's")
		}

		if strings.HasSuffix(r.URL.Path, "/part0") {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	})))
	l.run(3, "--commit-wait=0s").Says("part0")
	l.holds("part0=[] part1=[1, 2, 3, 4] part2=[1, 2, 3, 4]")

	l.intercept.Store(nil)
	l.run(0)
	l.holds("part0=[1, 2, 3, 4] part1=[1, 2, 3, 4] part2=[1, 2, 3, 4]")
	l.name = l.namespace + ".part1"
	l.expect(operations, "append")
}
