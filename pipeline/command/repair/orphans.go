package repair

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// FoundRun summarizes the staged data of a run that is not in the state directory.
type FoundRun struct {
	Run       runstate.Token `json:"run"`
	To        string         `json:"to"`
	Artifacts int            `json:"artifacts"` // staged files, complete or not
	Parts     int            `json:"parts"`
	Bytes     int64          `json:"bytes"`
	Since     time.Time      `json:"since"`             // time of the oldest
	Visible   []string       `json:"visible,omitempty"` // files that the run has published
}

// LostRun identifies a run without state for AbandonFromSink.
type LostRun struct {
	Run     runstate.Token
	Places  []stage.Place
	From    string // the command-line argument that named Places
	Because string // required to abandon a partly published run
}

// FromSink lists the staged data of runs that are not in this state directory. It deletes nothing,
// because those runs may be alive elsewhere.
func (operator *Operator) FromSink(ctx context.Context, places []stage.Place) ([]FoundRun, error) {
	known, err := operator.Store.Named(nil)
	if err != nil {
		return nil, err
	}
	found := []FoundRun{}
	located, err := operator.withMembers(ctx, places)
	if err != nil {
		return nil, err
	}
	for _, at := range located {
		err := operator.withFinder(ctx, at.Place, func(finder stage.Finder, _ *features.Sink) error {
			all, err := finder.Found(ctx)
			if err != nil {
				return err
			}
			for _, f := range all {
				if !slices.ContainsFunc(known, func(r runstore.Entry) bool { return r.Run == f.Run }) {
					found = addFound(found, at.root, f)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

func addFound(found []FoundRun, to string, f stage.Found) []FoundRun {
	i := slices.IndexFunc(found, func(r FoundRun) bool { return r.Run == f.Run && r.To == to })
	if i < 0 {
		found = append(found, FoundRun{Run: f.Run, To: to, Since: f.Since})
		i = len(found) - 1
	}
	r := &found[i]
	r.Artifacts, r.Parts, r.Bytes = r.Artifacts+1, r.Parts+f.Parts, r.Bytes+f.Bytes
	if r.Since.IsZero() || f.Since.Before(r.Since) {
		r.Since = f.Since
	}
	return found
}

// withFinder opens a destination that can list its staged data and calls f.
func (operator *Operator) withFinder(ctx context.Context, at stage.Place, f func(stage.Finder, *features.Sink) error) error {
	sink, err := operator.Sinks.Open(ctx, at, false)
	if err != nil {
		if len(at.Reach) == 0 && !errors.Is(err, fs.ErrNotExist) && strings.Contains(at.To, "://") {
			err = fmt.Errorf("%w; if the destination needs connection options, pass the job file instead of the URL", err)
		}
		return outcome.DestinationFailure(at.To, err)
	}
	finder := sink.Finder
	if finder == nil {
		return errors.Join(outcome.Failf(outcome.Usage, nil, "destination %s cannot list its staged files", at.To).
			Because(cause.WrongJobKind), sink.Close())
	}
	err = f(finder, sink)
	if err = errors.Join(err, sink.Close()); err != nil {
		if _, told := errors.AsType[*outcome.Failure](err); !told {
			err = outcome.DestinationFailure(at.To, err)
		}
	}
	return err
}

// AbandonFromSink deletes and returns the staged data of a run whose state is lost. It refuses a
// run that has a mark, and requires a reason for a partly published keyless run. It never touches
// published files.
func (operator *Operator) AbandonFromSink(ctx context.Context, lost LostRun) ([]FoundRun, error) {
	if _, err := runstate.ParseToken(string(lost.Run)); err != nil {
		return nil, outcome.Fail(outcome.Usage, nil, err).Because(cause.Arguments)
	}
	known, err := operator.Store.Named(nil)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(known, func(r runstore.Entry) bool { return r.Run == lost.Run }) {
		return nil, outcome.Failf(outcome.Usage, operator.Command("abandon %s", lost.Run), "run %s is in the state directory; abandon it without --from-sink", lost.Run).
			Because(cause.WrongRunState)
	}
	located, err := operator.withMembers(ctx, lost.Places)
	if err != nil {
		return nil, err
	}
	found, err := operator.inspectOrphan(ctx, lost, located) // check every destination before deleting at any
	if err != nil {
		return nil, err
	}
	for _, at := range located {
		err := operator.withFinder(ctx, at.Of(lost.Run), func(_ stage.Finder, sink *features.Sink) error {
			return sink.Sweep(ctx, lost.Run, nil)
		})
		if err != nil {
			return nil, err
		}
	}
	operator.Log.Info("deleted the run's staged files", "run", lost.Run, "because", lost.Because)
	return found, nil
}

// inspectOrphan returns a run's staged data, or an error if it must not be abandoned.
func (operator *Operator) inspectOrphan(ctx context.Context, lost LostRun, located []location) (found []FoundRun, err error) {
	staged, decided := 0, error(nil)
	for _, at := range located {
		if at.To == at.root {
			found, decided = append(found, FoundRun{Run: lost.Run, To: at.To}), cmp.Or(decided, operator.unmarkedAbove(ctx, at.Place, lost.Run))
		}
		err := operator.withFinder(ctx, at.Place, func(finder stage.Finder, sink *features.Sink) error { // as readers see it
			all, err := finder.Found(ctx)
			if err != nil {
				return err
			}
			for _, f := range all {
				if f.Run == lost.Run {
					found, staged = addFound(found, at.root, f), staged+1
				}
			}
			visible, err := operator.undecided(ctx, finder, sink, at.To, lost)
			for _, name := range visible {
				here := &found[len(found)-1]
				here.Visible = append(here.Visible, path.Join(at.relative(), name))
			}
			if f, ok := errors.AsType[*outcome.Failure](err); ok && f.Code == outcome.NeedsIntervention {
				decided, err = cmp.Or(decided, err), nil
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	if staged == 0 {
		return nil, outcome.Failf(outcome.Usage, operator.Command("resume --from-sink %s", lost.From), "the destination has no staged files of run %s; check the run ID", lost.Run).
			Because(cause.UnknownRun)
	}
	return found, decided
}

// undecided returns a run's published files. It fails if the run has a mark, or has published
// anything and no reason was given.
func (operator *Operator) undecided(ctx context.Context, finder stage.Finder, sink *features.Sink, to string, lost LostRun) (visible []string, err error) {
	if err := operator.unmarked(ctx, finder, sink, to, lost.Run); err != nil {
		return nil, err
	}
	if visible, err = sink.Visible(ctx, lost.Run, stage.AllFolders); err != nil {
		return nil, err
	}
	shows := visible
	if _, err := sink.Note(ctx, runstate.ManifestName(lost.Run)); err == nil {
		shows = append(shows, runstate.ManifestName(lost.Run))
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(shows) == 0 || lost.Because != "" {
		return visible, nil
	}
	return nil, outcome.Failf(outcome.NeedsIntervention, operator.Command("abandon --from-sink %s %s --reason '...'", lost.From, lost.Run),
		"%s contains %s, so run %s had started to commit. It has no commit record, so it cannot be finished without its state: add --reason to delete its staged files and keep the published ones",
		to, shows[0], lost.Run).Because(cause.WrongRunState)
}

// noBase reads the base plan of a plain run, which has none.
func noBase(runstate.BaseID) ([]byte, error) { return nil, fs.ErrNotExist }

// finishInstead finishes a committed plain run, which no key leads to, and returns the refusal to abandon it.
func (operator *Operator) finishInstead(ctx context.Context, mark *publish.Mark, to string) error {
	if r := operator.Runner.Adopt(ctx, mark); r.Err() != nil {
		return r.Err()
	}
	return outcome.Failf(outcome.Usage, nil, "%s has a commit record from run %s, so it was finished instead of abandoned", to, mark.Run).
		Because(cause.WrongRunState)
}

// unmarked fails if the destination holds the run's mark.
func (operator *Operator) unmarked(ctx context.Context, finder stage.Finder, sink *features.Sink, to string, run runstate.Token) error {
	marks, err := finder.Marks(ctx)
	if err != nil {
		return err
	}
	for _, name := range marks {
		data, err := sink.Note(ctx, name)
		if err != nil {
			return err
		}
		var mark publish.Mark
		if err := json.Unmarshal(data, &mark); err != nil {
			return fmt.Errorf("commit record %s: %w", name, err)
		}
		if mark.Run != run || mark.Journal == "" { // tombstones and claims have no journal
			continue
		}

		if commit, _, _ := publish.ReadSlotWith(name, data, noBase); commit != nil && commit.State().Begun.IsPlain() {
			return operator.finishInstead(ctx, commit, to)
		}
		if strings.HasPrefix(mark.Key, publish.ReservedKey) { // the user gave no key
			return outcome.Failf(outcome.NeedsIntervention, nil, "%s has a commit record from run %s; rerun the job to finish it", to, run).
				Because(cause.WrongRunState)
		}
		return outcome.Failf(outcome.NeedsIntervention, nil, "%s has a commit record for key %q from run %s; rerun the job with that key to finish it", to, mark.Key, run).
			Because(cause.WrongRunState)
	}
	return nil
}
