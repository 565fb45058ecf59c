//go:build integration && long && !slim

// Package modes runs every cell of the manual's table of modes and sinks on a real server.
package modes

import (
	"crypto/rand"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/modetest"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
)

const password = "test-secret"

func TestMain(m *testing.M) { harness.Main(m, nil) }

func TestModes(t *testing.T) {
	backends := production.Wiring().Backends
	for _, b := range backends {
		t.Run(b.Name, func(t *testing.T) {
			for _, m := range modetest.All() {
				t.Run(m.Name, func(t *testing.T) {
					t.Parallel()
					scenario := scenarios[m.Name]
					if scenario == nil || destinations[b.Name] == nil {
						t.Fatal("add the mode to scenarios, or the backend to destinations")
					}
					switch c := newCell(t, b, m); {
					case m.Supports(b):
						scenario(c)
					case m.Warns(b):
						c.source("1,x,10")
						c.apply("x").Says(m.Name + ": has no effect")
						c.has("1,x,10")
					default:
						c.isRefused(backends)
					}
				})
			}
		})
	}
}

// cell is a job with a new destination.
type cell struct {
	*harness.Workspace
	destination
	job  modetest.Job
	name string // unique, and valid for any table, bucket or topic
}

func newCell(t *testing.T, b stage.Backend, m modetest.Mode) *cell {
	c := &cell{Workspace: harness.NewWorkspace(t), name: "m" + strings.ToLower(rand.Text()[:12])}
	c.must(os.Remove(c.Path("orders.csv")))
	delete(c.Env, "CLINKCTL_STATE") // the job file has it
	c.destination = destinations[b.Name](c)
	c.job = modetest.Job{Mode: m, Backend: b, Sink: c.Sink, Dir: c.Dir}
	if m.Source == modetest.Log {
		c.job.Postgres = newPostgres(c, c.name+"_source")
	}
	c.WriteFile("job.yaml", c.job.File())
	return c
}

// isRefused checks the refusal, and that it changes nothing.
func (c *cell) isRefused(backends []stage.Backend) {
	m := c.job.Mode
	c.source("1,x,10")
	c.sqlite(createA, "INSERT INTO a VALUES (1, 'x', 10)")
	if m.Connects || m.Name == "forget" {
		c.exits(0, c.job.Run("x"))
		defer c.has("1,x,10")
	}
	c.source("2,x,20")
	if r := c.exits(64, c.job.Command("x")); m.Alternative(r.Err, c.job.Backend, backends) == "" {
		c.T.Errorf("the refusal names no alternative: %s", r.Err)
	}
}

func (c *cell) exits(code int, args []string) harness.Result {
	c.T.Helper()
	r := c.Wait(c.Start("clinkctl", args...))
	if r.Code != code {
		c.T.Fatalf("%s: exit code %d, want %d\n%s%s%s", args, r.Code, code, r.Out, r.Err, c.job.File())
	}
	return r
}

// apply runs the mode's command, which must succeed.
func (c *cell) apply(key string, more ...string) harness.Result {
	c.T.Helper()
	return c.exits(0, append(c.job.Command(key), more...))
}

// source replaces the rows of the source file.
func (c *cell) source(rows ...string) { c.WriteFile("1.csv", csv(rows...)) }

func csv(rows ...string) string { return "id,part,n\n" + strings.Join(rows, "\n") + "\n" }

// export applies the mode to a source with these rows.
func (c *cell) export(key string, rows ...string) harness.Result {
	c.T.Helper()
	c.source(rows...)
	return c.apply(key)
}

// exportPlainly is export without the mode's flags.
func (c *cell) exportPlainly(key string, rows ...string) {
	c.T.Helper()
	c.source(rows...)
	c.exits(0, c.job.Run(key))
}

// has compares the destination's rows with want, in any order.
func (c *cell) has(want ...string) {
	c.T.Helper()
	c.tableHas("", "id,part,n", want...)
}

// tableHas is has for some columns, and for one of many tables.
func (c *cell) tableHas(table, columns string, want ...string) {
	c.T.Helper()
	var got []string
	for _, row := range c.rows(table) {
		var values []string
		for name := range strings.SplitSeq(columns, ",") {
			values = append(values, row[name])
		}
		got = append(got, strings.Join(values, ","))
	}
	c.equal(got, want...)
}

func (c *cell) equal(got []string, want ...string) {
	c.T.Helper()
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		c.T.Fatalf("got %q, want %q", got, want)
	}
}

func (c *cell) must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// service returns a variable that a script in scripts/services has set.
func (c *cell) service(name string) string {
	value := os.Getenv("CLINKCTL_TEST_" + name)
	if value == "" {
		c.T.Fatalf("CLINKCTL_TEST_%s is not set; see scripts/test.d/stages/modes.sh", name)
	}
	return value
}

// output runs a server's own client.
func (c *cell) output(program string, args ...string) string {
	c.T.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.T.Fatalf("%s %q: %v: %s", program, args, err, &stderr)
	}
	return string(out)
}

func (c *cell) sqlite(statements ...string) {
	db, err := sql.Open("sqlite", "file:"+c.Path("source.db"))
	c.must(err)
	_, err = db.Exec(strings.Join(statements, ";"))
	c.must(errors.Join(err, db.Close()))
}
