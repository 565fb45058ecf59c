// Package recordtest is the conformance suite for record sinks: tables and topics.
package recordtest

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Target is an empty table or topic that accepts one int64 column, id.
type Target struct {
	Backend stage.Backend
	Place   stage.Place // the suite sets Spool
	// Rows returns the visible IDs in any order, without using the backend.
	Rows func() []int64

	// Alias, if set, is the same target under another URL or another spelling of its name.
	Alias stage.Place
	// Drop, for a stage.Droppable, drops the table without using the backend.
	Drop func()
}

// Run runs the suite. newTarget must return a different target each time.
func Run(t *testing.T, newTarget func(t *testing.T) Target) {
	for name, test := range map[string]func(*fixture){
		"PublishAfterRestart": publishAfterRestart,
		"ConcurrentPublish":   concurrentPublish,
		"SameRowsInTwoRuns":   sameRowsInTwoRuns,
		"EmptyArtifact":       emptyArtifact,
		"Abort":               abort,
		"Revoke":              revoke,
		"Sweep":               sweep,
		"Rebuild":             rebuild,
		"Notes":               notes,
		"Metadata":            metadata,
		"Closed":              closed,
		"OtherTarget":         func(f *fixture) { otherTarget(f, newFixture(f.T, newTarget(f.T))) },
	} {
		t.Run(name, func(t *testing.T) { test(newFixture(t, newTarget(t))) })
	}
}

var schema = &columnar.Schema{Columns: []columnar.Column{{Name: "id", Type: columnar.Type{Kind: columnar.Int64}}}}

type fixture struct {
	*testing.T
	Target
	ctx  context.Context
	sink stage.Sink
}

func newFixture(t *testing.T, target Target) *fixture {
	f := &fixture{T: t, Target: target, ctx: t.Context()}
	f.Place.Spool = t.TempDir()
	f.Place.Schema = func(context.Context) (*columnar.Schema, error) { return schema, nil }
	f.sink = f.open()
	if checker, ok := f.sink.(stage.Table); ok {
		f.check(checker.CheckSchema(f.ctx, schema))
	}
	return f
}

func (f *fixture) check(err error) {
	f.Helper()
	f.wantError(err, nil)
}

func (f *fixture) wantError(got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Fatalf("got error %v, want %v", got, want)
	}
}

// open opens the target as another process would.
func (f *fixture) open() stage.Sink {
	f.Helper()
	return f.openAt(f.Place, true)
}

func (f *fixture) openAt(at stage.Place, create bool) stage.Sink {
	f.Helper()
	sink, err := f.Backend.Open(f.ctx, at, create)
	f.check(err)
	f.Cleanup(func() { sink.Close() })
	return sink
}

func (f *fixture) restart() {
	f.check(f.sink.Close())
	f.sink = f.open()
}

// newRun returns the first artifact of a new run.
func (f *fixture) newRun() runstate.Artifact {
	run, err := runstate.NewToken(time.Now(), rand.Reader)
	f.check(err)
	return f.nextAttempt(runstate.Artifact{Run: run, Checkpoint: 1})
}

func (f *fixture) nextAttempt(a runstate.Artifact) runstate.Artifact {
	a.Attempt++
	if reconciler, ok := f.sink.(stage.Reconciler); ok {
		f.check(reconciler.Register(f.ctx, a.Run, a.Attempt, []byte("{}"), nil))
	}
	return a
}

func (f *fixture) stage(a runstate.Artifact, ids ...int64) runstate.Handle {
	f.Helper()
	w, err := f.sink.(stage.Stager).Open(f.ctx, a, schema)
	f.check(err)
	f.write(w, ids...)
	h, err := w.Prepare(f.ctx)
	f.check(err)
	if h.Name != a.Name() || h.Attempt != a.Attempt || h.Rows != int64(len(ids)) || h.Backend != f.Backend.Name {
		f.Fatalf("handle %+v does not describe %d rows of %+v", h, len(ids), a)
	}
	return h
}

func (f *fixture) write(w stage.Writer, ids ...int64) {
	f.Helper()
	if len(ids) > 0 {
		f.check(stage.Write(f.ctx, w, &columnar.Batch{Rows: len(ids), Columns: []columnar.Vector{{I64: ids, Valid: slices.Repeat([]byte{1}, len(ids))}}}))
	}
}

// publish calls what the coordinator would.
func (f *fixture) publish(sink stage.Sink, h runstate.Handle) error {
	if group, ok := sink.(stage.GroupPublisher); ok {
		if err := group.PublishAll(f.ctx, []runstate.Handle{h}); err != nil {
			return err
		}
	}
	return sink.Publish(f.ctx, h)
}

func (f *fixture) publishWithRetries(sink stage.Sink, h runstate.Handle) error {
	return retry.Policy{Backoff: retry.Linear(50 * time.Millisecond), Attempts: 10}.Do(f.ctx, func() error { return f.publish(sink, h) })
}

// expect checks an artifact's state and all visible rows.
func (f *fixture) expect(h runstate.Handle, state stage.State, rows ...int64) {
	f.Helper()
	e, err := f.sink.Inspect(f.ctx, h)
	f.check(err)
	if e.State != state || e.NeverPublished != (state == stage.Gone) {
		f.Fatalf("evidence is %+v, want %v", e, state)
	}
	if got := slices.Sorted(slices.Values(f.Rows())); !slices.Equal(got, rows) {
		f.Fatalf("visible rows are %v, want %v", got, rows)
	}
}
