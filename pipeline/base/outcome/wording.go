package outcome

import (
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// PartialElsewhere is the message for a partial run known only from its manifests. It takes the run and RedoHint.
const PartialElsewhere = "run %s is partial, and its manifests list the missing rows; %s"

// RedoHint says how to export the source of a partial run again.
func RedoHint(b *runstate.Begun) string {
	hint, _ := redo(b)
	return hint
}

// OverwriteRedoes reports whether RedoHint advises to repeat the command with just --overwrite.
func OverwriteRedoes(b *runstate.Begun) bool {
	_, overwrites := redo(b)
	return overwrites
}

func redo(b *runstate.Begun) (hint string, overwrites bool) {
	p, _ := plan.Decode(b.Plan) // only the hint depends on it
	switch _, records := p.Records(); {
	case p.CapturesChanges():
		return "the next run copies the affected tables again, or says how to", false
	case p.OnlyUpserts() && b.Position == nil:
		return fmt.Sprintf("to apply all rows again, use --again %d", b.Again+1), false
	case records && b.Position == nil && !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return !s.ReplacesAll() }):
		return fmt.Sprintf("to replace all of the table's rows with this key's, use --again %d", b.Again+1), false
	case records && b.Position == nil && (b.Key == "" || !p.OnlyScopedTables()):
	case b.Key != "" && b.Chain != nil:
		return "to replace it with a complete export, use --overwrite without per-checkpoint commits", false
	case b.Key != "" && slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return s.Place().File != "" && s.Tables == "" }):
		return fmt.Sprintf("use --overwrite to replace it with a complete export, or, where a file cannot be replaced, as on HDFS, remove it and use --again %d", b.Again+1), true
	case b.Key != "":
		return "use --overwrite to replace it with a complete export", true
	case b.Position != nil && b.Position.Cursor == "" && !records:
		return "later runs continue after it; to export a file again, use clinkctl position --redo-file", false
	case b.Position != nil:
		return "later runs continue after it; to export the missing rows, move the position back with clinkctl position --move-to", false
	}
	return fmt.Sprintf("to export everything again, delete its output and use --again %d", b.Again+1), false
}

// Partial returns the failure of a run that lost artifacts, listing the missing source ranges.
func Partial(s *runstate.State) error {
	var missing []string
	var rows int64
	for _, u := range s.Units {
		for _, h := range u.Handles {
			if u.Dropped || s.Resolved[h.ID()].As != runstate.AsLost {
				continue
			}
			rows += h.Rows
			for _, r := range u.Ranges {
				missing = append(missing, fmt.Sprintf("%s %d to %d of %s are missing from %s", s.Begun.Splits[r.Split].Units(), r.From, r.To, s.Begun.Splits[r.Split].Part, h.Place))
			}
		}
	}
	if n := len(missing); n > shownRanges {
		missing = append(missing[:shownRanges], fmt.Sprintf("and %d more ranges listed in the manifests", n-shownRanges))
	}
	if !s.Final() {
		missing = append(missing, "the remaining checkpoints were not exported")
	}
	return Failf(NeedsIntervention, nil, "run %s is partial: %d rows were declared lost (%s); %s",
		s.Begun.Export(), rows, strings.Join(missing, "; "), RedoHint(s.Begun)).Because(cause.Partial)
}

// shownRanges limits the missing ranges listed in a message.
const shownRanges = 5

// Count returns n with a noun in the singular or plural.
func Count(n int64, one, more string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, more)
}

// Abbreviate lists the first few names.
func Abbreviate(names []string) string {
	const shown = 5
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
