package run

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// maxRewoundTables is how many tables get a position command of their own in the advice. Beyond
// that, a single command moves the whole job.
const maxRewoundTables = 5

// rewindAdvice tells the operator how to export the rows of lost files again. The job's cursor has
// passed those rows, although the source may still have them. It returns "" if no cursor is
// involved. lacksEarlierRows reports whether a sink needs all rows again, not only those of the run
// b.
func (runner *Runner) rewindAdvice(b *runstate.Begun, lost []runstate.Handle, lacksEarlierRows func(sink int) bool) string {
	if b.Position != nil && b.Position.Cursor == runstate.LogCursor {
		return "" // a log cannot be moved back; the next run copies the tables again, or says how to
	}

	// Collect the flags that move each affected table back to where the run began.
	var moves []shell.Words
	for _, h := range lost {
		position := b.Position
		var table shell.Words
		if i := b.Sinks[h.Sink].Stream; i > 0 {
			stream := b.Streams[i-1]
			position = stream.Position
			table = shell.Format("--for-table %s", stream.Table)
		}
		if position == nil || position.Cursor == "" || b.Sinks[h.Sink].Rejects {
			continue
		}

		target := position.Low
		if target == "" || lacksEarlierRows(h.Sink) {
			target = plan.StartBeginning
		}
		moves = append(moves, table.With("--move-to %s", target))
	}

	slices.SortFunc(moves, func(a, b shell.Words) int { return slices.Compare(a.Values(), b.Values()) })
	moves = slices.CompactFunc(moves, slices.Equal)
	if len(moves) == 0 {
		return ""
	}
	if len(moves) > maxRewoundTables {
		moves = []shell.Words{shell.Format("--move-to %s", cmp.Or(string(b.Follows), plan.StartBeginning))}
	}

	var commands []string
	for _, move := range moves {
		commands = append(commands, fmt.Sprintf("`%s`", runner.positionCommand(b, move)))
	}
	return "later runs skip the rows that are declared lost. To export them again, move the position back, which repeats the other rows " +
		"after that position in every destination that is not upserted: " + strings.Join(commands, " and ")
}

// positionCommand returns the command that changes the position of a run's job with the given flags.
// Commands such as resume and resolve are not given the job, so they take it from the command that has
// begun the run, if that is stored.
func (runner *Runner) positionCommand(b *runstate.Begun, flags shell.Words) shell.Words {
	p, _ := plan.Decode(b.Plan) // an unreadable plan has no command
	if runner.Given != nil || p.Given == nil {
		return runner.PositionCommand("%s --yes", flags)
	}
	return runner.Command("position %s %s --yes", p.Given.Without("owns").Words(), flags).In(p.Given.Dir)
}

// lacksEarlierRows reports whether a table is known to have lost more than the run's own rows.
func (ar *Active) lacksEarlierRows(sink int) bool {
	dropped := ar.Sinks != nil && ar.Sinks[sink].IsDropped()
	return dropped || ar.damaged[sink]
}
