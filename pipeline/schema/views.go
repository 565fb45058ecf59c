package schema

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
)

// findViews adds the table's views to the input, if they matter.
func (f *fitting) findViews(ctx context.Context) (err error) {
	finder, ok := f.table.tables.(features.ViewFinder)
	if !ok || !f.input.DependsOnViews() {
		return nil
	}

	sink := f.table.sink
	defer stall.Wait(ctx, "find the views of destination", sink.To)()
	f.input.Views, err = finder.FindViews(ctx, f.r.Sinks.Localize(sink.Place()))
	for former, present := range f.table.renames {
		if views := f.input.Views[former]; views != nil {
			f.input.Views[present] = views
			delete(f.input.Views, former)
		}
	}
	return err
}

// adoptBlocked warns about the columns that views keep from being widened.
func (f *fitting) adoptBlocked(v tablechange.Verdict) {
	f.change.blocked = v.Blocked
	for _, b := range v.Blocked {
		message.Warnf("narrow_column", "%s, so a value that does not fit will stop the table. "+
			"It is widened by the first load that finds no view of it", describeBlocked(b)).
			Log(f.r.Log, "destination", f.table.sink.To)
	}
}

// ExplainViews adds the way out to a failure of the change's table, if that may be a value which
// needs a widening that views have blocked.
func (c Change) ExplainViews(failure error) error {
	if outcome.CodeOf(failure) != outcome.BadData {
		return failure
	}

	// A server does not always say which column it has rejected.
	var column string
	if bad, ok := errors.AsType[*format.DataError](failure); ok {
		column = bad.Column
	}

	for _, b := range c.blocked {
		if column == "" || strings.EqualFold(column, b.Column) {
			failure = advice.Errorf("%w\n  The %s. To widen it, drop each view, run the job, and create the views again",
				failure, describeBlocked(b))
		}
	}
	return failure
}

func describeBlocked(b tablechange.Blocked) string {
	return fmt.Sprintf("column %s stays %s instead of %s while it is used by %s (%s)",
		b.Column, b.From, b.To, outcome.Count(int64(len(b.Views)), "view", "views"), strings.Join(b.Views, ", "))
}
