package capture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/stage"
)

// This file has the methods of changes.Mirrors that serve copies in steps.

// Constraints returns, for each of some tables, the constraints that any of its mirrors has.
func (m *mirrors) Constraints(ctx context.Context, refs []string) (map[string]features.Constraints, error) {
	found := map[string]features.Constraints{}
	for _, ref := range refs {
		found[ref] = features.Constraints{}
	}
	tables := slices.DeleteFunc(slices.Clone(m.tables.All), func(t *request.Table) bool {
		_, wanted := found[t.Listed.Ref]
		return !wanted
	})

	var mu sync.Mutex
	err := request.Each(ctx, tables, func(ctx context.Context, t *request.Table) error {
		constraints, err := m.constraintsOf(ctx, t)

		mu.Lock()
		defer mu.Unlock()
		found[t.Listed.Ref] = constraints
		return err
	})
	return found, err
}

func (m *mirrors) constraintsOf(ctx context.Context, t *request.Table) (all features.Constraints, _ error) {
	for _, s := range t.Plan.RowSinks() {
		backend, _ := m.job.Catalog.Backend(s.To) // checking the table has reported the error
		finder, hasConstraints := backend.Tables.(features.ConstraintFinder)
		if !hasConstraints || !s.Mirrors() {
			continue
		}

		own, err := finder.Constraints(ctx, m.job.Ledger.Sinks.Localize(s.Place()))
		if err != nil {
			return all, outcome.DestinationFailure(s.To, err)
		}
		all.ForeignKey = all.ForeignKey || own.ForeignKey
		all.Unique = all.Unique || own.Unique
	}
	return all, nil
}

// HasRows reports whether any mirror of a table has rows, or may have.
func (m *mirrors) HasRows(ctx context.Context, ref string) (bool, error) {
	ledger, err := m.existing(ctx, ref)
	if err != nil {
		return false, err
	}

	for i, sink := range ledger.Open {
		if sink.IsDropped() {
			continue
		}
		hasRows, err := sink.Populated.HasRows(ctx)
		if hasRows || errors.Is(err, stage.ErrUnverifiable) {
			return true, nil
		}
		if err != nil {
			return false, searchFailure(ref, ledger.Plans[i], err)
		}
	}
	return false, nil
}

// existing is ledgerOf, and also opens the tables that no job has written to yet, as after a restore of
// the source's dump. A dry run cannot, and so takes them for empty.
func (m *mirrors) existing(ctx context.Context, ref string) (*history.Ledger, error) {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil || m.readOnly {
		return ledger, err
	}

	for _, s := range ledger.Absent {
		backend, _ := m.job.Catalog.Backend(s.To) // opening the ledger has reported the error
		columns, err := backend.Tables.Describe(ctx, ledger.Sinks.Localize(s.Place()))
		if err != nil {
			return nil, searchFailure(ref, s, err)
		}
		if columns == nil {
			continue
		}

		sink, err := ledger.Sinks.Open(ctx, s.Place(), true)
		if err != nil {
			return nil, searchFailure(ref, s, err)
		}
		ledger.Add(s, sink)
	}

	ledger.Absent = nil
	return ledger, nil
}

// sweptKeys is how far the keys of a table's mirrors have been scanned. It names the mirrors by identity.
type sweptKeys struct {
	Finished []string          `json:"finished,omitempty"`
	After    map[string][]byte `json:"after,omitempty"`
}

// ScanKeys visits the next keys of each of a table's mirrors. The result is JSON.
func (m *mirrors) ScanKeys(ctx context.Context, ref string, scan stage.KeyScan, visit func([][]byte) error) ([]byte, error) {
	swept := sweptKeys{After: map[string][]byte{}}
	if scan.After != nil {
		if err := json.Unmarshal(scan.After, &swept); err != nil {
			return nil, fmt.Errorf("decode the stored progress of the copy: %w", err)
		}
	}
	ledger, err := m.existing(ctx, ref)
	if err != nil {
		return nil, err
	}

	// An error of the source must not be reported as the mirror's.
	var visitErr error
	watched := func(key [][]byte) error {
		visitErr = visit(key)
		return visitErr
	}

	next := sweptKeys{Finished: swept.Finished, After: map[string][]byte{}}
	scan.Limit = max(1, scan.Limit/max(1, len(ledger.Open)))
	for i, sink := range ledger.Open {
		mirror := sink.Identity()
		if sink.IsDropped() || slices.Contains(swept.Finished, mirror) {
			continue
		}
		if sink.Mirror == nil {
			return nil, stage.ErrUnsearchable
		}

		scan.After = swept.After[mirror]
		after, err := sink.Mirror.ScanKeys(ctx, scan, watched)
		switch {
		case visitErr != nil:
			return nil, visitErr
		case err != nil:
			return nil, searchFailure(ref, ledger.Plans[i], err)
		case after == nil:
			next.Finished = append(next.Finished, mirror)
		default:
			next.After[mirror] = after
		}
	}

	if len(next.After) == 0 {
		return nil, nil
	}
	return json.Marshal(next)
}
