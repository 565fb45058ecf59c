package load

import (
	"context"
	"errors"
	"time"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Options says what to do for a loader.
type Options struct {
	Loader string
	// Command loads one table of one run. Its error is stored, so it must hold no secret. If it is nil,
	// nothing is loaded.
	Command func(context.Context, Handover) error

	DryRun    bool             // report what would be loaded, and modify nothing
	StartFrom string           // where a new loader starts: Beginning, Now, or "" for the beginning unless it has run before
	Skip      []runstate.Token // never load these runs
	Retire    bool             // stop keeping exports for the loader, and do nothing else

	Arguments shell.Words // those that select the scope, for suggested commands
}

// The values of Options.StartFrom.
const (
	Beginning = "beginning"
	Now       = "now" // skip the exports that exist
)

// Report is what a call has done or, in a dry run, would do.
type Report struct {
	Status
	Loaded  []Handover       `json:"loaded"`
	Skipped []runstate.Token `json:"skipped,omitempty"`
	Retired bool             `json:"retired,omitempty"`
}

// session is the state of one call of Load.
type session struct {
	*outbox
	Options
	report Report
	table  string // the name of a renamed job's only table, or ""

	records   *features.Sink // the loader's home
	loader    loaders.Registered
	lease     *loaders.Lease
	manifests map[history.ListedManifest]*export
}

// Load hands a scope's new exports to a loader's command, and stops at the first failure. It returns the
// report after an error too.
func Load(ctx context.Context, scanner *history.Scanner, scope history.Scope, opts Options) (Report, error) {
	report := Report{Status: Status{Loader: opts.Loader, Job: scope.Job}, Loaded: []Handover{}}
	if !loaders.ValidName(opts.Loader) {
		return report, outcome.Failf(outcome.Usage, nil, "a loader's name has at most 40 lowercase letters, digits, - and _, such as warehouse").
			Because(cause.Arguments)
	}

	o, err := outboxOf(ctx, scanner, scope)
	if err != nil {
		return report, err
	}
	report.Home = o.home.To

	s := &session{outbox: o, Options: opts, report: report, manifests: map[history.ListedManifest]*export{}}
	defer s.close()
	err = s.run(ctx)
	if _, isExplained := errors.AsType[*outcome.Failure](err); err != nil && !isExplained {
		err = outcome.DestinationFailure(o.home.To, err)
	}
	return s.report, err
}

func (s *session) run(ctx context.Context) error {
	if err := s.openHome(ctx, false); err != nil {
		return err
	}
	if s.Retire {
		return s.retire(ctx)
	}

	first, err := s.look(ctx)
	if err != nil {
		return err
	}
	if err := s.checkScope(first); err != nil {
		return err
	}
	if err := s.checkProgress(); err != nil {
		return err
	}

	if s.isIdle(first) && !s.DryRun {
		s.warnOfOthers(first)
		s.report.Status.describe(s.loader, nil)
		return s.loader.ClearFailure(ctx, s.loader.SelectionID)
	}
	if err := s.followRename(ctx); err != nil {
		return err
	}
	s.warnOfOthers(first)
	if s.DryRun {
		return s.work(ctx, first, first.exports)
	}

	if err := s.openHome(ctx, true); err != nil {
		return err
	}
	if err := s.acquire(ctx); err != nil {
		s.report.Status.describe(s.loader, first.exports)
		return err
	}

	second, err := s.look(ctx)
	if err != nil {
		return err
	}
	return s.work(ctx, second, second.through(first))
}

// openHome opens the loader's home, and lists its progress. Only with write may that create the directory's ID.
func (s *session) openHome(ctx context.Context, write bool) (err error) {
	_ = sinks.CloseAll([]*features.Sink{s.records}) // nothing was written
	at := s.home
	at.Passive = !write
	s.records, err = s.Sinks.Open(ctx, at, write)
	if err != nil {
		s.records = nil
	}
	return err
}

func (s *session) close() {
	if s.lease != nil {
		ctx, cancel := context.WithTimeout(context.Background(), sinks.LookupTimeout)
		defer cancel()
		s.lease.Release(ctx)
	}
	_ = sinks.CloseAll([]*features.Sink{s.records}) // the notes are already durable
}

func (s *session) listProgress(ctx context.Context) error {
	progress, err := loaders.List(ctx, s.records, s.home.To, s.Loader)
	s.loader = loaders.Registered{Progress: progress, Selection: s.selection, SelectionID: s.selection.ID()}
	return err
}

// look lists the loader's progress and the manifests, and returns the backlog.
func (s *session) look(ctx context.Context) (*backlog, error) {
	if err := s.listProgress(ctx); err != nil {
		return nil, err
	}
	listed, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	return s.readBacklog(ctx, s.loader, listed, s.manifests)
}

// isIdle reports whether the call has nothing to load or record, and so needs no lease.
func (s *session) isIdle(b *backlog) bool {
	return len(b.exports)+len(b.outside)+len(s.Skip) == 0 && s.loader.IsRegistered(s.selection)
}

// checkScope fails if the scope is probably a mistake, so that it does not pass for having nothing new.
func (s *session) checkScope(b *backlog) error {
	if len(b.listed) == 0 && !stage.HasID(s.records) {
		return outcome.Failf(outcome.Unavailable, nil, "nothing has been exported to %s; run the export first, or check the address and that its volume is mounted", s.sink.To).
			Because(cause.NoExports)
	}

	for _, x := range b.orphans {
		if x.Dir == s.home.To {
			return outcome.Failf(outcome.Usage, nil, "%s has only a part of job %s, which exports many tables; pass the job file, or the directory above all its tables. "+
				"The command gets each table's name, and can ignore the others", x.Dir, x.manifest.Job).Because(cause.Arguments)
		}
	}
	return nil
}

// warnOfOthers warns of the exports that will not be loaded, although they may be wanted.
func (s *session) warnOfOthers(b *backlog) {
	handed := s.loader.Handed()
	for _, x := range b.orphans {
		if handed[x.Run] == nil {
			message.Warnf("not_loaded", "a run of many tables is not loaded, because the manifest that lists them all is missing; "+
				"let the run finish, or pass the job file or the directory above all its tables").Log(s.Log, "run", x.Run, "directory", x.Dir)
		}
	}

	warned := map[string]bool{}
	for _, x := range b.outside {
		m := x.manifest
		mayBeRenamed := s.job != nil && m.Job != s.job.Name && m.Origin == s.job.Origin && !m.Rejects
		if mayBeRenamed && !warned[m.Job] {
			warned[m.Job] = true
			message.Warnf("not_loaded", "the exports of job %s are not loaded, although they have the same source; "+
				"if that was this job's name, add `owns: [%[1]s]` to the job file", m.Job).Log(s.Log, "run", x.Run)
		}
	}
}

// leasePoll is the interval between attempts to take the lease.
const leasePoll = time.Second

// acquire takes the loader's lease, and waits for it as long as the command allows.
func (s *session) acquire(ctx context.Context) error {
	deadline := s.Retry.Now().Add(s.Wait)
	for {
		err := s.listProgress(ctx)
		if err == nil {
			s.lease, err = s.loader.Acquire(ctx, s.Env)
		}

		busy, isBusy := errors.AsType[*loaders.BusyError](err)
		if !isBusy {
			return err
		}
		if !s.Retry.Now().Before(deadline) || retry.Sleep(ctx, leasePoll) != nil {
			return s.busyError(busy)
		}
	}
}

func (s *session) busyError(busy *loaders.BusyError) error {
	return outcome.Failf(outcome.Locked, nil, "loader %s: %v; retry later, or add --wait 10m. If that process is gone, its lease ends within %.0f minutes",
		s.Loader, busy, loaders.LeaseDuration.Minutes()).Because(cause.LoaderLocked)
}

// command returns a command line for this loader.
func (s *session) command(format string, args ...any) shell.Words {
	scope := s.Arguments
	if scope == nil {
		scope = shell.Format("%s", s.home.To)
	}
	return shell.Format("clinkctl load %s --loader %s", scope, s.Loader).With(format, args...)
}
