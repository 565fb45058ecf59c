//go:build integration && !slim

package iceberg

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestPartitioningOfAnotherWriter(t *testing.T) {
	f := newFixture(t, "rest")
	f.WriteFile("orders.csv", "id,order-date,price,name\n0,2026-01-01,-0.01,éa\n1,2026-01-02,10.65,éb\n")
	f.flags = []string{"--columns", "id:int32,order-date:date,price:decimal(9,2),name:string"}
	f.run(0)
	f.python(`t.update_spec().add_identity("order-date").add_field("price", transforms.TruncateTransform(50)).add_field("name", transforms.TruncateTransform(1)).commit()`)
	f.run(0, "--key", "evolved", "--mode", "append", "--partition-by", "order-date, truncate(50, price), truncate(1,name)")
	f.expect(`check_files(t), t.spec().fields[0].name, len(t.scan(row_filter='"order-date" = \'2026-01-02\' and price > 10.00').to_arrow())`, "3 order-date 2")
	f.run(0, "--key", "replaced", "--mode", "replace")
	f.expect(ids, "[0, 1]")
}

func TestManifestsAreMerged(t *testing.T) {
	const manifests = "len(t.current_snapshot().manifests(t.io))"
	f := newFixture(t, "rest")
	f.WriteFile("orders.csv", "id,name\n0,\"\"\n")
	f.flags = []string{"--columns", "id:int32,name:string", "--partition-by", "id,name", "--set", "sinks.0.iceberg.properties=[commit.manifest.min-count-to-merge=3]"}
	f.run(0)
	f.python(`t.update_schema().update_column("id", types.LongType()).commit()` + "\n" + appendRow)
	f.run(0, "--key", "merges", "--mode", "append")
	f.expect(manifests+`, `+ids+`, len(t.scan(row_filter="id = 0 and name = ''").to_arrow()), "commit.manifest-merge.enabled" in t.properties`, "1 [0, 0, 8] 2 False")
	f.python(`t.transaction().set_properties({"commit.manifest-merge.enabled": "false"}).commit_transaction()` + "\n" + appendRow)
	f.run(0, "--key", "disabled", "--mode", "append")
	f.expect(manifests, "3")
}

func TestReceiptsAreBounded(t *testing.T) {
	const receipts, loads = `sum(name.startswith("clinkctl.run.") for name in t.properties)`, 23
	f := newFixture(t, "sqlite")
	f.WriteFile("orders.csv", "id,name\n0,x\n")
	job := f.jobFile()
	for i := range loads {
		f.call(0, "run", job, "--key", fmt.Sprint(i))
	}
	f.expect(receipts, "21")
	f.call(0, "run", job, "--key", "0", "--state", f.Path("lost"))
	const version = `int(t.metadata_location.split("/")[-1][:5])`
	before := f.python("print(" + version + " + 1)")
	f.call(0, "gc", job, "--yes")
	f.expect(receipts+", "+version+", len(t.scan().to_arrow())", fmt.Sprint("1 ", before, " ", loads))
}

// The catalog answers 409 when a commit to another branch has taken the sequence number.
// Its version 1.10 answers 400.
func TestRaceWithAnotherBranch(t *testing.T) {
	for _, answer := range []int{http.StatusConflict, http.StatusBadRequest} {
		t.Run(fmt.Sprint(answer), func(t *testing.T) {
			f := newFixture(t, "rest")
			f.run(0, f.other(7)...)
			f.python(`t.manage_snapshots().create_branch(t.current_snapshot().snapshot_id, "audit").commit()`)

			status := 0
			f.onCommit(func(w http.ResponseWriter, send func() int) {
				f.python(strings.Replace(appendRow, "}))", `}), branch="audit")`, 1))
				status = send()
				w.WriteHeader(answer)
			})

			f.run(0)
			f.expect(fmt.Sprint(status, ", ", ids), "409 [0, 1, 2, 3, 4, 5, 7]")
		})
	}
}

func TestGatewayErrors(t *testing.T) {
	f := newFixture(t, "rest")
	var requests atomic.Int32
	fail := func(status int, when func(r *http.Request, n int32) bool) {
		requests.Store(0)
		f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if !when(r, requests.Add(1)) {
				next.ServeHTTP(w, r)
				return
			}
			if status == http.StatusTooManyRequests {
				w.Header().Set("Retry-After", "1")
			}
			http.Error(w, "<html>busy</html>", status)
		})))
	}
	fail(http.StatusUnauthorized, func(*http.Request, int32) bool { return true })
	f.run(64).Says("401 Unauthorized", "ICEBERG_TOKEN")

	var commits atomic.Int32
	fail(http.StatusServiceUnavailable, func(r *http.Request, n int32) bool {
		return n == 2 || strings.Contains(string(peek(r)), "add-snapshot") && commits.Add(1) == 1
	})
	f.run(0, "--commit-wait", "1m")
	f.expect(ids, allIDs)

	var first atomic.Int64
	fail(http.StatusTooManyRequests, func(_ *http.Request, n int32) bool {
		first.CompareAndSwap(0, time.Now().UnixMilli())
		if n == 2 && time.Now().UnixMilli()-first.Load() < 1000 {
			t.Error("the request was repeated before Retry-After had passed")
		}
		return n == 1
	})
	f.run(0, f.other(7)...)
}

// Orphan cleanup deletes the IDs of the table's directories, which are older than any run.
func TestDirectoriesLoseTheirIDs(t *testing.T) {
	f := newFixture(t, "rest")
	f.run(0, f.other(7)...)
	data, metadata := f.localPath("data/.clinkctl"), f.localPath("metadata/.clinkctl")
	source := fmt.Sprintf("echo id; seq 0 299999; rm %s/id %s/id; seq 300000 300009", data, metadata)
	f.call(0, "run", "--from-command", source, "--from-format", "csv", "--to", f.to, "--table", f.name, "--key", "k", "--checkpoint-rows", "100000")
	f.expect("len(t.scan().to_arrow())", "300011")
}
