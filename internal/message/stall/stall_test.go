package stall_test

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
)

type fixture struct {
	*stall.Monitor
	t   *testing.T
	ctx context.Context
	now time.Time
	log strings.Builder
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, now: time.Unix(0, 0)}
	f.ctx, f.Monitor = stall.New(t.Context(), slog.New(slog.NewTextHandler(&f.log, nil)), func() time.Time { return f.now })
	return f
}

// after lets time pass and expects one warning with the given text, or none.
func (f *fixture) after(d time.Duration, want string) {
	f.t.Helper()
	f.now = f.now.Add(d)
	f.log.Reset()
	f.Check()
	if got := f.log.String(); strings.Count(got, "\n") != min(len(want), 1) || !strings.Contains(got, want) {
		f.t.Errorf("at %v: logged %q, want %q", f.now.Sub(time.Unix(0, 0)), got, want)
	}
}

func TestWarnsAtDoublingIntervals(t *testing.T) {
	f := newFixture(t)
	stall.Wait(f.ctx, "prepare", "the run")
	done := stall.Wait(f.ctx, "read source", "t")
	f.after(59*time.Second, "")
	f.after(time.Second, `waiting to read source t" for=1m0s`)
	f.after(59*time.Second, "")
	done()
	f.after(time.Second, `waiting to prepare the run" for=2m0s`)
	f.after(time.Minute, "")
	if r := f.Stalled(); r == nil || r.Since.Unix() != 0 || r.Overdue {
		t.Errorf("report: %+v", r)
	}
	_, _ = io.ReadAll(f.Reader(strings.NewReader("data")))
	f.after(time.Minute, "")
	if f.Stalled() != nil {
		t.Error("the stall outlasts the progress")
	}
	f.after(time.Minute, "for=1m0s")
}

func TestMaxRunAppliesToEachExport(t *testing.T) {
	f := newFixture(t)
	step := func(d time.Duration, want string) { t.Helper(); f.Advance(); f.after(d, want) }
	stall.Track(f.ctx, "job", "", time.Hour)
	step(50*time.Minute, "")
	stall.Track(f.ctx, "job", "first", time.Hour) // the time before it had an ID counts
	step(11*time.Minute, "longer than max_run")
	step(time.Hour, "")
	if f.Stalled() != nil {
		t.Error("a slow export counts as stalled")
	}
	f.after(time.Minute, "no progress")
	if !f.Stalled().Overdue {
		t.Error("the stall is not overdue")
	}
	stall.Track(f.ctx, "job", "second", time.Hour)
	step(time.Hour, "")
	step(time.Second, "longer than max_run")
}
