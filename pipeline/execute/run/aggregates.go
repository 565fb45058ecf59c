package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// unitAggregates has the aggregates of the units that this process has staged. Those of other processes,
// earlier or remote, are in the state.
type unitAggregates struct {
	mu     sync.Mutex
	byUnit map[runstate.UnitID]transform.Partials
}

func (a *unitAggregates) put(u runstate.Unit, partials transform.Partials) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byUnit == nil {
		a.byUnit = map[runstate.UnitID]transform.Partials{}
	}
	a.byUnit[u.ID()] = partials
}

func (a *unitAggregates) get(u runstate.Unit) transform.Partials {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byUnit[u.ID()]
}

// SaveAggregates stores the aggregates of a unit of p for whichever process decides its run, unless the
// plan forbids that.
func SaveAggregates(files runstore.AggregateFiles, p plan.Plan, u runstate.Unit, partials transform.Partials) error {
	if !p.MayStoreAggregates() {
		return nil
	}
	data, err := json.Marshal(partials)
	if err != nil {
		return fmt.Errorf("encode the aggregates of the checks: %w", err)
	}
	return files.Save(u, data)
}

func (ar *Active) aggregateFiles() runstore.AggregateFiles {
	return runstore.AggregateFiles{FS: ar.runner.Store.FS, Dir: ar.Dir}
}

// keepAggregates returns the task.Config.Aggregated for a stream with the plan p.
func (ar *Active) keepAggregates(p plan.Plan) func(runstate.Unit, transform.Partials) error {
	return func(u runstate.Unit, partials transform.Partials) error {
		ar.aggregates.put(u, partials)
		return SaveAggregates(ar.aggregateFiles(), p, u, partials)
	}
}

// mergeAggregates returns the aggregates of some units of one stream, and those of the units that have none.
func (ar *Active) mergeAggregates(ctx context.Context, checks *transform.Checks, units []runstate.Unit) (all transform.Partials, lacking []runstate.Unit, _ error) {
	found := make([]transform.Partials, len(units))
	errs := make([]error, len(units))
	batch.Each(ctx, len(units), batch.Width, func(_ context.Context, i int) {
		found[i], errs[i] = ar.aggregatesOf(units[i])
	})
	if err := errors.Join(errs...); err != nil {
		return nil, nil, fmt.Errorf("read the aggregates of the checks: %w", err)
	}

	for i, partials := range found {
		if checks.Fits(partials) {
			all = checks.Merge(all, partials)
		} else {
			lacking = append(lacking, units[i])
		}
	}
	return all, lacking, nil
}

// aggregatesOf returns a unit's aggregates, or nil if they were not stored or are damaged.
func (ar *Active) aggregatesOf(u runstate.Unit) (partials transform.Partials, _ error) {
	if own := ar.aggregates.get(u); own != nil {
		return own, nil
	}

	data, err := ar.aggregateFiles().Load(u)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if json.Unmarshal(data, &partials) != nil {
		return nil, nil
	}
	return partials, nil
}

// deleteAggregates deletes the stored aggregates of a run that is decided, or about to be aborted. A
// failure does not affect the outcome.
func (ar *Active) deleteAggregates(ctx context.Context) {
	if !ar.State().Begun.Checked {
		return
	}
	if err := ar.aggregateFiles().DeleteAll(ctx); err != nil {
		message.Warnf("not_deleted", "could not delete the aggregates of the run's checks").
			Log(ar.runner.Log, "directory", ar.Dir, "error", err)
	}
}
