package export

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/parts"
	"github.com/clinkctl/clinkctl/pipeline/records/paths"
	"github.com/clinkctl/clinkctl/runstate"
)

// Carried is the result of CarryOver.
type Carried struct {
	From []string // the former paths

	// Amendment is the change of position that the caller must run to carry the position over. If
	// the plan has an amendment, this is a copy that reads the former path's commit records.
	// Otherwise it is set only if the job has a position at its former paths and none at its
	// current ones.
	Amendment *plan.Amendment
}

// CarryOver makes a job whose destination path has changed continue the keys and part numbers that
// it has under a former path of the same metadata_to. Other paths that the job left at the same
// time are carried over too. It returns nil if former is not such a path.
//
// It is idempotent and keeps what was committed since the change. Unless confirmed is set, it
// modifies nothing.
func (exporter *Exporter) CarryOver(ctx context.Context, p plan.Plan, again int, former string, confirmed bool) (*Carried, error) {
	exporter.Sinks.UseCredentials(p)
	job := exporter.pathsOf(p)
	moves, err := job.MovesFrom(ctx, former)
	if err != nil || len(moves) == 0 {
		return nil, err
	}

	carried := &Carried{}
	for _, m := range moves {
		carried.From = append(carried.From, m.Former.To)
	}
	if p.Incremental != nil {
		carried.Amendment, err = exporter.amendmentAfter(ctx, moves, p, again, former)
	}
	if err != nil || !confirmed {
		return carried, err
	}

	for _, m := range moves {
		now := p.Sinks[m.Sink]
		err := exporter.continueParts(ctx, m.Former, now)
		if err == nil {
			err = job.Link(ctx, m)
		}
		if err != nil {
			return nil, outcome.DestinationFailure(now.To, err)
		}
	}

	if carried.Amendment != nil { // the amendment's run records the paths
		return carried, nil
	}
	if err := job.Record(ctx); err != nil {
		return nil, outcome.Fail(outcome.Unavailable, nil, err).Because(cause.Records)
	}
	return carried, nil
}

// amendmentAfter returns the change of position that lets an incremental job continue from its
// former paths, or nil if it needs none. An amendment that the plan already has is only pointed at
// the commit records of the path former.
func (exporter *Exporter) amendmentAfter(ctx context.Context, moves []paths.Move, p plan.Plan, again int, former string) (*plan.Amendment, error) {
	if p.Amendment != nil {
		named := slices.IndexFunc(moves, func(m paths.Move) bool { return m.IsFrom(former) })
		change := *p.Amendment
		change.Records = &moves[max(named, 0)].Former
		return &change, nil
	}

	ours, theirs, err := exporter.lastCommits(ctx, p, moves, again)
	if err != nil || ours != nil || theirs == nil {
		return nil, err
	}

	// The commit record is at the row sink whose identity sorts first.
	identities := map[string]string{}
	for _, id := range theirs.OwnSinks() {
		identities[id.To] = id.Identity
	}
	home := moves[0].Former
	for _, m := range moves {
		if identities[m.Former.To] < identities[home.To] {
			home = m.Former
		}
	}
	return &plan.Amendment{MoveTo: string(theirs.Export()), Records: &home}, nil
}

// lastCommits returns as ours the commit that holds an incremental job's position at its current
// paths. If there is none, it returns as theirs the commit that held it before the moves. Both may
// be nil.
func (exporter *Exporter) lastCommits(ctx context.Context, p plan.Plan, moves []paths.Move, again int) (ours, theirs *runstate.Begun, err error) {
	ours, err = exporter.positionCommit(ctx, p, again)
	if ours == nil && err == nil {
		theirs, err = exporter.positionCommit(ctx, paths.Before(p, moves), again)
	}
	return ours, theirs, err
}

// positionCommit returns the commit that holds the position at a plan's row sinks. It returns nil
// if there is none, or if one of those sinks does not exist.
func (exporter *Exporter) positionCommit(ctx context.Context, p plan.Plan, again int) (last *runstate.Begun, _ error) {
	req, err := request.Described(exporter.Env, p, "", again, nil)
	if err != nil {
		return nil, err
	}

	d := exporter.newDraft(true)
	defer d.index.Close()
	pl := d.newPlacer(req)
	err = pl.withLedger(ctx, func() (err error) {
		if len(pl.ledger.Open) == len(p.RowSinks()) {
			last, err = pl.job().LastCommit(ctx)
		}
		return err
	})
	if errors.Is(err, errNothingExported) {
		return nil, nil
	}
	return last, err
}

// continueParts makes a sink's {part} numbers follow those at its former path. It does nothing for
// a path that varies by key or run, since each such directory has its own counter.
func (exporter *Exporter) continueParts(ctx context.Context, former, now plan.Sink) error {
	if !now.Numbered() || now.Root().To != now.To || former.Root().To != former.To {
		return nil
	}

	// A counter is a series of numbered notes at the sink. Note is a hint for finding the last one,
	// and 0 means no hint. There is no run here, so Begun has only the address, for messages.
	counter := func(s plan.Sink, open *features.Sink) *parts.Counter {
		b := &runstate.Begun{Sinks: []runstate.SinkID{{To: s.To}}}
		return &parts.Counter{Env: exporter.Env, Begun: b, Sinks: []*features.Sink{open}, Naming: s.Naming, Note: new(0)}
	}

	// Open the former path without creating it. If it is gone, there are no numbers to continue.
	theirs, err := exporter.Sinks.Open(ctx, former.Place(), false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer theirs.Close() // it is only read

	// Open the current path, and create it if necessary.
	ours, err := exporter.Sinks.Open(ctx, now.Place(), true)
	if err != nil {
		return err
	}

	err = counter(now, ours).Continue(ctx, counter(former, theirs))
	return errors.Join(err, ours.Close())
}
