package pipeline

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// acquisition is the outcome of acquire.
type acquisition struct {
	active *activeRun // a locked run to finish
	own    bool       // active is the requested run
	ended  *Entry     // the requested run, already committed
	busy   *Entry     // the requested run, owned by another process
}

// acquire selects the next run to work on, under the job lock: first interrupted runs of other
// keys, then the requested one. It skips the runs in tried. If the request has no run, it calls
// begin unless that is nil.
func (e *Engine) acquire(ctx context.Context, req request, tried map[runstate.Token]error, begin func([]Entry) (*activeRun, error)) (c acquisition, err error) {
	defer stall.Wait(ctx, "lock a run in", e.Home)()
	job, err := e.lockJob(ctx, req.plan.Name)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	runs, err := e.runsFor(req)
	if err != nil {
		return c, err
	}
	for _, r := range runs {
		if _, done := tried[r.Run]; done || !r.open() || r.Err == nil && req.policy.resumes(req, r.View.State.Begun) {
			continue
		}
		if ar, err := e.acquireOther(r, tried); ar != nil || err != nil {
			return acquisition{active: ar}, err
		}
	}
	c, err = e.acquireOwn(runs, req, tried)
	if err != nil || c != (acquisition{}) || begin == nil {
		return c, err
	}
	c.active, err = begin(runs)
	c.own = true
	return c, err
}

// acquireOther locks an interrupted run of another key. It skips live runs and records unreadable
// ones in tried.
func (e *Engine) acquireOther(r Entry, tried map[runstate.Token]error) (*activeRun, error) {
	if r.Err != nil {
		tried[r.Run] = e.unreadable(r)
		return nil, nil
	}
	l, err := e.lockRun(r)
	if errors.Is(err, vfs.ErrLocked) {
		return nil, nil
	}
	if err != nil {
		r.Err = err
		tried[r.Run] = e.unreadable(r)
		return nil, nil
	}
	return e.attach(l), nil
}

func (e *Engine) acquireOwn(runs []Entry, req request, tried map[runstate.Token]error) (acquisition, error) {
	r, err := e.ownRun(runs, req, tried)
	if r == nil || !r.open() {
		return acquisition{ended: r}, err
	}
	l, err := e.lockRun(*r)
	if errors.Is(err, vfs.ErrLocked) {
		return acquisition{busy: r}, nil
	}
	if err != nil {
		r.Err = err
		return acquisition{}, e.unreadable(*r)
	}
	if s := l.state(); req.sequence().once && req.samePlan(s.Begun) && s.Decision != runstate.Abort && !abortsPending(req.plan, s) {
		if err := e.bindRun(r.Run, nil); err != nil {
			return acquisition{}, errors.Join(err, l.release())
		}
	}
	return acquisition{active: e.attach(l), own: true}, nil
}

// ownRun returns the run that stands for the request: the first incomplete one that it resumes, or
// else the latest that committed it, or nil. It skips the runs in tried.
func (e *Engine) ownRun(runs []Entry, req request, tried map[runstate.Token]error) (ended *Entry, _ error) {
	for _, r := range runs {
		switch _, done := tried[r.Run]; {
		case r.Err != nil: // only the state can tell whether it is the requested keyless export
			if b := r.begun(); ended == nil && !req.sequence().recorded && (b == nil || req.policy.is(req, b)) {
				return nil, e.unreadable(r)
			}
		case done:
		case r.open():
			if req.policy.resumes(req, r.begun()) {
				return &r, nil
			}
		case req.sequence().once && req.policy.is(req, r.begun()) && r.View.State.Ended.Outcome != runstate.Aborted:
			ended = &r
		}
	}
	return ended, nil
}

// begin creates a run's directory, lock and journal. The caller holds the job lock and found no
// match among runs. Shared state has no job lock, so there begin first claims the key and returns
// *runstate.ClaimedError if another process won.
// It calls bind with the journal's first line before it creates anything else.
func (e *Engine) begin(b runstate.Begun, exportDigest string, runs []Entry, bind func(line []byte) error) (*lockedRun, error) {
	line, err := runstate.FirstLine(b, e.options())
	if err != nil {
		return nil, err
	}
	if err := e.claim(b, claimName(b, exportDigest), line, runs); err != nil {
		return nil, err
	}
	if err := bind(line); err != nil {
		return nil, err
	}
	dir := path.Join(e.State, b.Job, string(b.Run))
	stamp := e.index(b.Job).Stamp()
	if err := e.FS.Mkdir(dir); err != nil {
		return nil, err
	}
	if err := e.FS.SyncDir(path.Dir(dir)); err != nil {
		return nil, err
	}
	lock, err := runstate.TakeLock(e.FS, dir)
	if errors.Is(err, vfs.ErrLocked) { // another process found the claim and took the run
		return nil, &runstate.ClaimedError{Line: line}
	}
	if err != nil {
		return nil, err
	}
	if err := e.register(b.Job, b.Run, stamp); err != nil {
		return nil, errors.Join(err, lock.Release(), runstate.Unmake(e.FS, dir))
	}
	journal, err := runstate.Import(e.FS, dir, line, e.options())
	if errors.Is(err, vfs.ErrFenced) {
		return nil, errors.Join(&runstate.ClaimedError{Line: line}, lock.Release())
	}
	if err != nil {
		return nil, errors.Join(err, lock.Release(), runstate.Unmake(e.FS, dir))
	}
	// The request still holds these, and they are large if the source has many files.
	if decoded := journal.State().Begun; bytes.Equal(decoded.Source, b.Source) && slices.Equal(decoded.Splits, b.Splits) {
		decoded.Source, decoded.Splits = b.Source, b.Splits
	}
	l, err := withPlan(dir, lock, journal)
	if err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return l, nil
}

// claim reserves a run's key in shared state, skipping claims of ended or quarantined runs.
func (e *Engine) claim(b runstate.Begun, name string, line []byte, runs []Entry) error {
	home, ok := e.FS.(runstate.Claimer)
	if !ok || b.Continues() { // links compete for their slot instead
		return nil
	}
	asides, err := e.asides(b.Job)
	if err != nil {
		return err
	}
	err = home.Claim(path.Join(e.State, b.Job, "keys", name), line, func(theirs []byte) (bool, error) {
		s, err := runstate.ParseLines("the claim of a key", theirs)
		if err != nil {
			return false, err
		}
		ended := slices.ContainsFunc(runs, func(r Entry) bool { return r.Run == s.Begun.Run && !r.open() })
		return ended || slices.ContainsFunc(asides, func(a Aside) bool { return a.Run == s.Begun.Run }), nil
	})
	if claimed, ok := errors.AsType[*runstate.ClaimedError](err); ok {
		return cmp.Or(e.complete(b.Job, claimed.Line), err)
	}
	return err
}

// claimName hashes what identifies an export.
func claimName(b runstate.Begun, exportDigest string) string {
	text := fmt.Sprintf("%q %d", b.Key, b.Again)
	if b.Position != nil {
		text = fmt.Sprintf("%q %d %d", b.Sequence, b.Again, b.Slot)
	} else if b.Key == "" {
		text = fmt.Sprintf("%s %s %d", exportDigest, b.Fingerprint, b.Again)
	}
	_, hex, _ := strings.Cut(runstate.DigestOf([]byte(text)), ":")
	return hex
}

// complete creates the journal of a claimed run, in case its process died before doing so. It
// also puts the run in the working set, where the next acquire finds it.
func (e *Engine) complete(job string, line []byte) error {
	s, err := runstate.ParseLines("the claim of a key", line)
	if err != nil {
		return err
	}
	dir := path.Join(e.State, job, string(s.Begun.Run))
	if _, err := runstate.Read(e.FS, dir, runstate.Format); !errors.Is(err, runstate.ErrNoRun) {
		return e.register(job, s.Begun.Run, "") // a damaged journal is reported when the run is resumed
	}
	// A directory of objects is listed only once it has one, and the run may not have a lease yet.
	if err := vfs.WriteNew(e.FS, path.Join(dir, "claimed"), nil); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := e.register(job, s.Begun.Run, ""); err != nil {
		return err
	}
	journal, err := runstate.Import(e.FS, dir, line, e.options())
	if errors.Is(err, vfs.ErrFenced) { // created meanwhile
		return nil
	}
	if err != nil {
		return err
	}
	return journal.Close()
}
