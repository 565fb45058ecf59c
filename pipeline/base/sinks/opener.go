// Package sinks opens a job's destinations with this process's credentials.
package sinks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Opener opens destinations.
type Opener struct {
	*process.Env
	Store       *runstore.Store
	Spool       string    // local directory for spool files; "" is one in the state directory
	Connections *sync.Map // stage.Place with its password, by plan.Sink.To; see also rootKey
}

// MissingSinkHint returns advice if err means that a destination is missing or was replaced.
func (opener *Opener) MissingSinkHint(run runstate.Token, err error) string {
	if !Deleted(err) {
		return ""
	}
	return fmt.Sprintf("; check that its volume is mounted. If the destination is permanently gone, run: %s", opener.Command("abandon --damaged %s --reason '...'", run))
}

// Reopen opens an existing destination and verifies its identity.
func (opener *Opener) Reopen(ctx context.Context, at stage.Place, id runstate.SinkID) (*features.Sink, error) {
	s, err := opener.Open(ctx, at, false)
	if err != nil {
		return nil, err
	}
	if err := CheckIdentity(s, id.Identity); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Probe is stage.Prober for any sink, or nil.
func Probe(ctx context.Context, sink *features.Sink, run runstate.Token) error {
	if sink != nil && sink.Prober != nil {
		return sink.Prober.Probe(ctx, run)
	}
	return nil
}

// ShareConnections is WithinSinks, but also accepts another URL for one of our tables, which is then
// reached through ours.
func (opener *Opener) ShareConnections(theirs, ours *runstate.Begun) bool {
	reachable := runstate.Begun{Sinks: slices.Clone(ours.Sinks)}
	for _, our := range ours.OwnSinks() {
		for _, their := range theirs.OwnSinks() {
			if place, ok := opener.Connections.Load(our.To); ok && their.Identity == our.Identity {
				opener.Connections.LoadOrStore(their.To, place)
				reachable.Sinks = append(reachable.Sinks, their)
			}
		}
	}
	return WithinSinks(theirs, &reachable)
}

// Open opens a destination, creating it if create is set.
func (opener *Opener) Open(ctx context.Context, at stage.Place, create bool) (*features.Sink, error) {
	defer stall.Wait(ctx, "open destination", at.To)()
	at = opener.Localize(at)
	if moved := opener.openMoved(ctx, at); moved != nil {
		return moved, nil
	}
	sink, err := splitsink.Backends(opener.Catalog.Backend).Open(ctx, at, create)
	if sink != nil && sink.Announcer != nil {
		opener.Warn(sink.Announcer.Announcements()...)
	}
	return sink, err
}

// Visit calls use with an existing destination, and closes it.
func (opener *Opener) Visit(ctx context.Context, at stage.Place, use func(*features.Sink) error) error {
	sink, err := opener.Open(ctx, at, false)
	if err != nil {
		return err
	}
	return errors.Join(use(sink), sink.Close())
}

// Peek is Visit without any write. A directory then opens even if it is absent.
func (opener *Opener) Peek(ctx context.Context, at stage.Place, read func(*features.Sink) error) error {
	at.Passive = true
	return opener.Visit(ctx, at, read)
}

// CheckIdentity fails with stage.ErrElsewhere unless a sink has the ID that a run has recorded.
func CheckIdentity(sink *features.Sink, recorded string) error {
	if sink.Identity() != recorded {
		return fmt.Errorf("%w: its ID is %s, expected %s", stage.ErrElsewhere, sink.Identity(), recorded)
	}
	return nil
}

// SinkOf returns a destination as the run's journaled plan describes it.
func SinkOf(b *runstate.Begun, id runstate.SinkID) (plan.Sink, error) {
	text := b.Plan
	if id.Stream > 0 {
		text = b.Streams[id.Stream-1].Plan
	}
	spec, err := plan.Decode(text)
	if err != nil {
		return plan.Sink{}, err
	}
	for _, s := range spec.Sinks {
		if s.To == id.To {
			return s, nil
		}
	}
	return plan.Sink{}, fmt.Errorf("the plan of run %s has no destination %s", b.Run, id.To)
}

// Files returns the store from which the files of a directory are read.
func (opener *Opener) Files(ctx context.Context, at stage.Place) (stage.Store, error) {
	backend, err := opener.Catalog.Backend(at.To)
	if err != nil || backend.Store == nil {
		return nil, cmp.Or(err, fmt.Errorf("%s does not support reading", at.To))
	}
	return backend.Store(ctx, splitsink.Data(at))
}

// StagingPlace returns the backend and place of a shared staging directory.
func (opener *Opener) StagingPlace(url string) (stage.Backend, stage.Place, error) {
	backend, err := opener.Catalog.Backend(url)
	if err != nil || backend.Expand == nil || backend.Store == nil {
		return backend, stage.Place{}, fmt.Errorf("%s cannot hold spool files", url)
	}
	at, err := backend.Expand(url, nil, 0)
	return backend, at, err
}

// LookupTimeout bounds read-only, informational requests to a destination.
const LookupTimeout = 10 * time.Second

// OpenManifestSinks opens the manifest_to location of each sink that has one.
func (opener *Opener) OpenManifestSinks(ctx context.Context, p plan.Plan, create bool) ([]*features.Sink, error) {
	manifestSinks := make([]*features.Sink, len(p.Sinks))
	for i, s := range p.Sinks {
		if s.ManifestTo == nil {
			continue
		}
		sink, err := opener.Open(ctx, s.ManifestTo.Place(), create)
		if err != nil {
			return nil, errors.Join(outcome.DestinationFailure(s.ManifestTo.To, err), CloseAll(manifestSinks))
		}
		manifestSinks[i] = sink
	}
	return manifestSinks, nil
}

// CloseAll closes the non-nil sinks.
func CloseAll(sinks []*features.Sink) error {
	var errs []error
	for _, s := range sinks {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	return errors.Join(errs...)
}

// OpenAll opens a run's destinations or, if begun is nil, those of all the job's runs. The caller closes
// the returned sinks even after an error.
func (opener *Opener) OpenAll(ctx context.Context, r runstore.Entry, begun *runstate.Begun) (open []*features.Sink, ids []runstate.SinkID, _ error) {
	all, err := opener.begunOf(r.Job, begun)
	for _, b := range all {
		for _, id := range b.Sinks {
			if begun == nil && id.Folders != "" {
				id.Folders = stage.AllFolders // the pattern is another run's
			}
			if slices.Contains(ids, id) {
				continue
			}
			s, err := SinkOf(b, id)
			if err != nil {
				return open, ids, err
			}
			sink, err := opener.Reopen(ctx, s.Place().Of(r.Run), id)
			if id.Stream > 0 && Deleted(err) { // its root has opened
				sink, err = DeletedMember(s, id, func() bool { return false }), nil
			}
			if err != nil {
				return open, ids, fmt.Errorf("destination %s: %w", id.To, err)
			}
			open, ids = append(open, sink), append(ids, id)
		}
	}
	return open, ids, err
}

// begunOf returns begun or, if that is nil, the readable first records of a job's runs.
func (opener *Opener) begunOf(job string, begun *runstate.Begun) (all []*runstate.Begun, _ error) {
	if begun != nil {
		return []*runstate.Begun{begun}, nil
	}
	runs, err := opener.Store.Runs(job)
	for _, r := range runs {
		if b := r.Begun(); b != nil {
			all = append(all, b)
		}
	}
	return all, err
}

// UseCredentials makes runs use a plan's passwords and connection options for its tables and
// topics, and its metadata_to, whatever their journals hold.
func (opener *Opener) UseCredentials(p plan.Plan) {
	opener.UseTexts(p)
	if p.Source.URL != "" {
		opener.Connections.Store(sourceKey(p.Name), p.Source)
	}

	for _, s := range p.Sinks {
		if s.URL != "" {
			opener.Connections.Store(s.To, s.Place())
		} else if s.Records == nil && s.To != "" {
			opener.Connections.Store(rootKey(s.Root().To), splitsink.Base(s.Reach))
		}
	}
}

// sourceKey is the name of a job, as the key of its plan.Source in Opener.Connections.
type sourceKey string

// SourceOf returns the source that UseCredentials has received for a job, or the zero value.
func (opener *Opener) SourceOf(job string) plan.Source {
	given, _ := opener.Connections.Load(sourceKey(job))
	s, _ := given.(plan.Source)
	return s
}

// Redirect makes runs reach a journaled destination through ours, which has the same ID.
func (opener *Opener) Redirect(journaled, ours plan.Sink) {
	opener.Connections.Store(journaled.Place().To, ours.Place())
}

// Localize completes a journaled place with this process's credentials and spool directory.
func (opener *Opener) Localize(at stage.Place) stage.Place {
	if given, ok := opener.Connections.Load(at.Under); ok && at.Under != "" {
		root := given.(stage.Place)
		at.URL = root.URL
		if root.URL == "" {
			at.To = root.To + strings.TrimPrefix(at.To, at.Under)
			at.Under = root.To
			at.Reach = root.Reach
		}
	} else if given, ok := opener.Connections.Load(at.To); ok {
		ours := given.(stage.Place)
		journaled := at.URL == "" || at.URL != ours.URL // otherwise it may have options that the run has added
		if journaled {
			at.URL, at.Reach = ours.URL, ours.Reach
		}
		if ours.URL == "" {
			at.To = ours.To
		}
	} else if at.URL == "" && at.URLEnv != "" && opener.Getenv != nil {
		at.URL = opener.Getenv(at.URLEnv)
	}
	at.Spool = cmp.Or(at.Spool, opener.LocalSpool())
	if backend, err := opener.Catalog.Backend(at.Spool); err == nil && backend.Scheme != "" {
		at.SpoolBackend = &backend
	}
	return at
}

// WithinSinks reports whether ours has every row sink of theirs, so that finishing their run opens
// no unexpected address.
func WithinSinks(theirs, ours *runstate.Begun) bool {
	return !slices.ContainsFunc(theirs.OwnSinks(), func(id runstate.SinkID) bool {
		return !id.Rejects && !slices.ContainsFunc(ours.Sinks, func(o runstate.SinkID) bool { return o.To == id.To })
	})
}

// Transactions lists the prepared transactions at a destination. It modifies nothing.
func (opener *Opener) Transactions(ctx context.Context, at stage.Place) (all []stage.Transaction, _ error) {
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	err := opener.Visit(ctx, at, func(sink *features.Sink) (err error) {
		if sink.Reconciler != nil {
			all, err = sink.Reconciler.Transactions(ctx, false)
		}
		return err
	})
	return all, err
}

// LocalSpool returns a local directory for temporary files.
func (opener *Opener) LocalSpool() string {
	return cmp.Or(opener.Spool, path.Join(opener.Store.Dir, runstore.SpoolDir))
}
