//go:build integration

package bastion

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

var (
	kills        = flag.Int("kills", 4, "nights on which a mirror's process or tunnel is killed")
	everyRequest = flag.Bool("every-request", false, "lose the tunnel at each request, and not only at every third that is about a commit")
)

// TestMirrors reads each server's log and writes to the other server, with both behind the bastion.
func TestMirrors(t *testing.T) {
	for from, to := range map[string]string{"postgres": "mysql", "mysql": "postgres"} {
		t.Run(from, func(t *testing.T) {
			w := newWorkspace(t)
			source := newDatabase(t, from)
			mirror := newDatabase(t, to)
			source.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (0, 0)")
			job := func(address string) []string {
				return []string{"run", "--from", source.url(route(t, address)), "--to", mirror.url(route(t, address)), "--mirror", "--table", "{table}", "--wait", "1m"}
			}
			began := time.Now()
			w.run(job("BASTION")...).Exits(0, "")
			random, took := rand.New(rand.NewPCG(1, 0)), time.Since(began)
			for night := 1; night <= *kills; night++ {
				source.sql(fmt.Sprintf("INSERT INTO t VALUES (%d, 0), (-%[1]d, 0); UPDATE t SET n = n + 1; DELETE FROM t WHERE id = 1 - %[1]d", night))
				victim := w.Start("clinkctl", job("BASTION")...)
				time.Sleep(time.Duration(random.Int64N(int64(took))))
				if night%2 == 0 {
					_ = victim.Cmd.Process.Kill() // it may have finished
				} else {
					killSessions(t)
				}
				w.Wait(victim)
				began = time.Now()
				r := w.run(job("BASTION_OTHER")...).Exits(0, "")
				took = min(time.Since(began), time.Second)
				const rows = "SELECT id, n FROM t ORDER BY id"
				if got, want := mirror.sql(rows), source.sql(rows); got != want {
					t.Fatalf("on night %d, the mirror has\n%s\nwant\n%s\n%s", night, got, want, r.Err)
				}
			}
			w.run(job("BASTION")...).Exits(0, "").Prints("up to date")
			if jobs, _ := filepath.Glob(w.Path("state/tables-*")); len(jobs) != 1 {
				t.Errorf("the state has the jobs %v", jobs)
			}
			t.Log(*kills, "kills")
		})
	}
}

var commitStep = regexp.MustCompile(`(?i)COMMIT|PREPARE TRANSACTION|INSERT INTO \S*clinkctl_`)

// TestLostTunnel lets the server execute a request whose reply can no longer arrive.
func TestLostTunnel(t *testing.T) {
	eachServer(t, func(t *testing.T, db *database) {
		w := newWorkspace(t)
		db.sql("CREATE TABLE t (id int)")
		variants := [][]string{nil}
		if db.scheme == "postgres" {
			variants = append(variants, []string{"--set", "sinks.0.postgres.two_phase=off"})
		}
		id, stride := 0, int32(3)
		if *everyRequest {
			stride = 1
		}
		for _, flags := range variants {
			for step, reached := int32(1), true; reached; step += stride {
				id++
				w.WriteFile("in.csv", fmt.Sprintf("id\n%d\n%[1]d\n", id))
				var seen atomic.Int32
				db.proxy.Intercept(func(request []byte) tcpproxy.Action {
					if (*everyRequest || commitStep.Match(request)) && seen.Add(1) == step {
						killSessions(t)
					}
					return tcpproxy.Forward
				})
				job := append([]string{"run", "--from", w.Path("in.csv"), "--to", db.url(route(t, "BASTION")), "--table", "t", "--key", fmt.Sprint(id)}, flags...)
				r := w.run(job...)
				reached = seen.Load() >= step
				db.proxy.Intercept(nil)
				count := fmt.Sprint("SELECT count(*) FROM t WHERE id = ", id)
				if r.Code == 0 && db.sql(count) != "2" {
					t.Fatalf("at step %d, the run has succeeded with %s rows: %s", step, db.sql(count), r.Err)
				}
				if r.Code == 3 {
					w.run("resume").Exits(0, "") // it has only the stored parameters
				}
				w.run(job...).Exits(0, "")
				if got := db.sql(count); got != "2" {
					t.Fatalf("after step %d, the table has %s rows: %s", step, got, r.Err)
				}
			}
		}
		t.Log(id-len(variants), "lost tunnels")
		if id < 3*len(variants) {
			t.Error("too few steps were found")
		}
	})
}

// killAtCommit leaves a run that has decided, and whose rows have not been committed.
func (w workspace) killAtCommit(db *database, to string) {
	db.sql("CREATE TABLE t (id int)")
	w.WriteFile("in.csv", "id\n1\n")
	victim := make(chan *harness.Process, 1)
	db.proxy.Once(tcpproxy.DropRequest, func(request []byte) bool {
		return strings.Contains(string(request), "COMMIT PREPARED") && (<-victim).Cmd.Process.Kill() == nil
	})
	p := w.Start("clinkctl", "run", "--name", "load", "--from", w.Path("in.csv"), "--to", to, "--table", "t")
	victim <- p
	w.Wait(p)
	db.proxy.Intercept(nil)
}

func TestResumeUsesTheStoredRoute(t *testing.T) {
	w, db := newWorkspace(t), newDatabase(t, "postgres")
	w.killAtCommit(db, db.url(route(t, "BASTION")))
	w.run("resume").Exits(0, "")
	if got := db.sql("SELECT count(*) FROM t"); got != "1" {
		t.Errorf("the table has %s rows", got)
	}
}

func TestStoredRunCannotChooseAnyVariable(t *testing.T) {
	w, db := newWorkspace(t), newDatabase(t, "postgres")
	to := strings.Replace(db.url(route(t, "BASTION")), "DB_PASSWORD_COMMAND", "OTHER", 1)
	w.Env["OTHER"] = "echo test-secret"
	w.killAtCommit(db, to)
	w.Env["OTHER"] = "echo ran >>" + w.Path("log") + "; echo test-secret"
	w.WriteFile("log", "")
	if r := w.run("resume").Says("repeat the job's own command"); r.Code == 0 || w.ReadFile("log") != "" {
		t.Errorf("resume has exited %d, and the command has logged %q", r.Code, w.ReadFile("log"))
	}
	w.run("run", "--name", "load", "--from", w.Path("in.csv"), "--to", to, "--table", "t").Exits(0, "")
	if got := db.sql("SELECT count(*) FROM t"); got != "1" {
		t.Errorf("the table has %s rows", got)
	}
}

func TestSignalEndsABlockedQuery(t *testing.T) {
	eachServer(t, func(t *testing.T, db *database) {
		query, running := "SELECT pg_sleep(600)::text AS s", "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
		if db.scheme == "mysql" {
			query, running = "SELECT SLEEP(600) AS s", "SELECT count(*) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
		}
		w := newWorkspace(t)
		p := w.Start("clinkctl", "run", "--from", db.url(route(t, "BASTION")), "--query", query, "--to", w.Path("out")+"/", "--grace", "1s")
		harness.Eventually(t, func() (bool, string) { return db.sql(running) == "1", "the query has not started" })
		if err := p.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if r := w.Wait(p); r.Code == 0 {
			t.Errorf("the run has succeeded: %s", r.Err)
		}
		harness.Eventually(t, func() (bool, string) { return db.sql(running) == "0", "the server still runs the query" })
	})
}
