package capture

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// maxScans is how often a query may read a whole mirror in one window of the log. Beyond that,
// copying the table again is cheaper.
const maxScans = 20

// mirrors implements changes.Mirrors. Some logs omit the changes that foreign keys make, such as
// cascading deletes. Their readers find the affected rows by searching the mirrors, the destination
// tables that have the source's rows as of the job's position.
type mirrors struct {
	job      *position.Job
	tables   *request.Tables
	readOnly bool                       // no index may be added
	open     map[string]*history.Ledger // the destinations opened so far, by their table's Ref
}

// use sets the tables whose mirrors can be searched while one window of the log is read. The
// returned function closes the mirrors that were opened in the meantime.
func (m *mirrors) use(tables *request.Tables) (release func()) {
	m.tables, m.open = tables, map[string]*history.Ledger{}
	return func() {
		for _, ledger := range m.open {
			ledger.Release()
		}
	}
}

// ledgerOf returns the destinations of the table ref, which it opens on first use. The table must
// be among those given to use.
func (m *mirrors) ledgerOf(ctx context.Context, ref string) (_ *history.Ledger, err error) {
	if m.open[ref] == nil {
		i := slices.IndexFunc(m.tables.All, func(t *request.Table) bool { return t.Listed.Ref == ref })
		t := m.tables.All[i]
		m.open[ref], err = m.job.Ledger.OpenLedger(ctx, t.Plan.RowSinks(), true)
	}
	return m.open[ref], tablename.Blame(ref, err)
}

// HasReferrers reports whether a mirror of the table ref is the target of foreign keys that would
// forbid deleting and reinserting its rows, or would act on the deletion.
func (m *mirrors) HasReferrers(ctx context.Context, ref string) (bool, error) {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil {
		return false, err
	}

	for i, sink := range ledger.Open {
		if sink.JointMirror == nil {
			continue
		}
		if _, referrers, err := sink.JointMirror.Referrers(ctx); err != nil || len(referrers) > 0 {
			return true, searchFailure(ref, ledger.Plans[i], err)
		}
	}
	return false, nil
}

// CheckBounds returns stage.ErrUnsearchable unless every mirror of the table ref can delete ranges
// with these bounds.
func (m *mirrors) CheckBounds(ctx context.Context, ref string, bounds []migration.Bound) error {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil {
		return err
	}

	for i, sink := range ledger.Open {
		if err := sink.JointMirror.CheckBounds(ctx, bounds); err != nil {
			return searchFailure(ref, ledger.Plans[i], err)
		}
	}
	return nil
}

// Search prepares a query at the first mirror of the table ref that can answer it. It returns
// stage.ErrUnsearchable if none can.
func (m *mirrors) Search(ctx context.Context, ref string, q features.Query) (changes.FindFunc, error) {
	ledger, err := m.ledgerOf(ctx, ref)
	if err != nil {
		return nil, err
	}

	err = stage.ErrUnsearchable
	for i, sink := range ledger.Open {
		if sink.JointMirror == nil {
			continue
		}

		var search features.Search
		search, err = sink.JointMirror.Search(ctx, q)
		if err == nil {
			err = m.addIndex(ctx, ledger.Plans[i], search)
		}
		if !errors.Is(err, stage.ErrUnsearchable) {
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
	if errors.Is(err, stage.ErrUnsearchable) {
		message.Warnf("missing_index", "cannot add the index, so the search reads the whole table").Log(m.job.Log, "error", err)
		return nil
	}
	return err
}

// limitScans returns the function that runs a search. Without an index, each call reads the whole
// mirror, so the function fails with stage.ErrUnsearchable after maxScans such calls.
func limitScans(ref string, sink plan.Sink, search features.Search) changes.FindFunc {
	scans := 0
	return func(ctx context.Context, values [][][]byte, visit func([][]byte) error) error {
		if search.MissingIndex() != "" {
			scans++
		}
		if scans > maxScans {
			return fmt.Errorf("%w so often without an index; have its owner run: %s;", stage.ErrUnsearchable, search.MissingIndex())
		}
		return searchFailure(ref, sink, search.Find(ctx, values, visit))
	}
}

// searchFailure attributes an error, which may be nil, to a table's destination.
func searchFailure(ref string, sink plan.Sink, err error) error {
	switch {
	case err == nil, errors.Is(err, stage.ErrUnsearchable):
		return err
	case errors.Is(err, stage.ErrBusy):
		// Coming from a log, ErrBusy would mean that another process is running the job, so it is
		// replaced by ErrInUse.
		return tablename.Wrap(ref, cause.Tag(fmt.Errorf("search %s: %v", sink.To, err), changes.ErrInUse))
	}
	return outcome.DestinationFailure(sink.To, tablename.Wrap(ref, err))
}
