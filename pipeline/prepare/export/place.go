package export

import (
	"cmp"
	"context"
	"errors"
	"io/fs"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// placement is the result of the first phase of preparing a run: which rows the run reads, which
// runs it replaces, and its slot (the numbered place for its commit record).
type placement struct {
	position.Placement
	req *request.Request // the Root of Tables, whose plan and source the later phases complete

	overwritten   []map[string]*runstate.State // each run that the new one replaces, by table name
	replacedFiles []*publish.Manifest          // of the runs that it replaces without having their commit records
	copyWarned    bool                         // a warning has said that a destination is a copy

	finished []outcome.Result // the results of earlier runs that had to be finished first
	findings []health.Finding // missing or stale data, to report with the request's result
}

func placementOf(at position.Placement) placement {
	return placement{Placement: at, req: at.Tables.Root}
}

// placer is what a policy uses to read the job's earlier commits and fill in a placement.
type placer struct {
	draft
	placement
	ledger *history.Ledger // its sinks are open only during withLedger
}

func (d draft) newPlacer(req *request.Request) *placer {
	ledger := &history.Ledger{Scanner: d.Scanner, ReadOnly: d.readOnly}
	return &placer{draft: d, placement: placementOf(position.Unplaced(req)), ledger: ledger}
}

// place lets the request's policy choose the run's slot and rows. If it returns a commit record,
// that commit's run is followed instead of beginning a new one.
func (d draft) place(ctx context.Context, req *request.Request, tracker position.Tracker) (placement, *publish.Mark, error) {
	pl := d.newPlacer(req)
	mark, err := policyOf(pl.req).place(ctx, pl, tracker)
	return pl.placement, mark, err
}

// job returns the request as an incremental job.
func (pl *placer) job() *position.Job {
	return &position.Job{Request: *pl.req, Ledger: pl.ledger, Index: pl.index, Finish: pl.finishPredecessor}
}

// moveTo takes over the placement that an incremental job has found.
func (pl *placer) moveTo(at position.Placement) {
	pl.Placement = at
	pl.req = at.Tables.Root
}

// errNothingExported means that a read-only draft has found none of its destinations.
var errNothingExported = errors.New("no destination exists")

// withLedger opens the row sinks in pl.ledger, calls read and closes them again. It serves the
// modes that must see the earlier commits before they read the source. A read-only draft skips the
// destinations that do not exist.
func (pl *placer) withLedger(ctx context.Context, read func() error) (err error) {
	defer func() { err = errors.Join(err, pl.ledger.Close()) }()

	expanded := pl.req.Expanded().RowSinks()
	for i, s := range pl.req.Plan.RowSinks() {
		sink, err := pl.openSink(ctx, pl.req, expanded[i])
		if pl.ledger.ReadOnly && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return outcome.DestinationFailure(expanded[i].To, err)
		}
		pl.ledger.Add(s, sink)
	}
	if len(pl.ledger.Open) == 0 {
		return errNothingExported
	}

	err = read()
	return cmp.Or(outcome.KeyFailure(err), err)
}
