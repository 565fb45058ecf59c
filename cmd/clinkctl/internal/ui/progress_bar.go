package ui

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/schollz/progressbar/v3"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// Bars renders progress in at most `most` lines: one for the run and, if it has several
// subtasks, one for each. A source of unknown size gets counters without a bar.
func (s Screen) Bars(name string, p *Progress, most int) []string {
	name = s.Sanitize(name)
	switch {
	case p.Decision == runstate.Abort:
		return []string{Shorten(name+"  aborting", s.Width-1)}
	case p.Overall != nil && p.Overall.Phase != outcome.PhaseReading:
		return s.barLines([]barLine{overallLine(name, p)})
	case p.Decision == runstate.Commit:
		return s.barLines([]barLine{{name, p.Published, p.Artifacts,
			[]string{fmt.Sprintf("%d of %s published", p.Published, Plural(p.Artifacts, "file", "files"))}}})
	case p.Tables != nil:
		whole := *p
		whole.Tables, whole.Subtasks = nil, nil
		lines := s.Bars(name, &whole, 1)
		return append(lines, s.tableLines(p.Tables, most-len(lines))...)
	case p.Overall != nil: // it has a percentage, even if this run has no size
	case p.Total == 0 && p.Bytes == 0 && p.Rows == 0:
		return nil
	case !p.Sized():
		cells := slices.DeleteFunc(newBarLine(name, ShareRate{p.Share, p.Rate}).cells, func(c string) bool { return c == "" })
		return []string{Shorten(name+"  "+strings.Join(cells, "  "), s.Width-1)}
	}
	whole := newBarLine(name, ShareRate{p.Share, p.Rate})
	whole.done, whole.total = whole.done+p.Kept, whole.total+p.Kept
	if p.Overall != nil {
		whole = overallLine(name, p)
	}
	lines, more := subtaskLines(p.Subtasks, most-1)
	shown := s.barLines(append([]barLine{whole}, lines...))
	if more != "" {
		shown = append(shown, Shorten(more, s.Width-1))
	}
	return shown
}

// barLine is a progress bar and the figures beside it.
type barLine struct {
	name        string
	done, total int64
	cells       []string
}

func newBarLine(name string, p ShareRate) barLine {
	rate, left := "", ""
	if p.Rate > 0 {
		rate = FormatSI(p.Rate) + "B/s"
	}
	if p.Rate > 0 && p.Total > 0 && p.Bytes <= p.Total {
		left = FormatAge(p.remaining()) + " left"
	}
	rows := FormatSI(p.Rows) + " rows"
	if p.Rows == 1 {
		rows = "1 row"
	}
	return barLine{name, p.Bytes, p.Total, []string{rows, FormatSI(p.Bytes) + "B", rate, left, Plural(p.Units, "checkpoint", "checkpoints")}}
}

// subtaskLines returns one line per subtask, or none for a single subtask. If they do not fit,
// it drops finished subtasks first, then the last ones, and summarizes them in more.
func subtaskLines(subtasks []ShareRate, most int) (lines []barLine, more string) {
	all, done := 0, 0
	for n, p := range subtasks {
		if p.Total == 0 {
			continue // idle subtask
		}
		all++
		if p.Bytes >= p.Total {
			done++
		}
		lines = append(lines, newBarLine(fmt.Sprintf("subtask %d", n), p))
	}
	switch {
	case all < 2:
		return nil, ""
	case all <= most:
		return lines, ""
	}
	reading := lines[:0]
	for _, l := range lines {
		if l.done < l.total && len(reading) < most-1 {
			reading = append(reading, l)
		}
	}
	return reading, fmt.Sprintf("%d subtasks, %d done", all, done)
}

// Bar widths, in terminal cells.
const (
	minBarWidth  = 8
	maxBarWidth  = 40
	percentWidth = len("100% []")
)

// barLines aligns bars vertically. In a narrow terminal the figures are dropped first.
func (s Screen) barLines(lines []barLine) []string {
	g := Grid{Columns: []Column{{ShrinkOrder: 1, MinWidth: 10}, {}}}
	for range lines[0].cells {
		g.Columns = append(g.Columns, Column{Right: true})
	}
	if len(lines[0].cells) > 1 { // rows, bytes, rate, time left, checkpoints
		for i, order := range []int{5, 2, 4, 6, 3} {
			g.Columns[2+i].ShrinkOrder = order
		}
	}
	for _, l := range lines {
		g.Rows = append(g.Rows, append([]string{l.name, ""}, l.cells...))
	}
	g.Measure()
	g.Columns[1].width = percentWidth + minBarWidth
	g.Fit(s.Width - 1)
	g.Columns[1].width += max(0, min(maxBarWidth-minBarWidth, s.Width-1-g.Width()))
	var shown []string
	for i, l := range lines {
		g.Rows[i][1] = drawBar(l.done, l.total, g.Columns[1].width-percentWidth)
		shown = append(shown, Shorten(g.Line(g.Rows[i]), s.Width-1))
	}
	return shown
}

// drawBar renders a bar with its percentage.
func drawBar(done, total int64, width int) string {
	b := progressbar.NewOptions64(max(1, total), progressbar.OptionSetWriter(io.Discard), progressbar.OptionSetWidth(width),
		progressbar.OptionSetTheme(progressbar.ThemeASCII), progressbar.OptionSetPredictTime(false))
	_ = b.Set64(min(done, total)) // fails only above the total
	b.Describe("")                // forces a render
	return strings.TrimRight(strings.TrimPrefix(b.String(), "\r "), " ")
}
