package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// States of rows without a journal, besides those of history.Export.
const (
	stateFailed   = "failed"
	stateStale    = "stale"
	stateUpToDate = "up_to_date"
	stateMissed   = "missed_rows"
)

// unjournaled returns the row for an ID that the state has no journal of.
func unjournaled(e *pipeline.Engine, job string, id runstate.Token, began time.Time) Run {
	return Run{flags: e.Flags, Job: job, Run: id, Began: began.Truncate(time.Second), started: began, Ended: began, Age: int64(e.Patience.Now().Sub(began).Seconds())}
}

// positions maps the IDs of runs and of their current links to their index.
func positions(runs []Run) map[runstate.Token]int {
	index := map[runstate.Token]int{}
	for i, r := range runs {
		index[r.Run], index[cmp.Or(r.Link, r.Run)] = i, i
	}
	return index
}

// withExports adds what the destinations know to a job's runs.
func withExports(e *pipeline.Engine, job string, runs []Run, exports []history.Export) []Run {
	index := positions(runs)
	for _, x := range exports {
		if i, ok := index[x.Run]; ok {
			r := &runs[i]
			if r.State == string(runstate.Done) && x.State != stateIncomplete {
				r.State = x.State
			}
			if r.Variables == nil { // released versions journal none
				r.Variables = x.Variables
			}
			continue
		}
		r := unjournaled(e, job, x.Run, x.Began)
		r.Key = x.Key
		r.Again = x.Again
		r.State = x.State
		r.Rows = x.Rows
		r.Position = x.Position
		r.Sinks = x.To
		r.Variables = x.Variables
		r.owner = x.Job
		if !x.Ended.IsZero() {
			r.Ended, r.took = x.Ended, new(x.Ended.Sub(x.Began))
		}
		runs = append(runs, r)
	}
	return runs
}

// withAttempts adds a job's recorded attempts to its runs.
func withAttempts(e *pipeline.Engine, runs []Run, attempts []attempts.Attempt) []Run {
	index := positions(runs)
	for _, a := range attempts {
		if len(a.Losses) > 0 {
			runs = append(runs, missedRows(e, a))
		}
		if len(a.Losses) > 0 || a.Stale && a.Key == "" { // the listing has their findings
			continue
		}
		i, ok := index[a.ID]
		if !ok {
			r := unjournaled(e, a.Job, a.ID, a.ID.Began())
			r.Key = a.Key
			r.Again = a.Again
			r.Sinks = a.To
			r.Variables = a.Identity.Variables
			r.Rows = a.Rows
			r.State = string(runstate.Done)
			if a.Code != outcome.Done {
				r.State = stateFailed
				r.Reason = a.Error
				r.started = a.Began
				r.Ended = a.Ended
				r.took = new(a.Ended.Sub(a.Began))
			}
			i, runs = len(runs), append(runs, r)
		}
		if r := &runs[i]; a.Code != outcome.Done && r.Finished() && r.State != stateReplaced {
			r.ExitCode = a.Code
			r.Cause = a.Cause
			r.FailedKey = a.Uncommitted
			r.generatedName = a.Identity.GeneratedName
			if a.Stale {
				r.ExitCode = outcome.Done
			}
			if a.Stale && r.State != stateLost {
				r.State = stateStale
			}
			if a.Latest {
				r.Code = outcome.Worst(r.Code, r.failureCode())
			}
		}
	}
	return runs
}

// missedRows returns the row for the known losses of a cursor job.
func missedRows(e *pipeline.Engine, a attempts.Attempt) Run {
	r := unjournaled(e, a.Job, "", a.Ended)
	r.State = stateMissed
	r.Losses = a.Losses
	r.Sinks = a.To
	r.Variables = a.Identity.Variables
	if slices.ContainsFunc(a.Losses, func(l cursorcheck.Loss) bool { return l.Kind != cursorcheck.StaleRows }) {
		r.Code = outcome.NeedsIntervention
	}
	var texts []string
	const shown = 3 // a table has no more
	for _, loss := range a.Losses[:min(len(a.Losses), shown)] {
		texts = append(texts, loss.String())
	}
	if more := len(a.Losses) - shown; more > 0 {
		texts = append(texts, "and "+ui.Plural(int64(more), "more loss", "more losses"))
	}
	r.Reason = strings.Join(texts, "; ") + ". Each run of the job prints the commands that repair or accept this"
	return r
}

// withUpToDate adds the last time that an incremental job found no new data: to its latest run if
// that has a position, and otherwise as a row.
func withUpToDate(e *pipeline.Engine, job string, runs []Run, at time.Time) []Run {
	if at.IsZero() || slices.ContainsFunc(runs, func(r Run) bool { return !r.UpToDate.IsZero() || r.LastSuccess().After(at) }) {
		return runs
	}
	r := unjournaled(e, job, "", at)
	r.State, r.UpToDate = stateUpToDate, at
	return append(runs, r)
}

// failureCode returns the code of --check for a job whose latest attempt is s, which failed.
func (s Run) failureCode() outcome.Code {
	if s.State == string(runstate.Partial) {
		return outcome.NeedsIntervention
	}
	return outcome.Unavailable
}

// committedElsewhere reports whether the destinations have the export that an aborted run was to make.
func (s Run) committedElsewhere(exports []history.Export) bool {
	return s.State == string(runstate.Aborted) && s.Key != "" && slices.ContainsFunc(exports, func(x history.Export) bool {
		return x.State == string(runstate.Done) && x.Key == s.Key && x.Again == s.Again && maps.Equal(x.Variables, s.Variables) &&
			(!s.overwrites || x.Began.After(s.Began))
	})
}

// FailedKey is a key whose last attempt failed, and of which no commit is known.
type FailedKey struct {
	Job       string            `json:"job"`
	Key       string            `json:"key"`
	Variables map[string]string `json:"variables,omitempty"`
	Run       runstate.Token    `json:"run"`
	stale     bool
}

// FailedKeys returns the failed keys among runs.
func FailedKeys(runs []Run) (keys []FailedKey) {
	for _, r := range runs {
		if r.FailedKey {
			keys = append(keys, FailedKey{r.Job, r.Key, r.Variables, r.Run, r.ExitCode == outcome.Done})
		}
	}
	return keys
}

// shownKeys limits the failed keys that the line of --check names.
const shownKeys = 10

func failedKeysText(keys []FailedKey) string {
	var names []string
	for _, k := range keys[:min(len(keys), shownKeys)] {
		names = append(names, k.Job+" "+k.Key+variablesSuffix(k.Variables))
	}
	if len(keys) > shownKeys {
		names = append(names, fmt.Sprintf("and %d more", len(keys)-shownKeys))
	}
	if slices.ContainsFunc(keys, func(k FailedKey) bool { return k.stale }) {
		return ui.OneLine(ui.Plural(int64(len(keys)), "key lacks", "keys lack") + " rows: " + strings.Join(names, ", "))
	}
	return ui.OneLine(ui.Plural(int64(len(keys)), "key failed and was", "keys failed and were") + " never committed: " + strings.Join(names, ", "))
}

// variablesSuffix formats variable values, to follow a key.
func variablesSuffix(variables map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		pairs = append(pairs, name+"="+variables[name])
	}
	if len(pairs) == 0 {
		return ""
	}
	return ui.OneLine(" [" + strings.Join(pairs, " ") + "]")
}
