package history

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// OfKey returns what the destinations still have of a key's export. last is the key's latest commit
// record. If the ledger's own sinks show neither a loss nor an interruption, OfKey also checks each
// database table that a run of many tables wrote rows to.
func (l *Ledger) OfKey(ctx context.Context, key publish.Key, last *publish.Mark) (Presence, error) {
	p, err := l.Latest(ctx, key, last)
	if err != nil || len(p.Losses) > 0 || p.Interrupted {
		return p, err
	}

	for _, view := range last.State().ByStream() {
		if view.Rows() == 0 {
			continue
		}
		then, err := plan.Decode(view.Begun.Plan)
		if err != nil {
			return p, err
		}
		losses, err := l.tableLosses(ctx, TableSinks(then), rowIdentities(view.Begun), last.Run)
		if err != nil {
			return p, err
		}
		p.Losses = append(p.Losses, losses...)
	}
	return p, nil
}

// OfEarlierKey returns the losses of an earlier key of the job, whose journal s shows a commit. It
// returns none if a table has lost only its commit records and may still have the rows.
func (l *Ledger) OfEarlierKey(ctx context.Context, s *runstate.State) (Losses, error) {
	b := s.Begun
	mark, err := l.Lookup(ctx, b.Key, b.Again)
	if err != nil && outcome.KeyFailure(err) == nil {
		return nil, err
	}

	// If the key's latest record is older than the run, the run was an overwrite whose own record is
	// lost.
	lostOverwrite := mark != nil && mark.State().Begun.Slot < b.Slot && mark.Run < b.Run
	if mark != nil && !lostOverwrite {
		p, err := l.Presence(ctx, mark.State())
		return p.Losses, err
	}

	losses, err := l.WithoutRecord(ctx, l.Key(b.Key, b.Again), s)
	if slices.ContainsFunc(losses, func(loss Loss) bool { return loss.State == UnrecordedWithRows }) {
		return nil, err
	}
	return losses, err
}

// TableSinks returns those of a plan's sinks that are tables or topics.
func TableSinks(p plan.Plan) []plan.Sink {
	return slices.DeleteFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Records == nil })
}

// rowIdentities returns the identities of a run's sinks, except for the rejects directory.
func rowIdentities(b *runstate.Begun) (identities []string) {
	for _, id := range b.Sinks {
		if !id.Rejects {
			identities = append(identities, id.Identity)
		}
	}
	return identities
}

// WithoutRecord returns the losses of a key whose journal s shows a commit, but whose commit record
// is gone.
func (l *Ledger) WithoutRecord(ctx context.Context, key publish.Key, s *runstate.State) (losses Losses, _ error) {
	var renewed []plan.Sink // the sinks that have another ID than the run recorded, or none
	for _, absent := range l.Absent {
		losses = append(losses, l.lossAt(absent, Unrecorded))
		renewed = append(renewed, absent)
	}

	// Look for other traces of the run at each sink, such as its manifest or done note.
	traced := false
	for i, sink := range l.Open {
		trace, err := publish.EndAt(ctx, sink, s.Begun.Run)
		state := Present
		if err == nil && trace == publish.Finished {
			state, err = tableState(ctx, sink, LastRows(s))
		}
		if err != nil {
			return nil, outcome.DestinationFailure(l.Plans[i].To, err)
		}

		if state != Present {
			losses = Losses{l.lossAt(l.Plans[i], state)}
			losses.markRollbacksPartial() // only the commit record could show that the whole export was undone
			return losses, nil
		}

		if trace == publish.NoTrace {
			losses = append(losses, l.lossAt(l.Plans[i], Unrecorded))
		}
		if !Wrote(s.Begun, sink) {
			renewed = append(renewed, l.Plans[i])
		}
		traced = traced || trace != publish.NoTrace
	}

	table := slices.IndexFunc(losses, func(loss Loss) bool { return loss.Kind == Table })
	switch {
	case table >= 0 && traced:
		// Another sink still shows the run, so this table was restored or recreated.
		losses[table].State = Recreated
	case table >= 0 && !l.ReadOnly:
		// No sink shows the run, but an appended table may have kept its rows.
		populated, err := l.firstPopulated(ctx, renewed)
		return append(losses, populated...), err
	case table < 0 && len(renewed) == 0:
		// Every sink has kept its ID, so the sink with the commit records may have been restored.
		later, err := l.LostAfter(ctx, key, nil)
		return append(losses, later...), err
	}
	return losses, nil
}

// firstPopulated returns a loss for the first appended table among renewed that has rows, or for
// which that cannot be determined. Such a table has a new ID but may have lost only its commit
// records, so exporting again could duplicate rows.
func (l *Ledger) firstPopulated(ctx context.Context, renewed []plan.Sink) (Losses, error) {
	for _, s := range renewed {
		if !s.Appends() {
			continue
		}

		table, err := l.Sinks.Open(ctx, s.Place(), true)
		if errors.Is(err, stage.ErrRefused) || errors.Is(err, fs.ErrNotExist) {
			continue // the table does not exist, and the run creates it or reports that
		}
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}

		populated := false
		if table.Populated != nil {
			populated, err = table.Populated.HasRows(ctx)
		}
		err = errors.Join(err, table.Close())
		if populated || errors.Is(err, stage.ErrUnverifiable) {
			return Losses{l.lossAt(s, UnrecordedWithRows)}, nil
		}
		if err != nil {
			return nil, outcome.DestinationFailure(s.To, err)
		}
	}
	return nil, nil
}

// KeyRun is a run that has committed rows under a key.
type KeyRun struct {
	Run, Export runstate.Token
	Job         string
	Rows        int64
	Final       bool // no checkpoint follows it
}

// RunsOfKey returns the runs that have committed rows under a key, according to the job's journals
// and the sinks' manifests. A run may appear more than once. RunsOfKey does not rely on the key's
// commit records, which a restore may have taken away.
func (l *Ledger) RunsOfKey(ctx context.Context, job, key string) (runs []KeyRun, _ error) {
	known, err := l.Store.WorkingSet(job, runstore.ExportName(key, ""))
	if err != nil {
		return nil, err
	}
	for _, r := range known {
		b := r.Begun()
		if b == nil || b.Key != key {
			continue
		}
		if s := r.View.State; s.Decision == runstate.Commit && s.Totals().Rows > 0 {
			runs = append(runs, KeyRun{Run: b.Run, Export: b.Export(), Job: b.Job, Rows: s.Totals().Rows, Final: s.Final()})
		}
	}

	for i := range l.Open {
		manifests, err := l.ManifestsOfKey(ctx, i, key)
		if err != nil {
			return nil, err
		}
		for _, m := range manifests {
			if m.Rows > 0 || m.Checkpoint > 1 {
				runs = append(runs, KeyRun{
					Run:    m.Run,
					Export: cmp.Or(m.Export, m.Run),
					Job:    m.Job,
					Rows:   m.Rows,
					Final:  m.Export == "" || m.Final,
				})
			}
		}
	}
	return runs, nil
}

// ManifestsOfKey returns the manifests of a key at a sink, including those that are only in its commit
// records or their copies.
func (l *Ledger) ManifestsOfKey(ctx context.Context, sink int, name string) ([]*publish.Manifest, error) {
	s, open := l.Plans[sink], l.Open[sink]
	all, err := l.Manifests(ctx, s)
	if err != nil {
		return nil, err
	}

	// A commit record implies the run's manifest, even if the stored manifest is gone.
	commits, err := readCommits(ctx, []*features.Sink{open})
	if err != nil {
		return nil, err
	}
	for _, state := range commits {
		if i := SinkIndex(state.Begun, open); i >= 0 && state.Begun.Key == name {
			m, err := publish.ExpectedManifest(state, i)
			if err != nil {
				return nil, err
			}
			all = append(all, m)
		}
	}

	// Drop the manifests of other keys, of rejects, and of other destinations in the same directory.
	otherFile := func(a publish.ManifestArtifact) bool { return a.As != s.Place().File }
	all = slices.DeleteFunc(all, func(m *publish.Manifest) bool {
		if m.FileName != "" {
			return m.Key != name || s.File
		}
		return m.Key != name || m.Rejects || slices.ContainsFunc(m.Artifacts, otherFile)
	})

	// A sink that does not store the commit records has copies of the manifests, each named after
	// the preceding commit. Follow them from the start, and from each run that this has not reached.
	key := publish.Key{Name: name}
	copies, err := key.After(ctx, open, "")
	for _, m := range all {
		if err == nil && !slices.ContainsFunc(copies, func(c *publish.Manifest) bool { return c.Run == m.Run }) {
			var later []*publish.Manifest
			later, err = key.After(ctx, open, m.Run)
			copies = append(copies, later...)
		}
	}
	return append(all, copies...), err
}

// Holds checks which of a key's runs a sink still has. whole is the first such run that completes an
// export, or nil. part reports whether the sink has any rows of the runs.
func (l *Ledger) Holds(ctx context.Context, sink int, runs []KeyRun) (whole *KeyRun, part bool, _ error) {
	for _, r := range runs {
		has, err := l.Has(ctx, sink, r.Run)
		if err == nil {
			err = l.keepEvidence(ctx, l.Open[sink], r.Run, !has)
		}
		if err != nil {
			return nil, false, outcome.DestinationFailure(l.Plans[sink].To, err)
		}

		// A run is not complete if its manifest declares some of its output lost.
		complete := r.Final
		if has {
			m, err := readManifest(ctx, l.Open[sink], runstate.ManifestName(r.Run))
			if err := outcome.IgnoreAbsent(err); err != nil {
				return nil, false, outcome.DestinationFailure(l.Plans[sink].To, err)
			}
			if m != nil && len(m.Lost) > 0 {
				has, complete = m.Rows > 0, false
			}
		}

		if has && complete {
			return &r, true, nil
		}
		part = part || has
	}
	return nil, part, nil
}

// Has reports whether a sink still has the rows of a run.
func (l *Ledger) Has(ctx context.Context, sink int, run runstate.Token) (bool, error) {
	open := l.Open[sink]
	if deleted, err := l.Deleted(ctx, sink, run); deleted || err != nil {
		return false, err
	}

	trace, err := publish.EndAt(ctx, open, run)
	if err != nil {
		return false, err
	}
	if trace == publish.NoTrace {
		// The run has not ended here, but a table or topic may have receipts, which record its
		// loads.
		if open.Stager == nil {
			return false, nil
		}
		if receipts, err := open.Visible(ctx, run, stage.AllFolders); len(receipts) == 0 || err != nil {
			return false, err
		}
	}

	state, err := tableState(ctx, open, run)
	return state == Present, err
}

// Deleted reports whether forget or a later run has removed a run's output from a sink.
func (l *Ledger) Deleted(ctx context.Context, sink int, run runstate.Token) (bool, error) {
	return hasNote(ctx, l.Open[sink], stage.ForgottenNote(run))
}
