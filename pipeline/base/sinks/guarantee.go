package sinks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Recovery is the time allowed for finishing a fully staged run.
const Recovery = time.Hour

// neededHold returns how long a run may need its staged data.
func neededHold(p plan.Plan) time.Duration { return time.Duration(p.MaxRun+p.MaxDowntime) + Recovery }

// CheckHold compares the lifetime of staged data with the time that a run may need.
func CheckHold(p plan.Plan, l stage.Limits, to string) error {
	need := neededHold(p)
	if l.Hold == 0 || l.Hold > need {
		return nil
	}
	return outcome.Failf(outcome.Usage, nil, "destination %s deletes staged files after %s (%s), but a run may need %s: %s to run (%s), %s of downtime (%s) and %s to commit. Extend that limit, or lower %s and %s",
		to, l.Hold, l.HoldBy, need, time.Duration(p.MaxRun), advice.Key("max_run"), time.Duration(p.MaxDowntime), advice.Key("max_downtime"), Recovery, advice.Key("max_run"), advice.Key("max_downtime")).
		Because(cause.ShortLifecycle)
}

// Guarantee returns the delivery guarantee of a plan. It fails if the job requires a guarantee that
// a destination cannot provide.
func (opener *Opener) Guarantee(p plan.Plan, key string) (string, error) {
	text := ExactlyOnce
	cursors := []*plan.Cursor{p.Source.Cursor}
	for _, rule := range p.Rules { // the weakest table decides
		cursors = append(cursors, rule.Cursor)
		p.Sinks = slices.Concat(p.Sinks, rule.Sinks)
	}
	if assumed := cursorAssumption(cursors); assumed != "" {
		text = ExactlyOnce + " if " + assumed
	} else if key == "" && p.Incremental == nil && !p.Source.Traits().Fingerprinted {
		text = ExactlyOnce + " per invocation"
	}
	if p.Source.Capabilities().Piped && p.ExpectRows == nil {
		if p.ExactlyOnce {
			return "", outcome.Failf(outcome.Usage, nil, "guarantee: exactly_once cannot be met, because a failed producer looks like the end of a pipe; use --from-command, or set %s", advice.Key("expect_rows")).
				Because(cause.Guarantee)
		}
		text += " of the bytes received"
	}
	if p.Source.ByRanges {
		text += " for each primary key (not one snapshot)"
	}
	weakest := stage.ExactlyOnce
	for _, s := range p.Sinks {
		_, err := opener.Catalog.Backend(s.To)
		if err != nil {
			return "", err
		}
		if s.Records != nil {
			if !s.Records.Guarantee.Meets(weakest) {
				weakest = s.Records.Guarantee
			}
			if text, err = qualify(text, p, s); err != nil {
				return "", err
			}
		}
	}
	if weakest != stage.ExactlyOnce {
		if p.ExactlyOnce {
			return "", outcome.Failf(outcome.Usage, nil, "guarantee: exactly_once cannot be met, because a destination is %s; ask for that instead", weakest).
				Because(cause.Guarantee)
		}
		// The weaker levels hold even if the export is repeated.
		text = strings.NewReplacer(ExactlyOnce, weakest.String(), " per invocation", "").Replace(text)
	}
	return text, nil
}

// cursorAssumption says what a job's cursors assume about the source's writers, or returns "" if all
// are nil. The types of their columns are not known yet.
func cursorAssumption(cursors []*plan.Cursor) string {
	cursors = slices.DeleteFunc(cursors, func(c *plan.Cursor) bool { return c == nil })
	if len(cursors) == 0 {
		return ""
	}

	longest := slices.MaxFunc(cursors, func(a, b *plan.Cursor) int { return cmp.Compare(a.Lag, b.Lag) })
	text := fmt.Sprintf("rows commit within %s", time.Duration(longest.Lag))
	if slices.ContainsFunc(cursors, func(c *plan.Cursor) bool { return c.AutoLag }) {
		text += " (with an integer cursor: if rows get their IDs as they are written)"
	}
	return text
}

// CheckCondition fails if the job requires exactly_once and a destination's server provides it only
// under a condition. Of a table's conditions, only a risk counts, and not a time limit.
func CheckCondition(p plan.Plan, s plan.Sink, condition string) error {
	counts := s.Records == nil || strings.HasPrefix(condition, "barring ")
	if !p.ExactlyOnce || condition == "" || !counts {
		return nil
	}
	return outcome.Failf(outcome.Usage, nil, "destination %s provides %s %s, but the job requires guarantee: %[2]s; remove that setting, or see clinkctl doctor for the cause", s.To, ExactlyOnce, condition).
		Because(cause.Guarantee)
}

// qualify adds the conditions of a table or topic to a guarantee.
func qualify(label string, p plan.Plan, s plan.Sink) (string, error) {
	if err := CheckCondition(p, s, s.Records.Condition); err != nil {
		return "", err
	}
	conditions := []string{s.Records.Condition}
	if s.Records.Spools && s.Staging == "" && !p.Source.Traits().Rereadable {
		if p.ExactlyOnce {
			return "", outcome.Failf(outcome.Usage, nil, "guarantee: exactly_once cannot be met, because the spool for %s may hold the only copy of rows that cannot be read again; set staging to a durable directory", s.To).
				Because(cause.Guarantee)
		}
		conditions = append(conditions, "while the local spool survives")
	}
	for _, c := range conditions {
		if !strings.Contains(label, c) {
			label += " " + c
		}
	}
	return label, nil
}

// ExactlyOnce is the delivery guarantee without conditions.
const ExactlyOnce = "exactly_once"

// RetriesWithin and a period qualify a guarantee whose commit records expire. Later commands look for
// this text in stored guarantees.
const RetriesWithin = " for retries within "

// KeepRecords is the remedy for a lifecycle rule that covers the commit records.
const KeepRecords = "restrict that rule to the data files, or keep the records elsewhere with metadata_to"
