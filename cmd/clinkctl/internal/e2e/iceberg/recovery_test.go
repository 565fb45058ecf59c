//go:build integration && !slim

package iceberg

import (
	"errors"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// interrupt leaves a run decided but not committed. send delivers its commit request late.
func (f *fixture) interrupt(flags ...string) (send func() int) {
	f.T.Helper()
	held := make(chan func() int, 1)
	f.onCommit(func(w http.ResponseWriter, send func() int) {
		held <- send
		w.WriteHeader(http.StatusGatewayTimeout)
	})
	f.run(3, flags...)
	return <-held
}

func TestLostReply(t *testing.T) {
	// A gateway that retries turns a success into a conflict, which the library then retries too.
	for _, status := range []int{0, http.StatusBadGateway, http.StatusConflict} {
		f := newFixture(t, "rest")
		f.onCommit(func(w http.ResponseWriter, send func() int) {
			send()
			if status == 0 {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(status)
		})
		f.run(0, "--set", "sinks.0.iceberg.properties=[commit.retry.num-retries=4]")
		f.expect(ids+", "+operations, allIDs+" append")
	}
}

func TestLateRequest(t *testing.T) {
	f := newFixture(t, "rest")
	send := f.interrupt()
	f.expect(ids, "[]")
	f.call(0, "resume", f.Token())
	if status := send(); status != http.StatusConflict {
		t.Errorf("the late commit got status %d", status)
	}
	f.expect(ids, allIDs)
}

func TestReceiptOutlivesSnapshot(t *testing.T) {
	f := newFixture(t, "rest")
	f.interrupt()()
	f.python("t.delete()\n" + appendRow + expire)
	f.run(0, "--state", f.Path("other"))
	f.expect(ids+", "+operations, "[8] append")
	// Now the manifest alone must stop the first process.
	f.python(`t.transaction().remove_properties("clinkctl.run.` + f.Token() + `").commit_transaction()`)
	f.call(0, "resume", f.Token())
	f.expect(ids, "[8]")
}

func TestConflictIsRetried(t *testing.T) {
	f := newFixture(t, "rest")
	f.onCommit(func(w http.ResponseWriter, send func() int) {
		f.python(appendRow)
		w.WriteHeader(send())
	})
	f.run(0)
	f.expect(ids, "[0, 1, 2, 3, 4, 5, 8]")
}

func TestConcurrentFirstRuns(t *testing.T) {
	eachCatalog(t, func(t *testing.T, kind string) {
		f := newFixture(t, kind)
		var writers []*harness.Process
		for id := range 4 {
			writers = append(writers, f.Start("clinkctl", f.command(f.other(id, "--commit-wait", "1m")...)...))
		}
		for _, p := range writers {
			f.exits(0, f.Wait(p))
		}
		f.expect(ids+", len(t.snapshots())", "[0, 1, 2, 3] 4")
	})
}

func TestOrphanCleanupBeforeCommit(t *testing.T) {
	for _, deleted := range []string{"data", "data/id=1", "data/.clinkctl", "metadata/.clinkctl"} {
		f := newFixture(t, "rest")
		f.interrupt("--partition-by", "id")
		_, err := os.Stat(f.localPath(deleted))
		check(t, errors.Join(err, os.RemoveAll(f.localPath(deleted))))
		f.call(0, "resume", f.Token())
		f.expect(ids+", check_files(t)", allIDs+" 6")
	}
}

func TestTableEvolvesBeforeCommit(t *testing.T) {
	f := newFixture(t, "rest")
	f.interrupt("--partition-by", "id", "--columns", "id:int32,name:string")
	f.python(`t.update_schema().rename_column("name", "label").update_column("id", types.LongType()).commit()
t.update_spec().add_identity("label").commit()`)
	f.call(0, "resume", f.Token())
	f.expect(ids+`, t.scan(row_filter="id = 4").to_arrow()["label"][0]`, allIDs+" name-4-")
}

func TestRecreatedTable(t *testing.T) {
	f := newFixture(t, "rest")
	f.interrupt()
	f.python("catalog.drop_table(name); catalog.create_table(name, t.schema(), properties=t.properties)")
	f.run(0, f.other(7)...)
	if r := f.Call(production.Wiring(), "resume", f.Token()); r.Code == 0 {
		t.Error("the run finished in another table")
	}
	f.expect(ids, "[7]")
}

func TestOldReplace(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*fixture)
		code      int
		want      string
	}{
		"nothing":   {func(*fixture) {}, 0, allIDs},
		"appends":   {func(f *fixture) { f.python(appendRow); f.run(0, f.other(9)...) }, 0, "[0, 1, 2, 3, 4, 5, 8, 9]"},
		"replace":   {func(f *fixture) { f.run(0, f.other(9, "--mode", "replace")...); f.python(appendRow + expire) }, 0, "[8, 9]"},
		"overwrite": {func(f *fixture) { f.python("t.delete()\n" + appendRow) }, 4, "[8]"},
		"expiry":    {func(f *fixture) { f.python(appendRow + appendRow + expire) }, 4, "[7, 8, 8]"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, "rest")
			f.run(0, f.other(7)...)
			f.interrupt("--mode", "replace")
			c.meanwhile(f)
			r := f.call(c.code, "resume", f.Token())
			if c.code != 0 {
				r.Says("newer commit", "next: clinkctl resolve "+f.Token()+" --all --as lost --reason")
				f.call(0, "resolve", f.Token(), "--all", "--as", "lost", "--reason", "outdated")
			}
			f.expect(ids, c.want)
			if c.code != 0 {
				f.run(0, "--mode", "replace", "--again", "1")
				f.expect(ids, allIDs)
			}
		})
	}
}

func TestReplaceWithALostFileKeepsTheTable(t *testing.T) {
	f := newFixture(t, "rest")
	f.run(0, f.other(7)...)
	f.interrupt("--mode", "replace")

	dirs := f.RunDirs()
	i := slices.IndexFunc(dirs, func(dir string) bool { return f.StateOf(dir).Ended == nil })
	pending := f.StateOf(dirs[i]).Outstanding()
	if len(pending) < 2 {
		t.Fatalf("the run has %d files", len(pending))
	}

	f.call(0, "resolve", f.Token(), pending[0].Name, "--as", "lost", "--reason", "test")
	f.call(0, "resume")
	f.expect(ids, "[7]")
}

func TestOverlappingReplacesInOrder(t *testing.T) {
	f := newFixture(t, "rest")
	older := f.other(7, "--mode", "replace")
	f.interrupt(older...)
	f.interrupt("--mode", "replace")
	f.run(0, older...)
	f.call(0, "resume", f.Token())
	f.expect(ids, allIDs)
}

func TestScatteredPartitionsAreRebuilt(t *testing.T) {
	f := newFixture(t, "rest")
	f.WriteFile("scattered.csv", "id,name\n0,a\n1,b\n2,\n3,c\n4,d\n5,a\n")
	f.flags = []string{"--from", f.Path("scattered.csv"), "--partition-by", "name", "--max-folders", "2", "--checkpoint-rows", "6"}
	f.interrupt()
	check(t, os.RemoveAll(f.localPath("data")))
	f.call(0, "resume", f.Token(), "--rebuild")
	f.expect(ids+", sorted((s.file.partition[0] or '-') * s.file.record_count for s in t.scan().plan_files())", allIDs+" ['-', 'aa', 'b', 'c', 'd']")
}
