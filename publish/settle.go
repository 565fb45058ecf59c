package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/concurrent"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Settler decides and finishes one run. It can be interrupted between any two steps, and a new
// Settler continues from the journal.
type Settler struct {
	Journal  *runstate.Journal
	Sinks    []stage.Sink // in plan order
	Endings  []Ending     // indexed by sink; may be empty
	Here     func() error // fails if this process no longer owns the run
	Patience RetryPolicy
	Log      *slog.Logger
	Stop     <-chan struct{} // when closed, no decision is made, and no further publish or abort starts
	Fresh    bool            // this process began the run, so no other has published any of it
	Shared   bool            // ownership is a lease, so an earlier owner may still be running
	Repeat   bool            // apply the rows of a retracted run again instead of skipping them
	// Interrupt, if it is closed before Stop, makes that cancel the writes to tables that follow the decision.
	Interrupt <-chan struct{}
	// Redact, if set, returns the run's first record as its mark has it, which may be its argument.
	Redact func(*runstate.Begun) (*runstate.Begun, error)
	// BeforeMark, if set, is the last step before the mark is created. An error prevents the commit.
	BeforeMark func(context.Context) error
	// BeforeManifests, if set, is called once the rows are published, by every process that finishes the run.
	BeforeManifests func(context.Context) error
	// BeforeEnd, if set, is called when the run is fully published or aborted, before its last record.
	BeforeEnd func(context.Context) error
	// NotCommitted, if set, is called after BeforeEnd if the run was aborted or retracted, unless another did its work.
	NotCommitted func(context.Context)

	mu        sync.Mutex
	exhausted map[int]bool // sinks that have exhausted the retry policy
}

// Unfinished lists the artifacts that prevent a run from ending.
type Unfinished struct{ Problems []Problem }

func (u *Unfinished) Error() string {
	var lines []string
	for _, p := range u.Problems {
		lines = append(lines, p.Error())
	}
	return strings.Join(lines, "\n")
}

// NeedsIntervention reports whether retrying cannot help.
func (u *Unfinished) NeedsIntervention() bool {
	return slices.ContainsFunc(u.Problems, func(p Problem) bool { return p.Fate != Unknown })
}

// ForeignMark reports that another run committed the key.
type ForeignMark struct{ Mark *Mark }

func (f *ForeignMark) Error() string {
	if strings.HasPrefix(f.Mark.Key, ReservedKey) {
		return fmt.Sprintf("run %s committed first", f.Mark.Run)
	}
	return fmt.Sprintf("key %q was committed by run %s", f.Mark.Key, f.Mark.Run)
}

// OwnMark reports that the run's mark exists but was made from a different journal, for example
// because the state was restored from a backup.
type OwnMark struct{ Mark *Mark }

func (f *OwnMark) Error() string {
	return fmt.Sprintf("the journal of run %s is older than its commit record", f.Mark.Run)
}

// OlderError reports that a destination holds output that the run's journal does not record.
type OlderError struct{ What string }

func (e *OlderError) Error() string {
	return e.What + ": the journal is out of date"
}

var (
	// ErrStopped reports that work was left undone because a shutdown was requested.
	ErrStopped = errors.New("stopped")
	// ErrDecided reports that a run cannot be aborted because it is committed.
	ErrDecided = errors.New("the run has started to commit and can no longer be aborted")
)

func (s *Settler) state() *runstate.State { return s.Journal.State() }

// at returns the committer for a sink. The retry budget is per sink, or per root: once it is exhausted,
// each remaining artifact gets a single attempt.
func (s *Settler) at(sink int) committer {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.Patience
	if s.exhausted[s.state().Begun.RootOf(sink)] {
		p.Wait = 0
	}
	return committer{s.Sinks[sink], p, s.Log}
}

func (s *Settler) unanswered(p Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.exhausted == nil {
		s.exhausted = map[int]bool{}
	}
	s.exhausted[s.state().Begun.RootOf(p.Handle.Sink)] = p.Fate == Unknown
}

func (s *Settler) stopped() bool {
	select {
	case <-s.Stop:
		return true
	default:
		return false
	}
}

// Survey reconciles an undecided run with its destinations. Units whose staged data is gone are
// dropped, so that their ranges are read again. If a destination proves that the run was committed,
// Survey journals that decision.
func (s *Settler) Survey(ctx context.Context) error {
	var mark *Mark
	var manifestIn string
	var manifestErr error // it matters only if there is no mark
	own := s.Sinks[:len(s.state().Begun.OwnSinks())]
	err := concurrent.DoIf(features.CanOverlap(own...),
		func() (err error) {
			mark, err = s.findMark(ctx)
			return err
		},
		func() error {
			manifestIn, manifestErr = s.manifestAt(ctx)
			return nil
		},
	)
	if err != nil {
		return err
	}
	if mark != nil {
		return s.decideBy(ctx, mark)
	}
	if err := s.checkVisible(ctx); err != nil {
		return err
	}
	if manifestErr != nil || manifestIn != "" {
		return s.decideByManifest(ctx, manifestIn, manifestErr)
	}
	units, err := s.inspectUnits(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(units, func(u surveyed) bool { return u.published != "" }) {
		return s.decideByArtifact(ctx, units)
	}
	for _, u := range units {
		if u.gone == "" {
			continue
		}
		if err := s.drop(ctx, u); err != nil {
			return err
		}
	}
	return nil
}

// findMark returns the run's own mark, nil if its slot is free, or an error for anything else.
func (s *Settler) findMark(ctx context.Context) (*Mark, error) {
	b := s.state().Begun
	if b.MarkKey() == "" {
		return nil, nil
	}
	own, err := s.key().own().read(ctx, b.Slot)
	if err != nil {
		return nil, err
	}
	if own.free() {
		pruned, err := s.slotPruned(ctx)
		if pruned {
			err = ErrSlotLost
		}
		return nil, err
	}
	mark := own.mark
	if mark == nil {
		return nil, ErrSlotLost
	}
	if mark.Run != b.Run {
		return nil, &ForeignMark{mark}
	}
	if err := s.withdrawLateMark(ctx); err != nil {
		return nil, err
	}
	lines, err := s.Journal.Lines()
	if err != nil {
		return nil, err
	}
	if !runstate.SameProgress(lines, []byte(mark.Journal)) {
		return nil, &OwnMark{mark}
	}
	return mark, nil
}

// Winner returns a *ForeignMark if another run is known to have committed this run's slot.
func (s *Settler) Winner(ctx context.Context) error {
	_, err := s.findMark(ctx)
	if foreign, ok := errors.AsType[*ForeignMark](err); ok {
		return foreign
	}
	return nil
}

// checkVisible fails if a destination holds an artifact of the run that is not in the journal.
func (s *Settler) checkVisible(ctx context.Context) error {
	if s.Fresh {
		return nil // its journal cannot be outdated, and listing a large destination is slow
	}
	known := map[runstate.HandleID]bool{}
	for h := range s.state().Kept() {
		known[h.ID()] = true
	}
	return s.eachSink(ctx, func(ctx context.Context, i int) error {
		id := s.state().Begun.Sinks[i]
		names, err := s.Sinks[i].Visible(ctx, s.state().Begun.Run, id.Folders)
		if err != nil {
			return fmt.Errorf("list the run's files in %s: %w", s.state().Begun.Sinks[i].To, err)
		}
		for _, name := range names {
			if !known[runstate.HandleID{Sink: i, Name: name}] {
				return &OlderError{fmt.Sprintf("%s in %s is not in the journal", name, s.state().Begun.Sinks[i].To)}
			}
		}
		return nil
	})
}

// surveyed is the observed state of a unit.
type surveyed struct {
	unit      runstate.Unit
	published string // name of a published artifact, if any
	gone      string // description of a missing artifact, if any
}

func (s *Settler) inspectUnits(ctx context.Context) ([]surveyed, error) {
	seen, err := s.inspectAll(ctx, slices.Collect(s.state().Kept()))
	if err != nil {
		return nil, err
	}
	var units []surveyed
	for _, u := range s.state().Units {
		if u.Dropped {
			continue
		}
		unit := surveyed{unit: u.Unit}
		for _, h := range u.Handles {
			switch e := seen[h.ID()]; e.State {
			case stage.Published:
				unit.published = h.Name
			case stage.Gone:
				unit.gone = fmt.Sprintf("%s: %s", h.Name, e.Detail)
			}
		}
		units = append(units, unit)
	}
	return units, nil
}

// inspectAll inspects handles. Conflicts and failed inspections are returned as *Unfinished.
func (s *Settler) inspectAll(ctx context.Context, handles []runstate.Handle) (map[runstate.HandleID]stage.Evidence, error) {
	var mu sync.Mutex
	seen := listStaged(ctx, s.Sinks, handles)
	handles = slices.DeleteFunc(slices.Clone(handles), func(h runstate.Handle) bool { return seen[h.ID()].State == stage.Staged })
	err := s.all(ctx, handles, func(ctx context.Context, h runstate.Handle) error {
		e, err := s.at(h.Sink).inspect(ctx, h)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil || e.State == stage.Foreign:
			p := *verdict(h, e, err)
			s.unanswered(p)
			return p
		}
		mu.Lock()
		defer mu.Unlock()
		seen[h.ID()] = e
		return nil
	}, neverStop)
	return seen, err
}

// decideByArtifact restores a commit decision that the journal lost, given a published artifact.
func (s *Settler) decideByArtifact(ctx context.Context, units []surveyed) error {
	i := slices.IndexFunc(units, func(u surveyed) bool { return u.published != "" })
	if err := s.state().Committable(); err != nil {
		return &OlderError{fmt.Sprintf("%s is published, and %v", units[i].published, err)}
	}
	message.Warnf("recovering", "a file is already published, so the run was committed").
		Log(s.Log, "artifact", units[i].published)
	return s.Decide(ctx)
}

// manifestAt returns a destination that has the run's manifest, or "".
func (s *Settler) manifestAt(ctx context.Context) (string, error) {
	b := s.state().Begun
	for i := range b.OwnSinks() {
		_, err := s.manifests(i).Note(ctx, runstate.ManifestName(b.Run))
		if err == nil {
			return b.Sinks[i].To, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("read the run's manifest in %s: %w", b.Sinks[i].To, err)
		}
	}
	return "", nil
}

// decideByManifest restores a commit decision that the journal lost, given a published manifest.
func (s *Settler) decideByManifest(ctx context.Context, at string, err error) error {
	if err != nil {
		return err
	}
	if err := s.state().Committable(); err != nil {
		return &OlderError{fmt.Sprintf("the run's manifest is in %s, and %v", at, err)}
	}
	message.Warnf("recovering", "the manifest is already published, so the run was committed").Log(s.Log, "destination", at)
	return s.Decide(ctx)
}

func (s *Settler) drop(ctx context.Context, u surveyed) error {
	message.Warnf("recovering", "a staged file is missing; exporting its rows again").
		Log(s.Log, "subtask", u.unit.Subtask, "checkpoint", u.unit.Checkpoint, "seen", u.gone)
	return s.Drop(ctx, u.unit, u.gone)
}

// Drop takes back a unit of an undecided run and deletes its files, so that its ranges are read again.
// Survey must have found the run undecided.
func (s *Settler) Drop(ctx context.Context, u runstate.Unit, why string) error {
	if err := s.Journal.Append(runstate.Record{Dropped: &runstate.Dropped{UnitID: u.ID(), Why: why}}); err != nil {
		return err
	}
	for _, h := range u.Handles {
		if s.Shared && !holdsLocks(s.Sinks[h.Sink]) {
			continue // a stalled owner's mark may still commit the unit
		}
		if err := s.Sinks[h.Sink].Abort(ctx, h); err != nil {
			// The unit is already dropped, and the final cleanup tries again.
			message.Warnf("not_deleted", "could not delete a file of the discarded checkpoint").
				Log(s.Log, "artifact", h.Name, "error", err)
		}
	}
	return nil
}

// Decide records the decision to commit. Survey must have run since the last unit was prepared.
// With a key, creating the mark is the commit point and the journal record follows it.
func (s *Settler) Decide(ctx context.Context) error {
	if err := Gate(s.state()); err != nil {
		return err
	}
	if err := s.loadJoint(ctx); err != nil {
		return err
	}
	if err := s.Here(); err != nil {
		return err
	}
	if s.stopped() { // the command may have been stopped for being wrong
		return ErrStopped
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := s.readySets(ctx); err != nil {
		return err
	}
	if s.stopped() { // readySets has waited for the destinations
		return ErrStopped
	}
	b := s.state().Begun
	if b.MarkKey() == "" {
		return s.decide(nil)
	}
	if err := s.claimKey(ctx); err != nil {
		return err
	}
	if err := s.claimMembers(ctx); err != nil {
		return err
	}
	if s.BeforeMark != nil {
		if err := s.BeforeMark(ctx); err != nil {
			return cmp.Or(s.Winner(ctx), err)
		}
	}
	stored, manifests, err := s.putMark(ctx)
	if err != nil {
		return err
	}
	if stored != nil {
		return s.decideAs(ctx, stored, manifests)
	}
	mark, err := s.findMark(ctx) // whatever was stored is the decision
	if err != nil {
		return err
	}
	if mark == nil {
		return fmt.Errorf("the commit record is missing after it was written")
	}
	return s.decideBy(ctx, mark)
}

// decideBy journals the decision recorded in a mark.
func (s *Settler) decideBy(ctx context.Context, mark *Mark) error {
	return s.decideAs(ctx, mark, mark.Manifests)
}

// decideAs is decideBy for a *Mark or its JSON.
func (s *Settler) decideAs(ctx context.Context, mark any, manifests []string) error {
	if err := s.copyMark(ctx, mark); err != nil { // matters only after a crash that also loses the state
		message.Warnf("not_recorded", "could not copy the commit record; after a crash, replace: ours may not recognize this run's file").
			Log(s.Log, "error", err)
	}
	makeRoom(s.Journal.LinesReader().Size()) // mark is garbage now
	return s.decide(manifests)
}

func (s *Settler) decide(manifests []string) error {
	if s.state().Decision == runstate.Commit {
		return nil
	}
	return s.Journal.Append(runstate.Record{Decided: &runstate.Decided{Decision: runstate.Commit, Manifests: manifests}})
}
