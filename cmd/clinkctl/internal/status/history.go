package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// History is the output of the history command.
type History struct {
	Entries []HistoryEntry `json:"entries"`
	Gaps    []Gap          `json:"gaps"`
}

// HistoryEntry is an export, a run that made none, or a failed attempt.
type HistoryEntry struct {
	Run       runstate.Token    `json:"run"`
	Job       string            `json:"job"`
	Key       string            `json:"key,omitempty"`
	Again     int               `json:"again,omitempty"`
	Variables map[string]string `json:"variables,omitempty"`
	Outcome   string            `json:"outcome"`
	Rows      int64             `json:"rows"`
	Tables    int               `json:"table_count,omitempty"` // of an export of many
	Began     time.Time         `json:"began"`
	Duration  *float64          `json:"duration_seconds,omitempty"` // nil if unknown
	Position  string            `json:"position,omitempty"`
	To        []string          `json:"to,omitempty"`
	Reason    string            `json:"reason,omitempty"`
}

// ReadHistory merges a scope's exports with its runs and attempts in the state, oldest first. e.FS may be nil.
func ReadHistory(e *pipeline.Engine, scope history.Scope, exports []history.Export) (History, error) {
	var runs []Run
	var findings []health.Finding
	var err error
	if e.FS != nil {
		q := Query{All: true, Since: scope.Since}
		if scope.Job != "" {
			q.Names = []string{scope.Job}
		}
		if scope.Plan != nil {
			q.Plans = []plan.Plan{*scope.Plan}
		}
		var listed Listing
		listed, err = List(e, q)
		runs = listed.Runs
		findings = listed.Findings()
	}
	known, tables := map[runstate.Token]bool{}, map[runstate.Token]int{}
	for _, x := range exports {
		known[x.Run], tables[x.Run] = true, x.Tables
	}
	runs = slices.DeleteFunc(runs, func(r Run) bool { return r.Run == "" || !known[r.Run] && !r.within(scope) })
	runs = slices.DeleteFunc(runs, func(r Run) bool { return r.Run < scope.Since })
	runs = withExports(e, scope.Job, runs, exports)
	slices.SortStableFunc(runs, Run.compare)
	h := History{Entries: []HistoryEntry{}}
	for _, r := range runs {
		entry := HistoryEntry{Run: r.Run, Job: cmp.Or(r.owner, r.Job), Key: r.Key, Again: r.Again, Variables: r.Variables, Outcome: r.State,
			Rows: r.Rows, Tables: tables[r.Run], Began: r.Began, Position: r.Position, To: r.Sinks, Reason: cmp.Or(r.Reason, r.Error)}
		if r.took != nil {
			entry.Duration = new(max(0, *r.took).Round(time.Millisecond).Seconds())
		}
		h.Entries = append(h.Entries, entry)
	}
	// After a backfill of an old key, the keys that were committed before the range would look missing.
	dated := slices.DeleteFunc(slices.Concat(h.Entries, missingKeys(findings, h.Entries)), func(x HistoryEntry) bool {
		key, _ := datekey.Parse(x.Key)
		return key.Time.Before(scope.Since.Began())
	})
	h.Gaps = gapsOf(dated, scope.Job)
	return h, err
}

// within reports whether a run is at or below the scope's destination, or has the variable values that it sets.
func (s Run) within(scope history.Scope) bool {
	if d := scope.Destination; d != nil {
		return slices.ContainsFunc(slices.Concat(s.Sinks, s.members), func(to string) bool { return strings.HasPrefix(to+"/", strings.TrimSuffix(d.To, "/")+"/") })
	}
	if scope.Plan == nil || scope.Plan.Identity == nil {
		return true
	}
	return !slices.ContainsFunc(slices.Collect(maps.Keys(s.Variables)), func(name string) bool {
		wanted := scope.Plan.Identity.Variables[name]
		return wanted != "" && plan.HideValue(wanted) != plan.HideValue(s.Variables[name])
	})
}

// Text renders the entries as a table, followed by the gaps.
func (h History) Text() string {
	if len(h.Entries) == 0 {
		return "no exports\n"
	}
	var rows [][]string
	for _, x := range h.Entries {
		took := "-"
		if x.Duration != nil {
			took = ui.FormatAge(time.Duration(*x.Duration * float64(time.Second)))
		}
		note, _, _ := strings.Cut(cmp.Or(x.Reason, x.Position), "\n")
		if x.Tables > 0 && x.Reason == "" {
			note = ui.Plural(int64(x.Tables), "table", "tables")
		}
		rows = append(rows, []string{x.Job, string(x.Run), ui.FormatKey(x.Key, x.Again) + variablesSuffix(x.Variables), x.Outcome, fmt.Sprint(x.Rows), took, note})
	}
	var text strings.Builder
	ui.WriteTable(&text, []ui.Column{{Header: "JOB"}, {Header: "RUN"}, {Header: "KEY"}, {Header: "OUTCOME"},
		{Header: "ROWS", Right: true}, {Header: "DURATION", Right: true}, {Header: "NOTE"}}, rows)
	for _, g := range h.Gaps {
		fmt.Fprintln(&text, ui.OneLine(g.String()))
	}
	return text.String()
}
