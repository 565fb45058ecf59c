package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/telemetry"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// stopSignals returns the signals that request a clean stop. Handling SIGHUP would undo nohup, so it
// is left out if the process started with it ignored.
func stopSignals() []os.Signal {
	if signal.Ignored(syscall.SIGHUP) {
		return []os.Signal{os.Interrupt, syscall.SIGTERM}
	}
	return []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP}
}

// signalContext returns a context that ends at the first of stopSignals.
func signalContext() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), stopSignals()...)
}

// onDeadline calls f once the clock reaches deadline, unless that is zero or stop is called first.
func onDeadline(deadline time.Time, now func() time.Time, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var waiting sync.WaitGroup
	if !deadline.IsZero() {
		waiting.Go(func() {
			for now().Before(deadline) {
				if retry.Sleep(ctx, min(deadline.Sub(now()), ui.RefreshPeriod)) != nil {
					return
				}
			}
			f()
		})
	}
	return func() {
		cancel()
		waiting.Wait()
	}
}

// signalHandler handles stopSignals and --timeout. The first of them requests a clean stop and
// cancels the command after the grace period. A second SIGINT or SIGTERM exits immediately, which
// the journal makes safe. SIGHUP never does, because a closing terminal can send it twice.
type signalHandler struct {
	app      *app
	session  session
	began    time.Time
	stopping context.Context // ends at the first signal
	stop     context.CancelCauseFunc
	run      atomic.Pointer[string] // current run ID; nil before a run starts
	monitor  *stall.Monitor         // nil in a worker, which has no timeout or metrics
	sigint   chan struct{}          // closed at SIGINT, which Ctrl-C sends
	timedOut chan struct{}
	done     chan struct{}
	ended    chan struct{}
}

// stopOnSignals handles signals until finish is called.
func (a *app) stopOnSignals(parent context.Context, w session) (ctx context.Context, s *signalHandler, finish func()) {
	s = &signalHandler{
		app:      a,
		session:  w,
		began:    a.wiring.Now(),
		monitor:  stall.From(parent),
		sigint:   make(chan struct{}),
		timedOut: make(chan struct{}, 1),
		done:     make(chan struct{}),
		ended:    make(chan struct{}),
	}
	s.stopping, s.stop = context.WithCancelCause(context.Background())

	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals()...)
	stopTimer := onDeadline(w.deadline, a.wiring.Now, func() { s.timedOut <- struct{}{} })

	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer close(s.ended)
		s.listen(signals, w.grace, cancel)
	}()

	return ctx, s, func() {
		signal.Stop(signals)
		stopTimer()
		close(s.done)
		<-s.ended
		cancel()
	}
}

// explain adds the signal or timeout to the reason of each result that it has stopped. After Ctrl-C,
// it also says how to discard an uncommitted run, or that the stop has come too late.
func (s *signalHandler) explain(results []outcome.Result) {
	why := context.Cause(s.stopping)
	for i, r := range results {
		if why != nil && cause.Cause(r.Reason) == cause.Stopped {
			results[i].Reason = string(cause.Stopped.With(why.Error()))
		}

		isUnfinished := r.Outcome == "" && r.State() != nil
		if !s.interrupted() || !isUnfinished {
			continue
		}
		switch r.State().Decision {
		case runstate.Undecided:
			results[i].Warn(s.discardAdvice(string(r.Run)))
		case runstate.Commit:
			results[i].Warn(message.Warnf("stopping", "the run had already started to commit, so readers may see its rows"))
		}
	}
}

// interrupted reports whether SIGINT has arrived.
func (s *signalHandler) interrupted() bool {
	select {
	case <-s.sigint:
		return true
	default:
		return false
	}
}

func (s *signalHandler) discardAdvice(run string) message.Message {
	abandon := s.session.state.command("abandon %s", run)
	m := message.Warnf("stopping", "if the command was wrong, discard its run with `%s`", abandon)
	m.Next = abandon
	return m
}

// listen handles signals and the timeout until the command is done.
func (s *signalHandler) listen(signals <-chan os.Signal, grace time.Duration, cancel func()) {
	// late fires when the grace period ends, and tooLate if cancelling has had no effect either.
	// Each is nil, and so never ready, until its wait begins.
	var late, tooLate <-chan time.Time
	stop := func(why string, attrs ...any) {
		if late == nil {
			message.Warnf("stopping", "stopping: finishing or discarding the current checkpoint").
				Log(s.app.log, append(attrs, "grace", grace)...)
			reason := cause.Stopped.With(why)
			s.stop(reason.Mark(errors.New(why)))
			late = time.After(grace)
		}
	}

	var noted <-chan time.Time // nil until the first SIGINT or SIGTERM
	for {
		select {
		case <-s.done:
			return
		case <-late:
			message.Warnf("stopping", "grace period expired: cancelling").Log(s.app.log, "grace", grace)
			cancel()
			tooLate = time.After(cancelTimeout)
		case <-tooLate:
			message.Warnf("stopping", "an operation did not respond to cancellation: exiting").Log(s.app.log)
			r := outcome.Result{Job: s.monitor.Job(), Code: s.exitCode(), Reason: "the command was stopped, and an operation did not respond"}
			verdict := withResults(health.Of(), []outcome.Result{r})
			s.writeMetrics(r, verdict)
			s.app.sendAlerts(report{Code: r.Code, Verdict: verdict, Error: r.Reason})
			s.exitNow()
		case sig := <-signals:
			if sig != syscall.SIGHUP {
				if noted != nil {
					s.exitOnce(noted)
					return
				}
				if sig == os.Interrupt {
					close(s.sigint)
				}
				noted = time.After(noteTime)
			}
			stop("interrupted by a signal", "signal", sig.String())
		case <-s.timedOut:
			message.Warnf("stopping", "--timeout expired while waiting to %s", s.monitor.WaitingTo()).Log(s.app.log)
			stop("--timeout expired")
		}
	}
}

// samplingContext returns the context for guess and preview. If the source is a command, a signal
// cancels it instead of ending the process, so that the command is killed too.
func samplingContext(command bool) (context.Context, context.CancelFunc) {
	if command {
		return signalContext()
	}
	return context.WithCancel(context.Background())
}

// cancelTimeout bounds the wait after cancellation, since a write can hang in the kernel forever.
const cancelTimeout = 2 * time.Second

// noteTime is how long the first signal has to be recorded in the state. timeout(1) sends a second at once.
const noteTime = 250 * time.Millisecond

// exitOnce exits when the first signal has been noted, unless the command ends before that.
func (s *signalHandler) exitOnce(noted <-chan time.Time) {
	select {
	case <-noted:
		s.exitNow()
	case <-s.done:
	}
}

// exitNow exits without cleanup. resume recovers from the journal.
func (s *signalHandler) exitNow() {
	if run := s.run.Load(); run != nil && s.interrupted() {
		s.discardAdvice(*run).Log(s.app.log)
	}

	s.app.err.End()
	if b := s.session.backfill; b != nil {
		s.app.printNext(b.retryCommand())
	} else if run := s.run.Load(); run != nil {
		s.app.printNext(s.session.state.command("resume %s", *run).String())
	}
	os.Exit(int(s.exitCode()))
}

func (s *signalHandler) exitCode() outcome.Code {
	if s.run.Load() == nil {
		return outcome.Unavailable
	}
	return outcome.Incomplete
}

// writeMetrics records the exit of a command that does not return. It gives up after cancelTimeout,
// since the state may be what hangs.
func (s *signalHandler) writeMetrics(r outcome.Result, verdict health.Verdict) {
	if s.session.metrics == "" {
		return
	}

	written := make(chan struct{})
	w := s.session
	command := telemetry.Command{Results: []outcome.Result{r}, Verdict: verdict, Took: s.app.wiring.Now().Sub(s.began)}
	go func() {
		defer close(written)
		telemetry.WriteMetrics(s.app.engine(w.state), w.metrics, command)
	}()

	select {
	case <-written:
	case <-time.After(cancelTimeout):
	}
}
