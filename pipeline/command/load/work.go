package load

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/runstate"
)

// recorder stores a pass's progress. It is a *loaders.Progress, or dryRun.
type recorder interface {
	RecordReplaced(ctx context.Context, run runstate.Token, replaced []runstate.Token) error
	RecordHanded(ctx context.Context, run runstate.Token, series string) error
	RecordTable(ctx context.Context, run runstate.Token, table string) error
	Settle(ctx context.Context, runs ...runstate.Token) error
}

// dryRun is a recorder that stores nothing.
type dryRun struct{}

func (dryRun) RecordReplaced(context.Context, runstate.Token, []runstate.Token) error { return nil }
func (dryRun) RecordHanded(context.Context, runstate.Token, string) error             { return nil }
func (dryRun) RecordTable(context.Context, runstate.Token, string) error              { return nil }
func (dryRun) Settle(context.Context, ...runstate.Token) error                        { return nil }

// pass works through one backlog.
type pass struct {
	*session
	record      recorder
	load        func(context.Context, Handover) error
	lineage     *lineage
	lastWriters map[string]runstate.Token
	vanished    map[runstate.Token]bool // the runs that were deleted before their turn
}

// work skips the exports that the options name, and loads the others that are due.
func (s *session) work(ctx context.Context, b *backlog, due []*export) (err error) {
	p := &pass{
		session:     s,
		record:      s.loader.Progress,
		load:        s.runCommand,
		lineage:     newLineage(s.loader.Progress, b),
		lastWriters: b.lastWriters(),
		vanished:    map[runstate.Token]bool{},
	}
	if s.DryRun {
		p.record = dryRun{}
		p.load = func(context.Context, Handover) error { return nil }
	}
	defer func() { err = errors.Join(err, p.conclude(ctx, b)) }()

	if err := p.skip(ctx, b); err != nil {
		return err
	}
	if err := s.register(ctx, b); err != nil {
		return err
	}
	if s.Command == nil && !s.DryRun {
		return nil
	}

	for _, x := range due {
		if slices.Contains(s.report.Skipped, x.Run) {
			continue
		}
		if err := p.loadExport(ctx, x); err != nil {
			return err
		}
	}
	return nil
}

// register makes the loader known to other commands, and records the manifests that it need not read again.
// Skipping a run registers nothing, because that may be done with another scope than the loader's own.
func (s *session) register(ctx context.Context, b *backlog) error {
	onlySkips := s.Command == nil && s.StartFrom == ""
	if s.DryRun || onlySkips {
		return nil
	}

	if s.loader.IsNew() && s.StartFrom != Now {
		s.Log.Info("a new loader gets every export, so its warehouse must not have their rows yet", "loader", s.Loader, "exports", len(b.exports))
	}
	if err := s.loader.Register(ctx, s.selection); err != nil {
		return err
	}
	s.remember()

	var outside []history.ListedManifest
	for _, x := range b.outside {
		outside = append(outside, x.ListedManifest)
	}
	return s.loader.RecordOutside(ctx, s.loader.SelectionID, outside)
}

// conclude reports the backlog that remains, and clears the last failure if there is none.
func (p *pass) conclude(ctx context.Context, b *backlog) (err error) {
	isDone := func(x *export) bool { return p.loader.IsSettled(x.Run) || p.vanished[x.Run] }
	remaining := slices.DeleteFunc(slices.Clone(b.exports), isDone)
	p.report.Status.describe(p.loader, remaining)

	if len(remaining) == 0 && !p.DryRun {
		return p.loader.ClearFailure(ctx, p.loader.SelectionID)
	}
	if p.report.Failure == nil && len(remaining) > 0 {
		p.report.Failure, err = p.loader.LastFailure(ctx, p.loader.SelectionID)
	}
	return err
}

// loadExport runs the command for each table of an export that has something to load or delete.
func (p *pass) loadExport(ctx context.Context, x *export) error {
	exists, err := p.stillExists(ctx, x)
	if err != nil || !exists {
		p.vanished[x.Run] = err == nil
		return err
	}
	if err := p.checkLoadable(ctx, x); err != nil {
		return err
	}
	if err := p.recordReplaced(ctx, x); err != nil {
		return err
	}

	tables := x.tables()
	for i, t := range tables {
		replaces := p.lineage.replacedBy(x, t)
		isEmpty := len(t.Artifacts) == 0 && len(replaces) == 0
		if isEmpty || p.loader.HasTable(x.Run, t.Table) || p.isOverwritten(x, t) {
			continue
		}

		if err := p.loadTable(ctx, x, t, replaces); err != nil {
			return err
		}
		if i == len(tables)-1 {
			break
		}
		if err := p.record.RecordTable(context.WithoutCancel(ctx), x.Run, t.Table); err != nil {
			return err
		}
	}
	return p.record.Settle(context.WithoutCancel(ctx), x.Run)
}

func (p *pass) recordReplaced(ctx context.Context, x *export) error {
	replaced, err := p.lineage.learn(ctx, p.outbox, x)
	if err != nil {
		return err
	}
	return p.record.RecordReplaced(ctx, x.Run, replaced)
}

// checkLoadable fails if an export's rows are not all there. Later exports must not overtake it.
func (p *pass) checkLoadable(ctx context.Context, x *export) error {
	skip := p.command("--skip %s", x.Run)
	switch {
	case x.damage != nil:
		p.recordFailure(ctx, x.Run, "", string(cause.Damaged))
		return outcome.Failf(outcome.NeedsIntervention, nil, "loader %s: cannot read %s: %v. Restore it from a backup or, to go on without its rows, run `%s`",
			p.Loader, join(x.Dir, runstate.ManifestName(x.Run)), x.damage, skip).Because(cause.Damaged)
	case x.manifest.Outcome != runstate.Done:
		p.recordFailure(ctx, x.Run, "", string(cause.Partial))
		return outcome.Failf(outcome.NeedsIntervention, nil, "loader %s: %s is partial, because some of its files were lost. Export it again with --overwrite or, to go on without its rows, run `%s`",
			p.Loader, describeRun(x.Run, x.manifest.Key), skip).Because(cause.Partial)
	}
	return nil
}

// isOverwritten reports whether a later run has replaced a table's single file. It warns if that run does
// not have the table's rows.
func (p *pass) isOverwritten(x *export, t table) bool {
	writer := p.lastWriters[t.singleFile]
	if writer == "" || writer == x.Run {
		return false
	}

	if x.manifest.Key != "" || x.manifest.Position != "" {
		message.Warnf("not_loaded", "%s is not loaded, because a later run has replaced its file; export to a directory, or load after every run",
			describeRun(x.Run, x.manifest.Key)).Log(p.Log, "file", t.singleFile)
	}
	return true
}

func (p *pass) loadTable(ctx context.Context, x *export, t table, replaces []runstate.Token) error {
	h, err := p.handover(ctx, x, t, replaces)
	if err != nil {
		return err
	}

	if p.table != "" && len(x.manifest.Tables) == 0 {
		h.Table = p.table
	}

	series, _ := p.lineage.seriesOf(x, t)
	if err := p.record.RecordHanded(ctx, x.Run, series); err != nil {
		return err
	}
	p.lineage.addHanded(x.Run, series)

	if err := p.load(ctx, h); err != nil {
		return err
	}
	p.report.Loaded = append(p.report.Loaded, h)
	return nil
}

// runCommand runs the loader's command, and records its failure.
func (s *session) runCommand(ctx context.Context, h Handover) error {
	if s.lease.Lost() {
		return s.busyError(&loaders.BusyError{})
	}

	s.Log.Info("loading", "run", h.Run, "key", h.Key, "table", h.Table, "rows", h.Rows)
	err := s.Command(ctx, h)
	if err == nil {
		return nil
	}

	s.recordFailure(ctx, h.Run, h.Table, err.Error())
	remedy := "Repeat the command to continue from there"
	if ctx.Err() == nil {
		remedy = fmt.Sprintf("Fix the cause, and repeat the command. To go on without that run's rows instead, run `%s`", s.command("--skip %s", h.Run))
	}
	return outcome.Failf(outcome.Unavailable, nil, "loader %s: table %s of %s: %w. %s", s.Loader, h.Table, describeRun(h.Run, h.Key), err, remedy).
		Because(cause.CommandFailed)
}

// recordFailure stores a failure for status, even if the command has been stopped.
func (s *session) recordFailure(ctx context.Context, run runstate.Token, table, why string) {
	if s.DryRun {
		return
	}
	s.report.Failure = &loaders.Failure{Run: run, Table: table, Cause: why, At: s.Retry.Now().UTC(), Host: s.Process.Host}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sinks.LookupTimeout)
	defer cancel()
	if err := s.loader.RecordFailure(ctx, s.loader.SelectionID, *s.report.Failure); err != nil {
		message.Warnf("not_recorded", "cannot record the loader's failure for status").Log(s.Log, "error", err)
	}
}

func describeRun(run runstate.Token, key string) string {
	if key == "" {
		return "run " + string(run)
	}
	return fmt.Sprintf("run %s (key %s)", run, key)
}
