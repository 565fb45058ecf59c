package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// maxScans is how often a query may read a whole mirror in one window, before a copy is cheaper.
const maxScans = 20

// mirrors implements changes.Mirrors while a window is read. It opens a table's mirrors when they are needed.
type mirrors struct {
	job      *position.Job
	tables   *request.Tables
	readOnly bool
	open     map[string]*history.Ledger // by Ref
}

// use gives the mirrors the tables of a window, until the returned function is called.
func (m *mirrors) use(tables *request.Tables) (release func()) {
	m.tables, m.open = tables, map[string]*history.Ledger{}
	return func() {
		for _, ledger := range m.open {
			ledger.Release()
		}
	}
}

func (m *mirrors) ledgerOf(ctx context.Context, ref string) (_ *history.Ledger, err error) {
	if m.open[ref] == nil {
		i := slices.IndexFunc(m.tables.All, func(t *request.Table) bool { return t.Listed.Ref == ref })
		t := m.tables.All[i]
		m.open[ref], err = m.job.Ledger.OpenLedger(ctx, t.Plan.RowSinks(), true)
	}
	return m.open[ref], tablename.Blame(ref, err)
}

func (m *mirrors) HasReferrers(ctx context.Context, ref string) (bool, error) {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil {
		return false, err
	}
	for i, sink := range ledger.Open {
		if sink.Mirror == nil {
			continue
		}
		if _, referrers, err := sink.Mirror.Referrers(ctx); err != nil || len(referrers) > 0 {
			return true, searchFailure(ref, ledger.Plans[i], err)
		}
	}
	return false, nil
}

// Search uses the first mirror that can answer the query.
func (m *mirrors) Search(ctx context.Context, ref string, q features.Query) (changes.FindFunc, error) {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil {
		return nil, err
	}
	err = features.ErrUnsearchable
	for i, sink := range ledger.Open {
		if sink.Searcher == nil {
			continue
		}
		var search features.Search
		search, err = sink.Searcher.Search(ctx, q)
		if err == nil {
			err = m.addIndex(ctx, ledger.Plans[i], search)
		}
		if !errors.Is(err, features.ErrUnsearchable) {
			return limitScans(ref, ledger.Plans[i], search), searchFailure(ref, ledger.Plans[i], err)
		}
	}
	return nil, err
}

// addIndex adds the index that a search lacks, if the table is the job's and the server allows it.
func (m *mirrors) addIndex(ctx context.Context, sink plan.Sink, search features.Search) error {
	if search.MissingIndex() == "" || m.readOnly || !tablechange.Creates(sink) {
		return nil
	}
	m.job.Log.Info("adding an index to follow a foreign key", "statement", search.MissingIndex())
	err := search.AddIndex(ctx)
	if errors.Is(err, features.ErrUnsearchable) {
		m.job.Log.Warn("cannot add the index, so the search reads the whole table", "error", err)
		return nil
	}
	return err
}

func limitScans(ref string, sink plan.Sink, search features.Search) changes.FindFunc {
	scans := 0
	return func(ctx context.Context, values [][][]byte, visit func([][]byte) error) error {
		if search.MissingIndex() != "" {
			scans++
		}
		if scans > maxScans {
			return fmt.Errorf("%w so often without an index; have its owner run: %s;", features.ErrUnsearchable, search.MissingIndex())
		}
		return searchFailure(ref, sink, search.Find(ctx, values, visit))
	}
}

// searchFailure attributes an error, which may be nil, to a table's destination.
func searchFailure(ref string, sink plan.Sink, err error) error {
	switch {
	case err == nil, errors.Is(err, features.ErrUnsearchable):
		return err
	case errors.Is(err, stage.ErrBusy):
		return tablename.Wrap(ref, fmt.Errorf("search %s: %v%.0w", sink.To, err, changes.ErrInUse))
	}
	return outcome.DestinationFailure(sink.To, tablename.Wrap(ref, err))
}
