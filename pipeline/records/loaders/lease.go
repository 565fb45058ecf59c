package loaders

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/subprocess"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
)

const (
	// LeaseDuration is how long the lease of a process on a lost host keeps others waiting.
	LeaseDuration = 2 * time.Minute
	renewalPeriod = LeaseDuration / 4
)

// Owner is the content of a lease.
type Owner struct {
	Host    string    `json:"host"`
	Process int       `json:"process"`
	Renewed time.Time `json:"renewed"`
}

// BusyError means that another process has the loader's lease. Owner is zero if it has only just taken it.
type BusyError struct{ Owner Owner }

func (e *BusyError) Error() string {
	if e.Owner.Host == "" {
		return "another process is running it"
	}
	return fmt.Sprintf("process %d on %s is running it", e.Owner.Process, e.Owner.Host)
}

// Lease keeps two processes of one loader apart, as a best effort: nothing stops a process that stalls
// for longer than LeaseDuration, or a statement that outlives its client.
//
// Notes cannot be changed, so a process takes or renews the lease by creating the next number, and then
// deletes the previous one.
type Lease struct {
	env      *process.Env
	progress *Progress // only its name and sink are used, since renewals are concurrent
	number   int
	lost     atomic.Bool
	stop     func()
}

// activeOwner returns the process that has the lease, or nil.
func (p *Progress) activeOwner(ctx context.Context, env *process.Env) (*Owner, error) {
	if p.lastLease() == 0 {
		return nil, nil
	}

	var owner Owner
	found, err := p.read(ctx, kindLease, strconv.Itoa(p.lastLease()), &owner)
	if err != nil {
		return nil, err
	}
	if !found { // the lease was renewed or released since the listing
		return &Owner{}, nil
	}

	now := env.Retry.Now()
	expired := now.Sub(owner.Renewed) > LeaseDuration || clockskew.InFuture(owner.Renewed, now)
	exited := owner.Host == env.Process.Host && subprocess.Exited(owner.Process)
	if expired || exited {
		return nil, nil
	}
	return &owner, nil
}

func (p *Progress) lastLease() (last int) {
	for id := range p.notes[kindLease] {
		number, _ := strconv.Atoi(id) // another name counts as 0
		last = max(last, number)
	}
	return last
}

// Acquire takes the lease, and renews it until Release. It returns a *BusyError if another process has it.
// The progress must be listed again afterwards.
func (p *Progress) Acquire(ctx context.Context, env *process.Env) (*Lease, error) {
	owner, err := p.activeOwner(ctx, env)
	if err != nil {
		return nil, err
	}
	if owner != nil {
		return nil, &BusyError{*owner}
	}

	lease := &Lease{env: env, progress: p, number: p.lastLease()}
	err = lease.advance(ctx)
	if errors.Is(err, fs.ErrExist) {
		return nil, &BusyError{}
	}
	if err != nil {
		return nil, fmt.Errorf("take the lease of loader %s: %w", p.Name, err)
	}

	// A renewal is not interrupted, because that could leave a note of which Release does not know.
	lease.stop = retry.Every(ctx, renewalPeriod, func(ctx context.Context) { lease.renew(context.WithoutCancel(ctx)) })
	return lease, nil
}

func (l *Lease) renew(ctx context.Context) {
	if l.Lost() {
		return
	}

	// A process that has taken over has deleted this one's note.
	_, err := l.progress.sink.Note(ctx, l.noteName(l.number))
	if err == nil {
		err = l.advance(ctx)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		l.lost.Store(true)
	} else if err != nil {
		l.env.Log.Debug("cannot renew the loader's lease", "error", err) // the next renewal may succeed
	}
}

// advance creates the next number, and deletes the previous one.
func (l *Lease) advance(ctx context.Context) error {
	sink, next := l.progress.sink, l.noteName(l.number+1)
	text, err := json.Marshal(Owner{Host: l.env.Process.Host, Process: l.env.Process.PID, Renewed: l.env.Retry.Now().UTC()})
	if err != nil {
		return err
	}

	// A request that was repeated after a lost reply finds its own note.
	err = sink.PutNote(ctx, next, text)
	if errors.Is(err, fs.ErrExist) {
		if stored, _ := sink.Note(ctx, next); string(stored) == string(text) {
			err = nil
		}
	}
	if err != nil {
		return err
	}

	l.number++
	if l.number == 1 {
		return nil
	}
	return sink.Directory.RemoveHidden(ctx, l.noteName(l.number-1))
}

func (l *Lease) noteName(number int) string {
	return l.progress.noteName(kindLease, strconv.Itoa(number))
}

// Lost reports whether another process has taken the lease.
func (l *Lease) Lost() bool { return l.lost.Load() }

// Release gives the lease up. If that fails, the lease expires.
func (l *Lease) Release(ctx context.Context) {
	l.stop()
	if l.Lost() {
		return
	}
	if err := l.progress.sink.Directory.RemoveHidden(ctx, l.noteName(l.number)); err != nil {
		l.env.Log.Debug("cannot release the loader's lease", "error", err)
	}
}
