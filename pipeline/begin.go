package pipeline

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/pipeline/internal/streams"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// beginNew starts and finishes a new run, unless a mark shows that the key is committed.
func (e *Engine) beginNew(ctx context.Context, req request, tried map[runstate.Token]error, others []Result) ([]Result, *Result, error) {
	n := &newRun{engine: e, request: req}
	defer n.close()
	mark, err := n.prepare(ctx)
	others = append(others, n.finished...)
	if errors.Is(err, errUpToDate) {
		return others, &Result{Job: req.plan.Name, UpToDate: true}, nil
	}
	if err != nil {
		return others, nil, err
	}
	if mark != nil {
		r := e.continueExport(ctx, e.follow(ctx, mark, req.digest, req.plan), optionsFor(req.plan))
		return others, &r, nil
	}
	more, r, err := e.finishExisting(ctx, req, tried, n.begin)
	return append(others, more...), r, err
}

// newRun is a run that has no journal yet.
type newRun struct {
	engine        *Engine
	request       request
	streams       []*streams.Stream // once their columns are resolved
	sinks         []*features.Sink
	manifestSinks []*features.Sink // as in activeRun
	rowSinks      []*features.Sink // open only while the sequence is read
	begun         runstate.Begun
	taken         bool     // an activeRun owns the sinks now
	finished      []Result // of predecessors that had to be finished first
	copyReported  bool     // a warning has said that a destination is a copy
}

// prepare opens and probes the destinations and splits the source. If the key is already committed,
// it returns the mark instead.
func (n *newRun) prepare(ctx context.Context) (*publish.Mark, error) {
	defer waitOnSinks(ctx, "prepare the run at", n.request.plan)()
	e, token := n.engine, n.request.run
	var err error
	if n.begun.Guarantee, err = e.Guarantee(n.request.plan, n.request.key); err != nil {
		return nil, err
	}
	if mark, err := n.request.policy.plan(ctx, n); err != nil || mark != nil {
		return mark, err
	}
	if mark, err := n.resolveSource(ctx); err != nil || mark != nil {
		return mark, err
	}
	p := n.request.plan
	if err := e.checkSets(ctx, n.request); err != nil {
		return nil, err
	}
	if err := n.openSinks(ctx); err != nil {
		return nil, err
	}
	reconciled, err := e.reconcile(ctx, &n.begun, n.sinks)
	if n.finished = append(n.finished, slices.DeleteFunc(reconciled, func(r Result) bool { return n.request.policy.is(n.request, r.state.Begun) })...); err != nil {
		return nil, err
	}
	if mark, err := n.request.policy.reserve(ctx, n); err != nil || mark != nil {
		return mark, err
	}
	if err := n.stillVisible(ctx); err != nil {
		return nil, err
	}
	for i, s := range p.Sinks {
		if err := probe(ctx, n.sinks[i], token); err != nil {
			return nil, destinationFailure(s.To, err)
		}
		if err := probe(ctx, n.manifestSinks[i], token); err != nil {
			return nil, destinationFailure(s.ManifestTo.To, err)
		}
	}
	if err := n.checkSchemas(ctx); err != nil {
		return nil, err
	}
	deadline, err := n.checkLimits(ctx)
	if err != nil {
		return nil, err
	}
	if err := n.describe(ctx, token, deadline); err != nil {
		return nil, err
	}
	return nil, n.warn(ctx)
}

// openSinks opens or creates the destinations and records their identities.
func (n *newRun) openSinks(ctx context.Context) (err error) {
	e, p := n.engine, n.request.plan
	for _, s := range p.Sinks {
		sink, err := n.createSink(ctx, s)
		if err != nil {
			return destinationFailure(s.To, err)
		}
		n.sinks = append(n.sinks, sink)
		folders, err := p.PartitionPattern(s)
		if err != nil {
			return fail(Usage, "", err)
		}
		n.begun.Sinks = append(n.begun.Sinks, runstate.SinkID{To: s.To, Identity: sink.Identity(), Rejects: s.Rejects, Folders: folders})
	}
	if n.manifestSinks, err = e.openManifestSinks(ctx, p, true); err != nil {
		return err
	}
	for i, sink := range n.manifestSinks {
		if sink != nil {
			n.begun.Sinks[i].Manifests = sink.Identity()
		}
	}
	if twice := sameIdentity(n.begun.Sinks); twice != "" {
		return failf(Usage, "", "two sinks resolve to the same directory: %s", twice)
	}
	return nil
}

func probe(ctx context.Context, sink *features.Sink, run runstate.Token) error {
	if sink != nil && sink.Prober != nil {
		return sink.Prober.Probe(ctx, run)
	}
	return nil
}

func sameIdentity(sinks []runstate.SinkID) string {
	at := map[string]string{}
	for _, s := range sinks {
		for _, identity := range []string{s.Identity, s.Manifests} {
			if other, twice := at[stage.FolderOf(identity)]; twice && identity != "" {
				return s.To + ", " + other
			}
			at[stage.FolderOf(identity)] = s.To
		}
	}
	return ""
}

// describe builds the begun record.
func (n *newRun) describe(ctx context.Context, token runstate.Token, deadline time.Time) error {
	e, p, found := n.engine, n.request.plan, n.request.found
	var splits []runstate.Split
	for _, s := range n.streams {
		own, err := n.split(ctx, s)
		if err != nil {
			return err
		}
		splits = append(splits, own...)
	}
	p.Revision = plan.CurrentRevision
	spec, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode the plan: %w", err)
	}
	b := &n.begun
	b.Run, b.Job, b.Origin, b.Key, b.Again = token, p.Name, p.Origin, n.request.key, n.request.again
	if p.CommitCheckpoints {
		b.Chain = &runstate.Chain{Export: token, Number: 1}
	}
	if _, records := p.Records(); b.MarkKey() == "" && (records || p.CommitCheckpoints) {
		b.Sequence = publish.ReservedKey + string(token)
	}
	b.Plan, b.PlanDigest = spec, n.request.digest
	b.Splits, b.Source, b.Fingerprint, b.Content = splits, found.Own, found.Digest, found.Content
	b.Columns, b.Made, b.Guarantee = p.OutputColumns(), e.Process.Versions, until(b.Guarantee, deadline)
	return nil
}

// split divides a stream's source and checks that its sinks can take the columns.
func (n *newRun) split(ctx context.Context, s *streams.Stream) ([]runstate.Split, error) {
	defer stall.Wait(ctx, "split source", s.Plan.Source.Path)()
	splits, err := n.engine.stagingExecutor().Split(ctx, s, n.request.found.Bytes, streams.Select(s, n.sinks))
	if err != nil {
		return nil, sourceFailure(err)
	}
	head, err := s.Source.Head(ctx) // report missing columns before the run starts
	if err != nil {
		return nil, sourceFailure(err)
	}
	if err := n.engine.checkWritable(s.Plan, head); err != nil {
		return nil, fail(Usage, "", err)
	}
	return splits, nil
}

// checkWritable fails if a sink's format cannot represent the plan's columns.
func (e *Engine) checkWritable(p plan.Plan, head []byte) error {
	schema, err := p.Schema()
	if err != nil {
		return err
	}
	if p.Infer && len(p.Columns) == 0 {
		return nil // there is nothing to write
	}
	for _, s := range p.Sinks {
		if s.Records != nil {
			continue
		}
		w, err := e.writer(s)
		if err != nil {
			return err
		}
		if s.Rejects {
			continue
		}
		written, err := s.Partition(schema)
		if err != nil {
			return fmt.Errorf("partition_by of %s %w", s.To, err)
		}
		if _, err := w.NewEncoder(io.Discard, format.Target{Schema: written, Head: head}); err != nil {
			return fmt.Errorf("%s cannot be written to %s: %w", s.Format, s.To, err)
		}
	}
	return nil
}

// begin creates the run. The caller holds the job lock.
func (n *newRun) begin(runs []Entry) (*activeRun, error) {
	ar, err := n.engine.start(n.begun, n.request.exportDigest, runs)
	if _, claimed := errors.AsType[*runstate.ClaimedError](err); claimed {
		return nil, err
	}
	if errors.Is(err, runstate.ErrBegun) { // the journal exists but may not be durable
		return nil, failf(Incomplete, n.engine.command("resume %s", n.begun.Run), "start the run in %s: %w", n.engine.Home, err)
	}
	if err != nil {
		return nil, failf(Unavailable, "", "start the run in %s: %w", n.engine.Home, err)
	}
	ar.sinks, ar.manifestSinks, n.taken = n.sinks, n.manifestSinks, true
	for _, s := range n.streams {
		ar.sources = append(ar.sources, s.Source)
	}
	n.engine.appended(ar.state(), runstate.Record{At: n.engine.Patience.Now().UTC(), Begun: ar.state().Begun})
	n.engine.Log.Debug("run begun", "run", n.begun.Run, "job", n.begun.Job, "key", n.begun.Key, "guarantee", n.begun.Guarantee, "handles", 0)
	return ar, nil
}

// close closes the destinations unless the run was begun.
func (n *newRun) close() {
	for _, s := range slices.Concat(n.sinks, n.manifestSinks) {
		if !n.taken && s != nil {
			_ = s.Close() // nothing was staged
		}
	}
}
