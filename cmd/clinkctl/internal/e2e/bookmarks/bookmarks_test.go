//go:build integration

// Package bookmarks_test runs the script of docs/guides/other-sources.md.
package bookmarks_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var kills = flag.Int("kills", 8, "number of runs that are killed for each destination")

func TestMain(m *testing.M) { harness.Main(m, nil) }

// api is a workspace with the guide's script, and the tickets from 1 to last.
type api struct {
	*harness.Workspace
	last    atomic.Int64
	command string
}

func newAPI(t *testing.T) *api {
	a := &api{Workspace: harness.NewWorkspace(t)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.ParseInt(r.FormValue("after_id"), 10, 64)
		limit, _ := strconv.ParseInt(r.FormValue("limit"), 10, 64)
		page := []map[string]any{}
		for id := after + 1; id <= min(a.last.Load(), after+limit); id++ {
			page = append(page, map[string]any{"id": id, "subject": strings.Repeat("x", 400)})
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"tickets": page}) // the client may have been killed
	}))
	t.Cleanup(server.Close)
	guide, err := os.ReadFile("../../../../../docs/guides/other-sources.md")
	if err != nil {
		t.Fatal(err)
	}
	script := regexp.MustCompile("(?s)```python\n(.*?)```").FindSubmatch(guide)[1]
	a.WriteFile("export-tickets", string(script))
	a.command = "python3 " + a.Path("export-tickets")
	a.Env["TICKETS_URL"] = server.URL
	a.Env["no_proxy"] = "127.0.0.1"
	a.Env["TMPDIR"] = a.Dir
	return a
}

func (a *api) start(flags ...string) *harness.Process {
	return a.Start("clinkctl", slices.Concat([]string{"run", "--name", "tickets", "--from-command", a.command,
		"--from-format", "ndjson", "--incremental", "bookmark", "--wait", "1m"}, flags)...)
}

var ticketID = regexp.MustCompile(`(?m)^(?:\{"id": )?(\d+)`)

func (a *api) assertTickets(rows string) {
	a.T.Helper()
	seen := map[string]bool{}
	all := ticketID.FindAllStringSubmatch(rows, -1)
	for _, m := range all {
		seen[m[1]] = true
	}
	if want := int(a.last.Load()); len(all) != want || len(seen) != want {
		a.T.Fatalf("got %d rows with %d IDs, want %d", len(all), len(seen), want)
	}
}

func (a *api) files() (text string) {
	names, _ := filepath.Glob(a.Path("lake/sub*"))
	for _, name := range names {
		text += a.ReadFile("lake/" + filepath.Base(name))
	}
	return text
}

func database() string {
	return "postgres://clink:test-secret@" + os.Getenv("CLINKCTL_TEST_POSTGRES") + "/postgres"
}

func sql(t *testing.T, statement string) string {
	out, err := exec.Command(os.Getenv("CLINKCTL_TEST_POSTGRES_CLIENT"), "-XAtq", database(), "-c", statement).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

func TestKill(t *testing.T) {
	for _, mode := range []string{"files", "append", "upsert"} {
		t.Run(mode, func(t *testing.T) {
			a, table := newAPI(t), fmt.Sprint("tickets_", time.Now().UnixNano())
			flags, rows := []string{"--to", a.Path("lake") + "/", "--checkpoint-rows", "100"}, a.files
			if mode != "files" {
				sql(t, "CREATE TABLE "+table+" (id bigint, subject text)")
				flags = []string{"--to", database(), "--table", table, "--mode", mode}
				rows = func() string { return sql(t, "SELECT id FROM "+table) }
			}
			if mode == "upsert" {
				sql(t, "ALTER TABLE "+table+" ADD PRIMARY KEY (id)")
				flags = append(flags, "--primary-key", "id")
			}
			random, took := rand.New(rand.NewPCG(1, 0)), time.Duration(0)
			for night := range *kills + 1 {
				a.last.Add(1 + random.Int64N(400))
				if night > 0 {
					victim := a.start(flags...)
					time.Sleep(time.Duration(random.Int64N(int64(took))))
					_ = victim.Cmd.Process.Kill() // it may have finished
					a.Wait(victim)
					a.last.Add(1 + random.Int64N(3))
				}
				if mode == "files" && random.IntN(3) == 0 {
					a.LoseState()
				}
				began := time.Now()
				a.Wait(a.start(flags...)).Exits(0, "")
				took = min(time.Since(began), time.Second)
				a.assertTickets(rows())
			}
			a.Wait(a.start(flags...)).Exits(0, "").Prints("up to date")
			t.Log(*kills, "kills")
		})
	}
}

func TestOverlappingRuns(t *testing.T) {
	a := newAPI(t)
	for night := range 4 {
		a.last.Add(300)
		to := a.Path("lake") + "/"
		first, second := a.start("--to", to), a.start("--to", to, "--state", a.Path([]string{"state", "other"}[night%2]))
		a.Wait(first).Exits(0, "")
		a.Wait(second).Exits(0, "")
		a.assertTickets(a.files())
	}
}

func TestUpsertsNeedNoNewBookmark(t *testing.T) {
	a, table := newAPI(t), fmt.Sprint("latest_", time.Now().UnixNano())
	sql(t, "CREATE TABLE "+table+" (id bigint PRIMARY KEY, subject text)")
	for _, subject := range []string{"old", "new"} {
		a.command = fmt.Sprintf(`echo '{"id": 1, "subject": %q}'; echo 1 >"$CLINKCTL_VAR_BOOKMARK_FILE"`, subject)
		a.Wait(a.start("--to", database(), "--table", table, "--mode", "upsert", "--primary-key", "id")).Exits(0, "")
		if got := sql(t, "SELECT subject FROM "+table); got != subject+"\n" {
			t.Errorf("got %q, want %s", got, subject)
		}
	}
}
