package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/load"
	"github.com/clinkctl/clinkctl/runstate"
)

// Report is the output of status --json.
type Report struct {
	State    string         `json:"state"`
	Runs     []Run          `json:"runs"`
	Verdict  health.Verdict `json:"verdict"`
	Code     *outcome.Code  `json:"code,omitempty"`     // with --check
	Problems []string       `json:"problems,omitempty"` // with --check, worst first

	FailedKeys []FailedKey `json:"failed_keys,omitempty"`

	Prepared []Transaction `json:"prepared_transactions,omitempty"`

	Loaders []load.Status `json:"loaders,omitempty"`
}

// Text renders the runs as a table that fits s, followed by the findings and the prepared transactions.
// With detailed, the findings are not grouped by cause.
func (r Report) Text(s ui.Screen, detailed bool) string {
	var text strings.Builder
	for _, l := range runTable(s, r.State, r.Runs) {
		text.WriteString(s.Paint(l.text, l.colour) + "\n")
	}
	for _, g := range health.Groups(r.Verdict.Findings, detailed) {
		if !g[0].Kind.IsFailure() { // those are in the table
			text.WriteString(s.Paint(ui.OneLine(r.Verdict.Label(g[0])+g.String()), ui.Yellow) + "\n")
		}
	}
	for _, tx := range r.Prepared {
		fmt.Fprintln(&text, tx)
	}
	return text.String()
}

// tableLine is a line of the table of runs.
type tableLine struct{ text, colour string }

// runTable renders runs, the most urgent last. On a terminal, columns shrink to fit, and commands
// move to their own lines rather than being truncated. With width 0, each run is one full line.
func runTable(s ui.Screen, state string, runs []Run) []tableLine {
	if len(runs) == 0 {
		return []tableLine{{text: "no runs under " + state}}
	}
	runs = slices.Clone(runs)
	slices.SortStableFunc(runs, func(a, b Run) int { return cmp.Or(a.urgency()-b.urgency(), a.Began.Compare(b.Began)) })
	g := ui.Grid{Columns: []ui.Column{{Header: "JOB", ShrinkOrder: 3, MinWidth: 8}, {Header: "RUN", ShrinkOrder: 1}, {Header: "KEY", ShrinkOrder: 2, MinWidth: 10}, {Header: "STATE"},
		{Header: "ROWS", Right: true, ShrinkOrder: 4}, {Header: "PENDING", Right: true, ShrinkOrder: 5}, {Header: "AGE", Right: true, ShrinkOrder: 6}, {Header: "NEXT"}}}
	for _, r := range runs {
		g.Rows = append(g.Rows, []string{r.Job, cmp.Or(string(r.Run), "-"), r.keyText(), r.stateText(), fmt.Sprint(r.Rows) + ui.RejectedSuffix(r.Rejected), fmt.Sprint(r.Pending) + r.deadlineSuffix(),
			ui.FormatAge(time.Duration(r.Age) * time.Second), r.nextText()})
	}
	if s.Width == 0 {
		g.Measure()
		return tableLines(&g, runs, nil)
	}
	for _, row := range g.Rows {
		for i := range row {
			row[i] = s.Sanitize(row[i])
		}
	}
	g.Measure()
	if g.Width() < s.Width {
		return tableLines(&g, runs, nil)
	}
	last := len(g.Columns) - 1
	g.Columns = g.Columns[:last]
	var next []string
	for i, row := range g.Rows {
		next, g.Rows[i] = append(next, row[last]), row[:last]
	}
	g.Fit(s.Width - 1)
	return tableLines(&g, runs, next)
}

// tableLines renders the table. If next is not nil, each entry goes below its run.
func tableLines(g *ui.Grid, runs []Run, next []string) []tableLine {
	lines := []tableLine{{text: g.Line(g.Headers())}}
	for i, row := range g.Rows {
		lines = append(lines, tableLine{g.Line(row), runs[i].colour()})
		if next != nil && next[i] != "" {
			lines = append(lines, tableLine{text: "  " + next[i]})
		}
	}
	return lines
}

// urgency ranks a run from 0 (finished) to 3 (needs manual intervention).
func (s Run) urgency() int {
	switch {
	case s.Code == outcome.NeedsIntervention:
		return 3
	case s.Code != outcome.Done:
		return 2
	case !s.Finished() || s.FailedKey:
		return 1
	}
	return 0
}

func (s Run) colour() string { return []string{"", "", ui.Yellow, ui.Red}[s.urgency()] }

func (s Run) keyText() string {
	if s.ExitCode == outcome.Done {
		return ui.FormatKey(s.Key, s.Again)
	}
	return ui.FormatKey(s.Key, s.Again) + variablesSuffix(s.Variables)
}

// stateText returns the state with the run's progress, or marks it as stopped.
func (s Run) stateText() string {
	p := s.Progress
	switch {
	case s.State == stateSubmitted:
	case s.Live && p.Stall != nil:
		return "stalled (" + s.State + ")"
	case s.Live && p.Overall != nil:
		return fmt.Sprintf("%s %d%%", ui.OneLine(string(p.Overall.Phase)), p.Overall.Percent)
	case s.Live && s.State == stateReading && p.Sized():
		return fmt.Sprintf("%s %d%%", s.State, p.Percent())
	case s.Live && s.State == stateDecided && p.Decision != runstate.Undecided && p.Artifacts > 0:
		return fmt.Sprintf("%s %d/%d", s.State, p.Published, p.Artifacts)
	case s.awaitsWorker && s.Code == outcome.Done:
		return "waiting (" + s.State + ")"
	case !s.Live && !s.Finished() && s.Error == "":
		return "stopped (" + s.State + ")"
	}
	return s.State
}

// nextText returns the suggested command, or a note on why there is none.
func (s Run) nextText() string {
	if s.State == stateSubmitted {
		return "(" + cmp.Or(s.reasonText(), "waiting for a Temporal worker to begin a run") + ")"
	}
	if s.choice != "" {
		return s.choice
	}
	if s.Next == "" && s.awaitsWorker && !s.Finished() {
		return "(waiting for a Temporal worker to take over)"
	}
	if s.Next == "" && s.Reason != "" {
		return "(" + s.reasonText() + ")"
	}
	if s.Next == "" && s.Position != "" {
		return "(" + ui.Screen{}.Sanitize(s.Position) + ")"
	}
	if !s.Live && s.Next != "" && s.Cause != "" {
		return s.Next + "  # " + ui.OneLine(s.Cause) // as a comment, so that the line can be pasted
	}
	if !s.Live {
		return s.Next
	}
	if stalled := s.Progress.Stall; stalled != nil {
		return "(waiting to " + ui.Screen{}.Sanitize(stalled.WaitingTo) + ")"
	}
	if left := s.Progress.Remaining(); left != "" {
		return "(running, " + left + ")"
	}
	return "(running)"
}
