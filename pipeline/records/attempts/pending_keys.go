package attempts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/names/datekey"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/subprocess"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// A command with --keys records its keys before it starts the first, so that not even a kill can hide
// the rest. Whichever command then exports a key, or records its failure, strikes it from that record.
// The keys that remain are a finding once the command has stopped sending heartbeats.

const (
	pendingPrefix   = "keys."
	heartbeatPrefix = "alive."

	heartbeatInterval = time.Minute
	heartbeatLifetime = 3 * heartbeatInterval
)

// pendingKeys is the part of an Attempt that describes a command with --keys.
type pendingKeys struct {
	Keys    []string `json:"keys"`
	Command string   `json:"command"` // it lacks --state, and may have health.KeyList for the keys
	Host    string   `json:"host"`
	Process int      `json:"process"`
}

// Announce records that this process is about to export keys. first is the request for any of them,
// and command is as in pendingKeys. The caller calls done when it starts no further key. Errors are only
// logged, because no export depends on the record.
func (l Log) Announce(first Request, keys []string, command string) (done func()) {
	d, a, err := l.announce(first, keys, command)
	if err != nil {
		message.Warnf("not_recorded", "cannot record the keys for status").Log(l.Store.Log, "error", err)
	}
	if a == nil {
		return func() {}
	}

	// A failed heartbeat only makes status report the keys too early.
	name := ""
	beat := func(context.Context) {
		next := fmt.Sprintf("%s%s.%d", heartbeatPrefix, a.ID, l.Store.Retry.Now().Unix())
		if next == name || d.write(next, nil) != nil {
			return
		}
		if name != "" {
			_ = d.remove(name)
		}
		name = next
	}
	beat(context.Background())
	stop := retry.Every(context.Background(), heartbeatInterval, beat)

	return func() {
		stop()
		if name != "" {
			_ = d.remove(name) // otherwise it expires
		}
	}
}

// announce writes the record of the keys that the state has no commit of. It returns a nil record if
// none is needed.
func (l Log) announce(first Request, keys []string, command string) (_ *directory, _ *Attempt, err error) {
	if history.CatchesUp(first.Plan) || runstate.CheckHome(l.Store.FS, l.Store.Dir) != nil {
		return nil, nil, nil
	}

	a := describe(first, outcome.Result{})
	a.Began = l.Store.Retry.Now().UTC()
	a.Ended = a.Began
	a.Pending = &pendingKeys{Keys: keys, Command: command, Host: l.Store.Process.Host, Process: l.Store.Process.PID}
	a.ID, err = runstate.NewToken(a.Began, l.Store.Random)
	if err != nil {
		return nil, nil, err
	}

	a.Pending.Keys, err = l.uncommittedKeys(a, Query{Job: a.Job, Plan: &first.Plan})
	if err != nil || len(a.Pending.Keys) == 0 {
		return nil, nil, err
	}

	d, _, err := l.list(a.Job)
	if err != nil {
		return nil, nil, err
	}
	if err := d.write(a.pendingName(), a); err != nil {
		return nil, nil, err
	}

	// The listing has only the earlier records, from which the new one takes its keys over.
	return d, a, d.strikeKeys(first, keys, first.Plan.Overwrite)
}

// pendingName returns the file name of a record with Pending.
func (a *Attempt) pendingName() string {
	return pendingPrefix + string(a.ID) + "." + digest(a.Pending.Keys)
}

// uncommittedKeys returns the pending keys of a record that no known commit has exported. A key can be
// committed and yet not struck, as after a crash or by a released version.
func (l Log) uncommittedKeys(a *Attempt, q Query) ([]string, error) {
	commits, err := l.commitsFor(q, a.Pending.Keys)
	if err != nil {
		return nil, err
	}

	byKey := map[string][]commit{}
	for _, c := range commits {
		byKey[c.Key] = append(byKey[c.Key], c)
	}
	return slices.DeleteFunc(slices.Clone(a.Pending.Keys), func(key string) bool {
		one := *a
		one.Key = key
		return slices.ContainsFunc(byKey[key], one.resolvedBy)
	}), nil
}

// readPending returns the records of pending keys. If two processes have rewritten one at the same
// time, only the keys that both have left are pending.
func (d *directory) readPending() (all []*Attempt, _ error) {
	for _, name := range d.pending {
		a, err := d.read(name)
		if err != nil {
			return nil, err
		}
		if a == nil || a.Pending == nil {
			continue
		}

		i := slices.IndexFunc(all, func(o *Attempt) bool { return o.ID == a.ID })
		if i < 0 {
			all = append(all, a)
			continue
		}
		isStruck := func(key string) bool { return !slices.Contains(a.Pending.Keys, key) }
		all[i].Pending.Keys = slices.DeleteFunc(all[i].Pending.Keys, isStruck)
	}
	return all, nil
}

// strikeKeys removes keys from the records of req's job. Unless rewritten is set, it spares the
// records of --overwrite, which a key's earlier export does not satisfy.
func (d *directory) strikeKeys(req Request, keys []string, rewritten bool) error {
	all, err := d.readPending()
	for _, a := range all {
		sameJob := seriesOf(a.Identity.Variables) == d.series(req.Plan) && req.Plan.SharedSinks(a.Key, a.To) > 0
		satisfied := a.Again == req.Again && (rewritten || !a.Overwrite)
		if !sameJob || !satisfied {
			continue
		}

		left := slices.DeleteFunc(slices.Clone(a.Pending.Keys), func(key string) bool { return slices.Contains(keys, key) })
		if len(left) < len(a.Pending.Keys) {
			err = errors.Join(err, d.replacePending(a, left))
		}
	}
	return err
}

// replacePending gives a record fewer keys. Without any, it deletes the record and its heartbeats.
func (d *directory) replacePending(a *Attempt, keys []string) (err error) {
	a.Pending.Keys = keys
	obsolete := d.pending
	if len(keys) == 0 {
		obsolete = slices.Concat(d.pending, d.heartbeats)
	} else if err := d.write(a.pendingName(), a); err != nil {
		return err
	}

	for _, name := range obsolete {
		if strings.Contains(name, "."+string(a.ID)+".") {
			err = errors.Join(err, d.remove(name))
		}
	}
	return err
}

// dismissPending deletes the record of pending keys with the given ID, and returns it, or nil.
func (d *directory) dismissPending(id runstate.Token) (*Attempt, error) {
	all, err := d.readPending()
	for _, a := range all {
		if a.ID == id {
			return &Attempt{Stale: true}, d.replacePending(a, nil)
		}
	}
	return nil, err
}

// interruptedKeys returns a record of findings for each command that has left keys unexported.
func (l Log) interruptedKeys(d *directory, q Query) (found []Attempt, _ error) {
	all, err := d.readPending()
	if err != nil {
		return nil, err
	}

	for _, a := range all {
		isNamesake := q.Plan != nil && q.Plan.SharedSinks(a.Key, a.To) == 0
		if isNamesake || l.isAlive(d, a) {
			continue
		}
		keys, err := l.uncommittedKeys(a, q)
		if err != nil {
			return nil, err
		}
		if len(keys) == 0 {
			continue
		}

		command := withKeys(a.Pending.Command, datekey.FormatList(keys))
		f := health.Finding{
			Kind:   health.MissingKey,
			Job:    a.Job,
			Keys:   keys,
			Count:  int64(len(keys)),
			Cause:  "not exported, because a command with --keys ended early",
			Remedy: "Run `" + strings.TrimSpace(command+" "+l.Store.Flags.String()) + "`",
		}
		a.Key = "" // the finding belongs to the job
		a.Stale = true
		a.Findings = []storedFinding{{Finding: f, ID: a.ID}}
		found = append(found, *a)
	}
	return found, nil
}

// isAlive reports whether the command that has announced some keys is still working on them.
func (l Log) isAlive(d *directory, a *Attempt) bool {
	if a.Pending.Host == l.Store.Process.Host && subprocess.Exited(a.Pending.Process) {
		return false
	}

	now := l.Store.Retry.Now()
	return slices.ContainsFunc(d.heartbeats, func(name string) bool {
		var seconds int64
		_, err := fmt.Sscanf(name, heartbeatPrefix+string(a.ID)+".%d", &seconds)
		at := time.Unix(seconds, 0)
		return err == nil && now.Sub(at) < heartbeatLifetime && !clockskew.InFuture(at, now)
	})
}
