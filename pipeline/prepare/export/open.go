package export

import (
	"context"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// opened is a run in preparation whose sinks are open. It owns them until the run has begun.
//
// In a job of many tables, the root has the plan's own sinks, which hold the commit records, and
// each table is a member with sinks of its own. A job of one table has only the root.
type opened struct {
	*resolved
	root    *openTable   // resolved.job with its sinks
	members []*openTable // empty for a job of one table

	started    bool        // the run owns the sinks now
	fileProbes batch.Mutex // serializes the probes of single-file destinations
}

// openTable is a table with its sinks.
type openTable struct {
	*table

	// These slices have one element for each sink in the table's Open.
	plans     []plan.Sink
	ids       []runstate.SinkID
	manifests []*features.Sink // the manifest_to location, or nil

	dropped   []string  // the destinations whose table is gone, with the rows of earlier exports
	guarantee string    // the root's delivery guarantee, or the conditions that a member adds
	deadline  time.Time // when its sinks need the run to have finished; zero if there is no limit
}

// open opens or creates all destinations. The caller closes the result, even after an error.
func (r *resolved) open(ctx context.Context, guarantee string) (*opened, error) {
	o := &opened{resolved: r, root: &openTable{table: r.job, guarantee: guarantee}}
	o.root.Range = r.Position
	for _, t := range r.memberTables() {
		o.members = append(o.members, &openTable{table: t})
	}

	if err := each(ctx, o.root, o.members, o.openSinksOf); err != nil {
		return o, err
	}
	o.locateUnrecorded()
	return o, checkDistinctSinks(o.outline())
}

// openSinksOf opens or creates the table's destinations and records their identities.
func (o *opened) openSinksOf(ctx context.Context, t *openTable) (err error) {
	p := t.Plan
	if t.Name != "" {
		p.Sinks = p.RowSinks() // only the root opens the sink for rejects
	}

	for _, s := range p.Sinks {
		sink, err := o.openSink(ctx, t.Request, s)
		if err != nil {
			return outcome.DestinationFailure(s.To, err)
		}
		t.plans = append(t.plans, s)
		t.Open = append(t.Open, sink)

		folders, err := p.PartitionPattern(s)
		if err != nil {
			return outcome.Fail(outcome.Usage, nil, err).Because(cause.InvalidPartitions)
		}
		t.ids = append(t.ids, runstate.SinkID{To: s.To, Identity: sink.Identity(), Rejects: s.Rejects, Folders: folders})
	}

	t.manifests, err = o.Sinks.OpenManifestSinks(ctx, p, true)
	if err != nil {
		return err
	}

	// Record the identities of the manifest_to locations, and check that no directory is used twice.
	addresses := map[string]string{} // by directory
	for i, sink := range t.manifests {
		id := &t.ids[i]
		if sink != nil {
			id.Manifests = sink.Identity()
		}
		for _, identity := range []string{id.Identity, id.Manifests} {
			if other, twice := addresses[stage.FolderOf(identity)]; twice && identity != "" {
				return outcome.Failf(outcome.Usage, nil, "two sinks resolve to the same directory: %s, %s", id.To, other).
					Because(cause.SameDestination)
			}
			addresses[stage.FolderOf(identity)] = id.To
		}
	}
	return nil
}

// ledgerOf returns a ledger, which reads the records of earlier commits, over a table's open row
// sinks. The table still owns those sinks, so the ledger must not be closed.
func (o *opened) ledgerOf(t *openTable) *history.Ledger {
	l := &history.Ledger{Scanner: o.Scanner}
	for i, s := range t.plans {
		if !s.Rejects {
			l.Add(s, t.Open[i])
		}
	}
	return l
}

// all returns the root and then the members. The run lists their sinks in this order.
func (o *opened) all() []*openTable { return append([]*openTable{o.root}, o.members...) }

// openSinks returns the sinks that are open, of all tables and in the run's order. It opens
// nothing.
func (o *opened) openSinks() (open []*features.Sink) {
	for _, t := range o.all() {
		open = append(open, t.Open...)
	}
	return open
}

// reconcile finishes the dead runs that have left claims or prepared transactions at the sinks. It
// returns their results, except for a run that is the requested export.
func (o *opened) reconcile(ctx context.Context) ([]outcome.Result, error) {
	results, err := o.Runner.Reconcile(ctx, o.outline(), o.openSinks())
	return slices.DeleteFunc(results, func(r outcome.Result) bool { return isRequested(o.req, r.State().Begun) }), err
}

// check makes sure that the run can read its source and commit at its open sinks. It also readies
// those sinks, which may create or alter tables.
func (o *opened) check(ctx context.Context) error {
	if err := o.checkQuarantined(ctx); err != nil {
		return err
	}
	if err := o.checkKeyOrder(); err != nil {
		return err
	}

	// No member's table is created or altered unless all can be read.
	if err := request.Each(ctx, o.memberTables(), o.split); err != nil {
		return err
	}
	if err := each(ctx, o.root, o.members, o.review); err != nil {
		return err
	}

	if err := createTypes(ctx, o.tables); err != nil {
		return err
	}
	reportLosses(o.req, o.tables)

	if err := each(ctx, o.root, o.members, noteAddedColumns); err != nil {
		return err
	}
	if err := o.migrateMirrors(ctx); err != nil {
		return err
	}
	o.dropObsoleteIndexes(ctx)

	err := o.alterAndPrepare(ctx)
	if err != nil {
		o.undoAlterations(ctx)
	}
	return err
}

// undoAlterations reverts what a run that cannot begin has done to its tables' definitions.
func (o *opened) undoAlterations(ctx context.Context) {
	var plans []plan.Plan
	for _, t := range o.tables {
		plans = append(plans, t.Plan)
	}
	o.Schema.Undo(ctx, o.req.Run, plans)
}

// alterAndPrepare is the part of check that changes tables, and what follows it.
func (o *opened) alterAndPrepare(ctx context.Context) error {
	if err := o.Schema.Loosen(ctx, append(o.compared(), o.unloadedTables()...)); err != nil {
		return err
	}
	if err := each(ctx, o.root, o.members, o.prepareSinks); err != nil {
		return err
	}
	if err := o.checkLoadOrder(ctx); err != nil {
		return err
	}
	if err := o.guardReplacedRows(ctx); err != nil {
		return err
	}

	// A job's only table is split last, because splitting starts to read a pipe.
	if o.root.Input == nil {
		return nil
	}
	return o.split(ctx, o.job)
}

// review checks the table's source, and the earlier exports that the run overwrites. It changes no
// destination.
func (o *opened) review(ctx context.Context, t *openTable) error {
	if err := o.recordAccess(ctx, t.table); err != nil {
		return err
	}
	if !o.Continues {
		t.WarnAboutSource()
	}

	for _, views := range o.overwritten {
		if old := views[t.Name]; old != nil {
			if err := checkScopes(ctx, o.ledgerOf(t), old); err != nil {
				return err
			}
		}
	}
	return nil
}

// close closes the destinations unless the run was begun. o may be nil.
func (o *opened) close() {
	if o == nil || o.started {
		return
	}
	for _, t := range o.all() {
		_ = sinks.CloseAll(slices.Concat(t.Open, t.manifests)) // nothing was staged
	}
}
