// Package stall notices when a command makes no progress, and reports what it is waiting for.
//
// A Monitor travels in a context. Code that may block names its wait with Wait, and code that moves
// data calls Advance. Both do nothing if the context has no Monitor.
package stall

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Threshold is the time without progress after which a command counts as stalled.
const Threshold = time.Minute

// Report describes a stall.
type Report struct {
	Since     time.Time `json:"since"`             // of the last progress
	WaitingTo string    `json:"waiting_to"`        // such as "read source orders.csv"
	Overdue   bool      `json:"overdue,omitempty"` // the export has also exceeded max_run
}

// Monitor watches one command. It is safe for concurrent use.
type Monitor struct {
	log   *slog.Logger
	now   func() time.Time
	moved atomic.Bool // since the last Check

	slowdowns sync.Map // the messages that Slowed has logged

	mu          sync.Mutex
	waits       []*wait // in the order they began
	job, export string
	began       time.Time // of the work on export
	maxRun      time.Duration
	overdue     bool
	progressed  time.Time
	warnAfter   time.Duration // doubles with each warning about one stall
	report      *Report
}

type wait struct{ action, subject string }

type contextKey struct{}

// New returns a Monitor and a context that carries it. Call Check periodically.
func New(ctx context.Context, log *slog.Logger, now func() time.Time) (context.Context, *Monitor) {
	start := now()
	m := &Monitor{log: log, now: now, began: start, progressed: start, warnAfter: Threshold}
	return context.WithValue(ctx, contextKey{}, m), m
}

// Slowed warns, once per command, of something that makes it slower but does not stop it.
func Slowed(ctx context.Context, text string, args ...any) {
	m := From(ctx)
	if m == nil {
		return
	}
	if _, repeated := m.slowdowns.LoadOrStore(text, true); !repeated {
		message.Warnf("slowed", "%s", text).Log(m.log, args...)
	}
}

// From returns the context's Monitor, or nil. Advance, Reader and Stalled accept a nil Monitor.
func From(ctx context.Context) *Monitor {
	m, _ := ctx.Value(contextKey{}).(*Monitor)
	return m
}

// Wait names what the command is waiting for until done is called. The text completes "waiting to",
// and must hold no secret. Waits may nest and overlap: the one that began last is reported.
func Wait(ctx context.Context, action, subject string) (done func()) {
	m := From(ctx)
	if m == nil {
		return func() {}
	}
	w := &wait{action, subject}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits = append(m.waits, w)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.waits = slices.DeleteFunc(m.waits, func(other *wait) bool { return other == w })
	}
}

// Track sets the current export and its longest expected duration. export is "" until it has an ID.
// The duration is measured from the start of the command, or from the change to another export.
func Track(ctx context.Context, job, export string, maxRun time.Duration) {
	m := From(ctx)
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.export != "" && m.export != export {
		m.began, m.overdue = m.now(), false
	}
	m.job = job
	m.export = export
	m.maxRun = maxRun
}

// Advance records progress. It is cheap enough to call for every row.
func (m *Monitor) Advance() {
	if m != nil && !m.moved.Load() {
		m.moved.Store(true)
	}
}

// Reader returns a reader that records progress whenever r yields data.
func (m *Monitor) Reader(r io.Reader) io.Reader {
	if m == nil {
		return r
	}
	return reader{r, m}
}

type reader struct {
	from    io.Reader
	monitor *Monitor
}

func (r reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		r.monitor.Advance()
	}
	return n, err
}

// Check updates the result of Stalled and logs the warnings that are due.
func (m *Monitor) Check() {
	m.mu.Lock()
	now := m.now()
	wasOverdue := m.overdue
	maxRun := m.maxRun
	job := m.job
	if m.moved.Swap(false) {
		m.progressed, m.warnAfter = now, Threshold
	}
	overdue := maxRun > 0 && now.Sub(m.began) > maxRun
	idle := now.Sub(m.progressed)
	waitingTo := m.waitingTo()
	m.overdue, m.report = overdue, nil
	if idle >= Threshold {
		m.report = &Report{Since: m.progressed.UTC(), WaitingTo: waitingTo, Overdue: overdue}
	}
	warn := idle >= m.warnAfter
	for m.warnAfter <= idle {
		m.warnAfter *= 2
	}
	m.mu.Unlock() // a blocked log must not block the export

	if overdue && !wasOverdue {
		message.Warnf("slow_run", "the run is taking longer than %s; raise %s, or set --timeout to end such runs", advice.Key("max_run"), advice.Key("max_run")).
			Log(m.log, "job", job, "max_run", maxRun)
	}
	if warn {
		message.Warnf("waiting", "no progress: waiting to %s", waitingTo).Log(m.log, "for", idle.Truncate(time.Second))
	}
}

func (m *Monitor) waitingTo() string {
	if len(m.waits) == 0 {
		return "continue"
	}
	last := m.waits[len(m.waits)-1]
	return last.action + " " + last.subject
}

// WaitingTo returns what the command is waiting for now, stalled or not.
func (m *Monitor) WaitingTo() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waitingTo()
}

// Job returns the job that Track named last.
func (m *Monitor) Job() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.job
}

// Stalled returns the stall that the last Check found, or nil.
func (m *Monitor) Stalled() *Report {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.report
}
