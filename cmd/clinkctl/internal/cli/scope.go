package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// scopeOptions are shared by verify and gc.
func scopeOptions() []option {
	return []option{stateOption(), progressOption(), logFormatOption(), {"sinks.0.table", "table", "Table, if the destination is a database"}}
}

func addScopeFlags(cmd *cobra.Command) {
	addFlags(cmd.Flags(), scopeOptions()...)
	cmd.Flags().StringArray(varFlag, nil, "Define a template variable as `name=value`")
	cmd.Flags().StringArray("set", nil, "Set any job file setting as `path=value`, such as sinks.0.s3.region=eu-west-1")
	addJSON(cmd)
	addQuiet(cmd)
}

// parseScope resolves a job file, a job name or a destination. With stateless, the session may have
// no state.
func (a *app) parseScope(cmd *cobra.Command, arg, key string, stateless bool) (scope pipeline.Scope, w session, err error) {
	file := ""
	if isJobFile(arg) {
		file = arg
	}
	s, err := a.readSettings(file, cmd.Flags(), scopeOptions())
	if err == nil {
		w, err = a.newSession(s)
	}
	if err != nil {
		return scope, w, err
	}
	scope.Key = key
	if _, absent := os.Stat(arg); file == "" && absent != nil && !strings.ContainsAny(arg, "/:") {
		if w.state, err = a.openStateFromFlags(s); err != nil {
			return scope, w, err
		}
		if jobs, err := a.engine(w.state).Jobs(); err != nil || slices.Contains(jobs, arg) {
			scope.Job = arg
			return scope, w, err
		}
	}
	if file == "" { // a destination is decoded as the sink of a job whose source is never opened
		s.places["sinks.0.to"] = job.Place{Name: "the destination"}
		if err := cmp.Or(s.set("sinks.0.to", arg), s.set("source.path", "-"), s.set("source.format", "csv"), s.set("name", cmd.Name())); err != nil {
			return scope, w, usageError{err}
		}
	}
	env := a.jobEnv(s)
	env.Key, env.Loose = key, file != ""
	j, err := job.Decode(s.values, s.where, env)
	// Some sinks only upsert. Reading their receipts needs no key, and the commit records hold the real one.
	if err != nil && file == "" && cmp.Or(s.set("sinks.0.mode", "upsert"), s.set("sinks.0.primary_key", "key")) == nil {
		if upsert, invalid := job.Decode(s.values, s.where, env); invalid == nil {
			j, err = upsert, nil
		}
	}
	if err != nil {
		return scope, w, err
	}
	if a.loaded, w.workers = append(a.loaded, j.Plan), j.Workers; file == "" {
		scope.Destination = &j.Plan.Sinks[0]
	} else {
		scope.Job, scope.Plan = j.Plan.Name, &j.Plan
	}
	if w.state, err = a.openState(j, s.needsStateFlag()); err != nil && stateless {
		a.log.Debug("continuing without state", "error", err)
		err = nil
	}
	return scope, w, err
}

// examine calls f with progress on display. A signal cancels ctx, so that f can clean up.
func (a *app) examine(w session, f func(context.Context, *pipeline.Engine, *pipeline.Activity)) {
	e := a.engine(w.state)
	e.Workers = cmp.Or(w.workers, runtime.GOMAXPROCS(0))
	ctx, stop := signalContext()
	var activity pipeline.Activity
	var display sync.WaitGroup
	display.Go(func() {
		kind, period := w.progress.resolve(a.err.out, a.wiring.Getenv), watchPeriod
		if kind == progressLines {
			period = linePeriod
		}
		for retry.Sleep(ctx, period) == nil {
			a.showActivity(kind, &activity)
		}
		stop() // a second signal ends the process
		a.err.draw(nil)
	})
	defer display.Wait()
	defer stop()
	f(ctx, e, &activity)
}

func (a *app) showActivity(kind progressKind, activity *pipeline.Activity) {
	step, done, total := activity.Snapshot()
	text := step
	if total > 0 {
		text = fmt.Sprintf("%d%% of %sB: %s", min(100, 100*done/total), formatSI(total), step)
	}
	switch kind {
	case progressBar:
		s, _ := screenOf(a.err.out, a.wiring.Getenv)
		s.ascii = true // so that a byte is a column
		text = s.sanitize(text)
		a.err.draw([]string{text[:min(len(text), max(s.width-1, 0))]})
	case progressLines:
		a.log.Info(text)
	case progressJSON:
		_ = json.NewEncoder(a.err).Encode(map[string]any{"at": a.wiring.Now().UTC().Format(time.RFC3339), "step": step, "bytes": done, "total": total}) // display only
	}
}

// writeTable appends aligned rows, or nothing if there are none.
func writeTable(text *strings.Builder, columns []column, rows [][]string) {
	if len(rows) == 0 {
		return
	}
	g := grid{columns: columns, rows: rows}
	g.measure()
	for _, row := range append([][]string{g.headers()}, rows...) {
		fmt.Fprintln(text, screen{}.sanitize(g.line(row)))
	}
}
