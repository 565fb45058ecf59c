package export

import (
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
)

// explainViews adds to the failure of one of the attempt's tables the views that may have caused it.
func (c *command) explainViews(failure error) error {
	t := c.tables.Of(failure)
	if t == nil {
		return failure
	}

	for _, change := range c.compared {
		if slices.ContainsFunc(t.Plan.Sinks, func(s plan.Sink) bool { return s.To == change.Table }) {
			failure = change.ExplainViews(failure)
		}
	}
	return failure
}

// explainNewExceptions applies explainViews to the failures that the attempt has added to next.
func (c *command) explainNewExceptions(next request.Exceptions) {
	for name, postponed := range next.Postponed {
		if _, known := c.exceptions.Postponed[name]; !known {
			postponed.Err = c.explainViews(postponed.Err)
			next.Postponed[name] = postponed
		}
	}

	for name, failure := range next.Paused {
		if c.exceptions.Paused[name] == nil {
			next.Paused[name] = c.explainViews(failure)
		}
	}
}
