//go:build integration

// Package verdicts_test checks that every channel reports every kind of finding.
package verdicts_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/internal/health"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// job is the job shop, with a database as its source and another as its destination.
type job struct {
	*harness.Workspace
	file, settings string
	policy         string // on_incomplete
	keyed          bool
	day            int // the key of the last night
	alerts         chan alert
	remedy         string // of the last finding
	undo           func() // what a scenario has left open
}

type alert struct {
	setting string
	body    []byte
}

var databases atomic.Int32

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newJob(t *testing.T) *job {
	host := os.Getenv("CLINKCTL_TEST_POSTGRES")
	if host == "" {
		t.Skip("needs scripts/services/postgres")
	}
	j := &job{Workspace: harness.NewWorkspace(t), policy: "fail", alerts: make(chan alert, 100)}
	j.file = j.Path("shop.yaml")
	address := func(database string) string {
		return "postgres://clink:test-secret@" + host + "/" + database + "?sslmode=disable"
	}
	j.Env["SERVER"] = address("postgres")
	j.Env["HOME"] = j.Dir
	j.Env["SSH_AUTH_SOCK"] = ""
	for _, variable := range []string{"SOURCE", "TARGET"} {
		name := fmt.Sprintf("verdicts%d_%d", os.Getpid(), databases.Add(1))
		j.exec("SERVER", "CREATE DATABASE "+name)
		t.Cleanup(func() { j.exec("SERVER", "DROP DATABASE "+name+" WITH (FORCE)") })
		j.Env[variable] = address(name)
	}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the test notices a part
		j.alerts <- alert{r.URL.Path[1:], body}
	}))
	t.Cleanup(hook.Close)
	j.Env["FAILURE"], j.Env["SUCCESS"] = hook.URL+"/failure", hook.URL+"/success"
	return j
}

// session runs statements in the database that a variable names, and returns a function that disconnects.
func (j *job) session(variable, statements string) func() {
	j.T.Helper()
	ctx := context.Background()
	conn, err := pgconn.Connect(ctx, j.Env[variable])
	must(j.T, err)
	_, err = conn.Exec(ctx, statements).ReadAll()
	must(j.T, err)
	return func() { must(j.T, conn.Close(ctx)) }
}

func (j *job) exec(variable, statements string) { j.T.Helper(); j.session(variable, statements)() }

func (j *job) call(args ...string) harness.Result {
	j.WriteFile("shop.yaml", strings.ReplaceAll(j.settings, "DIR", j.Dir)+"\non_incomplete: "+j.policy+"\nnotify: {failure: env:FAILURE, success: env:SUCCESS}\n")
	for len(j.alerts) > 0 {
		<-j.alerts
	}
	return j.Call(production.Wiring(), args...)
}

func (j *job) run(flags ...string) harness.Result {
	return j.call(append([]string{"run", j.file, "--metrics-file", j.Path("shop.prom")}, flags...)...)
}

// night runs the job, with the next key and its file if it has keys.
func (j *job) night(flags ...string) harness.Result {
	if j.keyed {
		j.day++
		j.deliver(j.day, 1)
		flags = append(flags, "--key", fmt.Sprint("k", j.day))
	}
	return j.run(flags...)
}

func (j *job) deliver(day, rows int) {
	j.WriteFile(fmt.Sprint("k", day, ".csv"), "id\n"+strings.Repeat(fmt.Sprintln(day), rows))
}

var commandInText = regexp.MustCompile("`(clinkctl [^`]*)`")

// paste runs the remedy's command with the given index, and expects an exit code.
func (j *job) paste(index, code int) {
	j.T.Helper()
	commands := commandInText.FindAllStringSubmatch(j.remedy, -1)
	if index >= len(commands) {
		j.T.Fatalf("no command %d in %q", index, j.remedy)
	}
	if r := j.Wait(j.Start("sh", "-c", commands[index][1])); r.Code != code {
		j.T.Fatalf("%s: exit %d: %s", commands[index][1], r.Code, r.Err)
	}
}

func verdictIn(t *testing.T, text string) health.Verdict {
	t.Helper()
	var report struct{ Verdict health.Verdict }
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
	return report.Verdict
}
