package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Aside is the record of a quarantined run, stored in aside.json.
type Aside struct {
	Run     runstate.Token `json:"run"`
	Why     string         `json:"why"`
	Begun   *asideKey      `json:"begun,omitempty"`  // nil if the journal's first record cannot be read
	Visible []AsideNames   `json:"visible"`          // the run's published files
	Unseen  string         `json:"unseen,omitempty"` // why the sinks could not be listed
}

type asideKey struct {
	Key         string            `json:"key"`
	Again       int               `json:"again"`
	PlanDigest  string            `json:"plan_digest"`
	Fingerprint string            `json:"fingerprint"`
	Sinks       []runstate.SinkID `json:"sinks"`
}

// AsideNames lists files at one destination.
type AsideNames struct {
	To    string   `json:"to"`
	Names []string `json:"names"`
}

const asideFile = "aside.json"

// AbandonDamaged quarantines a run whose journal is unreadable or outdated, or whose destination is
// gone. Published files are listed, not deleted, and block the key while they exist. A run that has
// a mark is recovered from it instead.
func (e *Engine) AbandonDamaged(ctx context.Context, run runstate.Token, why string) (Result, *Aside) {
	r, err := e.Find(run)
	if err != nil {
		return failedResult(err), nil
	}
	if why == "" {
		return failedResult(failf(Usage, "", "--reason is required")), nil
	}
	lock, err := runstate.TakeLock(e.FS, r.Dir)
	if errors.Is(err, vfs.ErrLocked) {
		return failedResult(e.heldBy(r, e.Patience.Now())), nil
	}
	if err != nil {
		return failedResult(fail(Unavailable, "", err)), nil
	}
	res, aside, err := e.quarantine(ctx, r, lock, why)
	if err != nil {
		res.failed(err)
	}
	return res, aside
}

func (e *Engine) quarantine(ctx context.Context, r Entry, lock *runstate.Lock, why string) (res Result, aside *Aside, err error) {
	defer func() {
		if lock != nil {
			err = errors.Join(err, lock.Release())
		}
	}()
	res = Result{Run: r.Run, Job: r.Job}
	r.View, r.Err = runstate.Read(e.FS, r.Dir, runstate.Format) // reread under the lock
	if err := e.checkQuarantine(r); err != nil {
		return res, nil, err
	}
	aside = &Aside{Run: r.Run, Why: why}
	begun := r.begun()
	if begun != nil {
		aside.Begun = &asideKey{begun.Key, begun.Again, begun.PlanDigest, begun.Fingerprint, begun.Sinks}
	}
	mark, visible, err := e.inspectRun(ctx, r, begun)
	if unreachable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, stage.ErrElsewhere); err != nil && !unreachable {
		return res, nil, fail(Incomplete, "", err)
	} else if unreachable {
		aside.Unseen = err.Error()
	}
	if mark != nil {
		err := lock.Release()
		lock = nil
		if err != nil {
			return res, nil, err
		}
		return e.adoptOwn(ctx, r, mark), nil, nil
	}
	if r.Err == nil && aside.Unseen == "" && r.View.State.Decision == runstate.Commit {
		return res, nil, failf(Usage, e.command("resume %s", r.Run), "run %s is committing and its journal is intact, so it cannot be abandoned; resume it", r.Run)
	}
	if r.Err == nil && aside.Unseen == "" && len(visible) == 0 {
		return res, nil, failf(Usage, e.command("abandon %s", r.Run),
			"the journal of run %s is intact; resume the run, or abandon it without --damaged", r.Run)
	}
	aside.Visible = visible
	if aside.Unseen == "" && len(visible) == 0 {
		e.sweepQuarantined(ctx, r, begun)
	}
	if err := runstate.DropReserve(e.FS, r.Dir); err != nil { // the disk may be full
		return res, nil, fail(Incomplete, "", err)
	}
	text, err := json.MarshalIndent(aside, "", "  ")
	if err != nil {
		return res, nil, err
	}
	if err := vfs.WriteNew(e.FS, path.Join(r.Dir, asideFile), append(text, '\n')); err != nil && !errors.Is(err, fs.ErrExist) {
		return res, nil, fail(Incomplete, "", err)
	}
	if err := e.moveAside(r); err != nil {
		return res, nil, fail(Incomplete, "", err)
	}
	return res, aside, nil
}

// sweepQuarantined deletes the staged data of a quarantined run that published nothing.
func (e *Engine) sweepQuarantined(ctx context.Context, r Entry, begun *runstate.Begun) {
	sinks, _, err := e.openAll(ctx, r, begun)
	for _, s := range sinks {
		if sweeper := s.Sweeper; sweeper != nil && err == nil {
			err = sweeper.Sweep(ctx, r.Run, nil)
		}
		err = errors.Join(err, s.Close())
	}
	if err != nil { // leftovers are invisible to readers
		e.Log.Warn("could not delete the staged files of the quarantined run", "run", r.Run, "error", err)
	}
}

// checkQuarantine rejects runs that have ended or were written by a newer version.
func (e *Engine) checkQuarantine(r Entry) error {
	if newer, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
		return fail(NeedsIntervention, "", newer)
	}
	if r.Err != nil {
		return nil
	}
	if s := r.View.State; s.Ended != nil {
		return failf(Usage, "", "run %s has already ended (%s)", r.Run, s.Ended.Outcome)
	}
	return nil
}

// stillVisible fails if a quarantined run of the same export still has published files.
func (n *newRun) stillVisible(ctx context.Context) error {
	asides, err := n.engine.asides(n.request.plan.Name)
	if err != nil {
		return fail(NeedsIntervention, "", err)
	}
	for _, a := range asides {
		if !n.request.mayBe(a) {
			continue
		}
		visible, err := visibleIn(ctx, a.Run, n.sinks, n.begun.Sinks)
		if err != nil {
			return fail(Unavailable, "", err)
		}
		if len(visible) > 0 {
			return failf(NeedsIntervention, "", "run %s of this key was quarantined (%s), and %s still contains %s; delete those files and retry",
				a.Run, a.Why, visible[0].To, strings.Join(visible[0].Names, ", "))
		}
	}
	return nil
}

// mayBe reports whether a quarantined run could be the requested export.
func (req request) mayBe(a Aside) bool {
	if a.Begun == nil {
		return req.key == "" // a committed key would have a mark
	}
	// The record has no plan to compare, so any export of the same source matches.
	return req.policy.is(req, &runstate.Begun{Key: a.Begun.Key, Again: a.Begun.Again, PlanDigest: req.digest, Fingerprint: a.Begun.Fingerprint})
}

// asides returns a job's quarantined runs.
func (e *Engine) asides(job string) ([]Aside, error) {
	dir := path.Join(e.State, job)
	names, err := e.namesWithAsides(job)
	if err != nil {
		return nil, err
	}
	var all []Aside
	for _, name := range names {
		if !strings.HasPrefix(name, asidePrefix) {
			continue
		}
		text, err := vfs.ReadFile(e.FS, path.Join(dir, name, asideFile))
		if err != nil {
			return nil, err
		}
		var a Aside
		if err := json.Unmarshal(text, &a); err != nil {
			return nil, fmt.Errorf("%s: %w", path.Join(dir, name, asideFile), err)
		}
		all = append(all, a)
	}
	return all, nil
}

func (r Entry) begun() *runstate.Begun {
	if r.View == nil {
		return nil
	}
	return r.View.State.Begun
}

func (e *Engine) moveAside(r Entry) error {
	parent := path.Dir(r.Dir)
	if err := e.FS.SyncDir(r.Dir); err != nil {
		return err
	}
	if err := e.FS.RenameNoReplace(r.Dir, path.Join(parent, asidePrefix+string(r.Run))); err != nil {
		return err
	}
	return e.FS.SyncDir(parent)
}

// adoptOwn recreates a damaged journal from the run's mark and finishes the run.
func (e *Engine) adoptOwn(ctx context.Context, r Entry, mark *publish.Mark) Result {
	if err := runstate.SetJournalAside(e.FS, r.Dir); err != nil {
		res := Result{Run: r.Run, Job: r.Job}
		res.failed(fail(Unavailable, "", err))
		return res
	}
	return e.continueExport(ctx, e.adopt(ctx, mark), ResumeOptions{})
}

// inspectRun returns a run's mark if it has one, and otherwise its published files.
func (e *Engine) inspectRun(ctx context.Context, r Entry, begun *runstate.Begun) (*publish.Mark, []AsideNames, error) {
	sinks, ids, err := e.openAll(ctx, r, begun)
	defer func() {
		for _, s := range sinks {
			_ = s.Close() // nothing was staged
		}
	}()
	if err != nil {
		return nil, nil, err
	}
	if begun != nil && begun.MarkKey() != "" {
		mark, err := publish.KeyOf(begun, features.Sinks(sinks)).MarkAt(ctx, begun.Slot)
		if err == nil && mark == nil && r.Err != nil && e.sharedState() {
			mark, err = publish.Fence(ctx, begun, publish.RowSinks(features.Sinks(sinks), ids))
		}
		if err != nil || mark != nil && mark.Run == r.Run {
			return mark, nil, err
		}
	}
	visible, err := visibleIn(ctx, r.Run, sinks, ids)
	return nil, visible, err
}

// visibleIn lists a run's published files.
func visibleIn(ctx context.Context, run runstate.Token, sinks []*features.Sink, ids []runstate.SinkID) ([]AsideNames, error) {
	visible := []AsideNames{}
	for i, s := range sinks {
		lister := s.Lister
		if lister == nil {
			continue
		}
		names, err := lister.Visible(ctx, run, ids[i].Folders)
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			visible = append(visible, AsideNames{ids[i].To, names})
		}
	}
	return visible, nil
}

// openAll opens a run's destinations. The caller closes the returned sinks even after an error.
func (e *Engine) openAll(ctx context.Context, r Entry, begun *runstate.Begun) (sinks []*features.Sink, ids []runstate.SinkID, err error) {
	ids, places, err := e.destinationsOf(r, begun)
	for i, id := range ids {
		if err != nil {
			break
		}
		var s *features.Sink
		if s, err = e.openPlace(ctx, places[i], false); err != nil {
			break
		}
		sinks = append(sinks, s)
		if s.Identity() != id.Identity {
			err = fmt.Errorf("destination %s: %w", id.To, stage.ErrElsewhere)
		}
	}
	return sinks, ids, err
}

// destinationsOf returns a run's destinations, or those of all the job's runs if begun is nil.
func (e *Engine) destinationsOf(r Entry, begun *runstate.Begun) (ids []runstate.SinkID, places []stage.Place, err error) {
	all := []*runstate.Begun{begun}
	if begun == nil {
		runs, err := e.Runs(r.Job)
		if err != nil {
			return nil, nil, err
		}
		all = nil
		for _, o := range runs {
			if b := o.begun(); b != nil {
				all = append(all, b)
			}
		}
	}
	for _, b := range all {
		for _, id := range b.Sinks {
			if begun == nil && id.Folders != "" {
				id.Folders = stage.AllFolders // the pattern is another run's
			}
			if slices.Contains(ids, id) {
				continue
			}
			at, err := placeOf(b, id)
			if err != nil {
				return nil, nil, err
			}
			ids, places = append(ids, id), append(places, at.Of(r.Run))
		}
	}
	return ids, places, nil
}
