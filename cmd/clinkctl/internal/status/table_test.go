package status

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rivo/uniseg"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// night returns runs in a mix of states.
func night() []Run {
	at := func(text string) time.Time {
		t, err := time.Parse(time.DateTime, "2026-11-"+text)
		if err != nil {
			panic(err)
		}
		return t
	}
	age := func(r Run) Run {
		r.Age = int64(at("30 02:00:00").Sub(r.Began).Seconds())
		return r
	}
	p := &ui.Progress{Snapshot: outcome.Snapshot{Share: outcome.Share{Total: 600e6, Bytes: 300e6, Rows: 310000, Units: 3}}, Rate: 50e6}
	return []Run{
		age(Run{Job: "invoices", Run: "20261130t013000z7f3a9c1e", Key: "2026-11-30", State: "decided", Code: outcome.Incomplete, Rows: 98000, Pending: 2, Began: at("30 01:30:00"),
			Next: "clinkctl resume 20261130t013000z7f3a9c1e"}),
		age(Run{Job: "orders", Run: "20261129t013000z00c0ffee", Key: "2026-11-29", State: "done", Rows: 1204331, Began: at("29 01:30:00"), Ended: at("29 01:40:00")}),
		age(Run{Job: "orders", Run: "20261130t015910z0badcafe", Key: "2026-11-30", State: "reading", Live: true, Rows: 250000, Pending: 3, Began: at("30 01:59:10"), Progress: p,
			Next: "clinkctl resume 20261130t015910z0badcafe"}),
		age(Run{Job: "a-partner-with-a-long-name-for-its-daily-files", Run: "20261128t013000zdeadbeef", State: "damaged", Error: "it is damaged", Code: outcome.NeedsIntervention, Began: at("28 01:30:00"),
			Next: "clinkctl abandon --damaged 20261128t013000zdeadbeef --because '...'"}),
	}
}

const wideTable = `
JOB                                             RUN                       KEY         STATE                 ROWS  PENDING    AGE  NEXT
orders                                          20261129t013000z00c0ffee  2026-11-29  done               1204331        0   1d0h
orders                                          20261130t015910z0badcafe  2026-11-30  reading 50%         250000        3    50s  (running, 6s left)
invoices                                        20261130t013000z7f3a9c1e  2026-11-30  stopped (decided)    98000        2  30m0s  clinkctl resume 20261130t013000z7f3a9c1e
a-partner-with-a-long-name-for-its-daily-files  20261128t013000zdeadbeef  -           damaged                  0        0   2d0h  clinkctl abandon --damaged 20261128t013000zdeadbeef --because '...'
`

const narrowTable = `
JOB       KEY         STATE              PENDING    AGE
orders    2026-11-29  done                     0   1d0h
orders    2026-11-30  reading 50%              3    50s
  (running, 6s left)
invoices  2026-11-30  stopped (decided)        2  30m0s
  clinkctl resume 20261130t013000z7f3a9c1e
a-p..les  -           damaged                  0   2d0h
  clinkctl abandon --damaged 20261128t013000zdeadbeef --because '...'
`

func TestStatusTable(t *testing.T) {
	for width, want := range map[int]string{0: wideTable, 60: narrowTable, 200: wideTable} {
		if diff := cmp.Diff(want, "\n"+tableText(ui.Screen{Width: width, Height: 24}, night())); diff != "" {
			t.Errorf("at %d columns: %s", width, diff)
		}
	}
}

// Only commands may exceed the window's width, and they are never truncated.
func TestStatusTableFits(t *testing.T) {
	for width := 40; width <= 300; width++ {
		text := tableText(ui.Screen{Width: width}, night())
		for line := range strings.Lines(text) {
			if uniseg.StringWidth(line) > width && !strings.HasPrefix(line, "  clinkctl ") {
				t.Errorf("at %d columns: %q", width, line)
			}
		}
		for _, r := range night() {
			if !r.Live && !strings.Contains(text, r.Next) {
				t.Errorf("at %d columns %s is missing", width, r.Next)
			}
		}
	}
}

func TestStatusTableColours(t *testing.T) {
	if text := tableText(ui.Screen{Width: 200, Colours: true}, night()); strings.Count(text, "\x1b[") != 4 || !strings.Contains(text, "\x1b[31ma-partner") {
		t.Errorf("the urgent runs are not coloured: %q", text)
	}
	if text := tableText(ui.Screen{Width: 200}, night()); strings.Contains(text, "\x1b") {
		t.Errorf("there are colours where none are wanted: %q", text)
	}
}

// The watch screen fits the window and ends with the most urgent runs.
func TestWatchedFits(t *testing.T) {
	for _, width := range []int{40, 80, 300} {
		for _, height := range []int{3, 10, 24, 60} {
			lines := WatchFrame(ui.Screen{Width: width, Height: height}, "", night())
			if len(lines) >= height || !strings.HasPrefix(lines[0], "JOB") {
				t.Errorf("%d lines in a window of %d: %q", len(lines), height, lines)
			}
			for _, line := range lines {
				if uniseg.StringWidth(line) >= width {
					t.Errorf("%q is wider than %d", line, width)
				}
			}
		}
	}
}

func tableText(s ui.Screen, runs []Run) string {
	return Report{State: "/state", Runs: runs}.Text(s, false)
}
