package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rivo/uniseg"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// reading returns the progress of a partly read source.
func reading(subtasks int) *Progress {
	p := &Progress{}
	for n := range subtasks {
		s := ShareRate{share(100e6, int64(n+1)*100e6/int64(subtasks+1), int64(n)*12345, int64(n%3)), 7e6}
		if n%4 == 3 {
			s.Bytes = s.Total
		}
		p.Subtasks = append(p.Subtasks, s)
		p.Total, p.Bytes, p.Rows, p.Units, p.Rate = p.Total+s.Total, p.Bytes+s.Bytes, p.Rows+s.Rows, p.Units+s.Units, p.Rate+s.Rate
	}
	return p
}

func TestBars(t *testing.T) {
	s := Screen{Width: 100, Height: 24}
	for name, c := range map[string]struct {
		p    *Progress
		want []string
	}{
		"one": {reading(1), []string{
			"orders   50% [================>.................]  0 rows  50.0MB  7.00MB/s  7s left  0 checkpoints"}},
		"two": {reading(2), []string{
			"orders      49% [============>..............]  12.3k rows   100MB  14.0MB/s  7s left   1 checkpoint",
			"subtask 0   33% [=======>...................]      0 rows  33.3MB  7.00MB/s  9s left  0 checkpoints",
			"subtask 1   66% [================>..........]  12.3k rows  66.7MB  7.00MB/s  4s left   1 checkpoint"}},
		"publishing": {&Progress{Snapshot: outcome.Snapshot{Decision: runstate.Commit, Artifacts: 8, Published: 2}}, []string{
			"orders   25% [=========>..............................]  2 of 8 files published"}},
		"aborting":    {&Progress{Snapshot: outcome.Snapshot{Decision: runstate.Abort}}, []string{"orders  aborting"}},
		"nothing yet": {&Progress{}, nil},
	} {
		if diff := cmp.Diff(c.want, s.Bars("orders", c.p, 12)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
}

// Bars fit every window size and always show the percentage.
func TestBarsFit(t *testing.T) {
	for _, width := range []int{40, 41, 60, 79, 80, 120, 200, 300} {
		for _, subtasks := range []int{1, 2, 11, 12, 64, 1000} {
			lines := Screen{Width: width, Height: 24}.Bars("nightly-orders-of-all-the-shops-in-europe", reading(subtasks), 12)
			if len(lines) > 12 || subtasks == 1 && len(lines) != 1 || subtasks > 1 && len(lines) < min(12, subtasks+1)-1 {
				t.Errorf("%d subtasks have %d lines", subtasks, len(lines))
			}
			for i, line := range lines {
				if uniseg.StringWidth(line) >= width {
					t.Errorf("at %d columns a line has %d: %q", width, uniseg.StringWidth(line), line)
				}
				if !strings.Contains(line, "% [") && !(i == len(lines)-1 && strings.HasPrefix(line, fmt.Sprint(subtasks))) {
					t.Errorf("at %d columns there is no bar: %q", width, line)
				}
			}
		}
	}
}

func TestRateMeter(t *testing.T) {
	var p rateMeter
	at := time.Date(2026, 11, 30, 1, 30, 0, 0, time.UTC)
	var rate int64
	for n := range 100 { // the first half is read at 10 bytes a second, and then nothing is
		rate, _ = p.update(at.Add(time.Duration(n)*time.Second), outcome.Snapshot{Share: share(1000, min(500, int64(n)*10), 0, 0)})
		if n > 0 && n <= 50 && rate != 10 || n == 0 && rate != 0 {
			t.Errorf("after %d seconds the rate is %d", n, rate)
		}
	}
	if rate != 0 || len(p.samples) > 17 {
		t.Errorf("after a while without progress the rate is %d, of %d moments", rate, len(p.samples))
	}
}

func TestProgressWithoutReliableSize(t *testing.T) {
	for _, estimate := range []int64{0, 1000} {
		p := &Progress{Rate: 500}
		p.Total, p.Bytes, p.Rows = estimate, 2000, 30
		got := Screen{Width: 80}.Bars("orders", p, 5)
		if len(got) != 1 || got[0] != "orders  30 rows  2.00kB  500B/s  0 checkpoints" || p.Remaining() != "" {
			t.Errorf("estimate %d: %q, %q", estimate, got, p.Remaining())
		}
	}
}
