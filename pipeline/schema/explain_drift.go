package schema

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/stage"
)

// ExplainDrift adds to the failure of a run the statements for the tables that differ from their sources.
func (resolver *Resolver) ExplainDrift(ctx context.Context, changes []Change, failure error) error {
	code := outcome.CodeOf(failure)
	if code != outcome.BadData && code != outcome.Usage {
		return failure
	}

	var lines, refusals []string
	canFollow := false
	for _, c := range changes {
		statements, err := resolver.tryRedefine(ctx, c, c.pending)
		if errors.Is(err, stage.ErrRefused) {
			refusals = append(refusals, err.Error())
		}
		statements = slices.Concat(c.unadded, statements)
		if len(statements) > 0 {
			lines = append(lines, strings.Join(statements, "; ")+";")
		}

		lacksUpsertKey := len(c.pending.AddKey) > 0 && c.sink.Upserts() && !c.sink.Mirrors() // no policy adds it
		canFollow = canFollow || !c.follows && !lacksUpsertKey
	}

	if lines == nil && refusals == nil {
		return failure
	}
	text := advice.Plain(strings.Join(slices.Concat([]string{"Some tables differ from their sources."}, refusals), "\n"))
	if lines != nil {
		text = advice.Textf("%s\nTo alter them yourself, run:\n  %s", text, strings.Join(lines, "\n  "))
	}
	if canFollow {
		text = advice.Textf("%s\nTo let the job follow such changes, use %s", text, advice.Flags("--on-schema-change follow"))
	}
	return outcome.Failf(code, outcome.FailedResult(failure).Next, "%w\n%s", failure, text).Because(outcome.ReasonOf(failure))
}
