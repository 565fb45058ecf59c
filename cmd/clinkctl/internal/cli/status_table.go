package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/runstate"
)

// statusReport is the output of status --json.
type statusReport struct {
	State    string         `json:"state"`
	Runs     []runStatus    `json:"runs"`
	Code     *pipeline.Code `json:"code,omitempty"`     // with --check
	Problems []string       `json:"problems,omitempty"` // with --check, worst first

	Prepared []preparedTransaction `json:"prepared_transactions,omitempty"`
}

// showStatus prints runs, as a table or as JSON.
func (a *app) showStatus(home stateLocation, v statusFlags, runs []runStatus) error {
	var prepared []preparedTransaction
	if !v.watch {
		prepared = a.preparedTransactions(home, runs)
	}
	if v.json {
		return a.printJSON(statusReport{State: home.name, Runs: runs, Prepared: prepared})
	}
	s, draws := screenOf(a.streams.Out, a.wiring.Getenv)
	if !draws {
		s = screen{}
	}
	var text strings.Builder
	for _, l := range s.table(home, runs) {
		text.WriteString(s.paint(l.text, l.colour) + "\n")
	}
	for _, tx := range prepared {
		fmt.Fprintln(&text, tx)
	}
	return writeAll(a.streams.Out, text.String())
}

// tableLine is a line of the table of runs.
type tableLine struct{ text, colour string }

// table renders runs, the most urgent last. On a terminal, columns shrink to fit, and commands
// move to their own lines rather than being truncated. With width 0, each run is one full line.
func (s screen) table(home stateLocation, runs []runStatus) []tableLine {
	if len(runs) == 0 {
		return []tableLine{{text: "no runs under " + home.name}}
	}
	runs = slices.Clone(runs)
	slices.SortStableFunc(runs, func(a, b runStatus) int { return cmp.Or(a.urgency()-b.urgency(), a.Began.Compare(b.Began)) })
	g := grid{columns: []column{{header: "JOB", shrinkOrder: 3, minWidth: 8}, {header: "RUN", shrinkOrder: 1}, {header: "KEY", shrinkOrder: 2, minWidth: 10}, {header: "STATE"},
		{header: "ROWS", right: true, shrinkOrder: 4}, {header: "PENDING", right: true, shrinkOrder: 5}, {header: "AGE", right: true, shrinkOrder: 6}, {header: "NEXT"}}}
	for _, r := range runs {
		g.rows = append(g.rows, []string{r.Job, string(r.Run), r.keyText(), r.stateText(), fmt.Sprint(r.Rows) + rejectedSuffix(r.Rejected), fmt.Sprint(r.Pending) + r.deadlineSuffix(),
			ageText(time.Duration(r.Age) * time.Second), r.nextText()})
	}
	if s.width == 0 {
		g.measure()
		return g.lines(runs, nil)
	}
	for _, row := range g.rows {
		for i := range row {
			row[i] = s.sanitize(row[i])
		}
	}
	g.measure()
	if g.width() < s.width {
		return g.lines(runs, nil)
	}
	last := len(g.columns) - 1
	g.columns = g.columns[:last]
	var next []string
	for i, row := range g.rows {
		next, g.rows[i] = append(next, row[last]), row[:last]
	}
	g.fit(s.width - 1)
	return g.lines(runs, next)
}

// lines renders the table. If next is not nil, each entry goes below its run.
func (g *grid) lines(runs []runStatus, next []string) []tableLine {
	lines := []tableLine{{text: g.line(g.headers())}}
	for i, row := range g.rows {
		lines = append(lines, tableLine{g.line(row), runs[i].colour()})
		if next != nil && next[i] != "" {
			lines = append(lines, tableLine{text: "  " + next[i]})
		}
	}
	return lines
}

// urgency ranks a run from 0 (finished) to 3 (needs manual intervention).
func (s runStatus) urgency() int {
	switch {
	case s.Code == pipeline.NeedsIntervention:
		return 3
	case s.Code != pipeline.Done:
		return 2
	case !s.ended():
		return 1
	}
	return 0
}

func (s runStatus) colour() string { return []string{"", "", yellow, red}[s.urgency()] }

func (s runStatus) keyText() string {
	key := s.Key
	if key == "" {
		key = "-"
	}
	if s.Again > 0 {
		key = fmt.Sprintf("%s (again %d)", key, s.Again)
	}
	return key
}

// stateText returns the state with the run's progress, or marks it as stopped.
func (s runStatus) stateText() string {
	p := s.Progress
	switch {
	case s.Live && p.Stall != nil:
		return "stalled (" + s.State + ")"
	case s.Live && s.State == stateReading && p.sized():
		return fmt.Sprintf("%s %d%%", s.State, p.percent())
	case s.Live && s.State == stateDecided && p.Decision != runstate.Undecided && p.Artifacts > 0:
		return fmt.Sprintf("%s %d/%d", s.State, p.Published, p.Artifacts)
	case !s.Live && !s.ended() && s.Error == "":
		return "stopped (" + s.State + ")"
	}
	return s.State
}

// nextText returns the suggested command, or a note on why there is none.
func (s runStatus) nextText() string {
	if s.Next == "" && s.Reason != "" {
		return "(" + s.reasonText() + ")"
	}
	if s.Next == "" && s.Position != "" {
		return "(" + screen{}.sanitize(s.Position) + ")"
	}
	if !s.Live {
		return s.Next
	}
	if stalled := s.Progress.Stall; stalled != nil {
		return "(waiting to " + screen{}.sanitize(stalled.WaitingTo) + ")"
	}
	if left := s.Progress.remaining(); left != "" {
		return "(running, " + left + ")"
	}
	return "(running)"
}

// ageText formats a duration in its two largest units.
func ageText(d time.Duration) string {
	d = max(0, d)
	day := 24 * time.Hour
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	case d < day:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	}
	return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
}
