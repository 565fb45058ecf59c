package position

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// ResyncEffect tells the user what the command from ResyncCommand does to the destinations.
const ResyncEffect = "A new copy replaces the rows of a mirror; other destinations get a truncate and then all rows"

// ResyncCommand formats the command that makes a change capture job copy the given tables again, or
// all of its tables if none is given.
func ResyncCommand(env *process.Env, tables ...string) shell.Words {
	if len(tables) == 0 {
		return env.RunCommand(nil, "--resync %s", plan.AllTables)
	}

	var flags shell.Words
	for _, table := range tables {
		flags = flags.With("--resync %s", tablename.Exact(table))
	}
	return env.RunCommand(nil, "%s", flags)
}

// moveCommand formats the command that moves the whole job's position to a value of --move-to.
func (j *Job) moveCommand(value string) shell.Words { return j.MoveCommand("", value) }

// refuseToStart returns the failure for a job that has no position, although its destinations have
// earlier exports that may be its own, or the destination occupied has other rows. The message lists the
// evidence, and the commands with which the user can choose a position.
func (s *search) refuseToStart(ctx context.Context, earlier earlierExports, occupied string) error {
	j, own := s.Job, s.own
	if own.taken == nil && own.otherUser == nil && !earlier.startUsed {
		if err := s.refuseOtherRows(ctx, earlier, occupied); err != nil {
			return err
		}
	}

	text := "this job has no position, but its destinations have earlier exports that may be its own"
	if earlier.unknown != "" {
		text += fmt.Sprintf(", such as run %s", earlier.unknown)
	}
	if own.taken != nil {
		text += "; a destination has been added, removed or recreated since run " + string(own.taken.Run)
	}
	if own.otherUser != nil {
		text += "; " + own.otherUser.Error()
	}
	if earlier.startUsed {
		text += fmt.Sprintf("; starting from %q again would repeat or skip rows", j.Plan.Incremental.Start)
	}

	text += ". Nothing was exported. Restore the job's settings, "
	if !j.Plan.CapturesChanges() {
		text += "set a new --start-from, "
	}
	text += "or choose a position:"

	// If the latest incremental export has its commit record at a destination that the job no longer
	// uses, continuing from that export needs --records.
	later := func(q history.Sequence) bool {
		return !q.Moved && q.Mark.Run > earlier.elsewhere && j.mayOwn(q.Mark.State().Begun)
	}
	if earlier.elsewhere != "" && !slices.ContainsFunc(earlier.sequences, later) {
		text += fmt.Sprintf("\n  to continue, if a former destination still has the commit records: %s",
			j.PositionCommand("--move-to %s --records URL --yes", earlier.elsewhere))
	}

	return outcome.Failf(outcome.Usage, nil, "%s%s%s%s", text, j.offers(ctx, earlier.sequences), s.offerToOverwrite(ctx), offerToStartOver(&j.Request)).
		Because(cause.NoPosition)
}

// refuseOtherRows is refuseToStart for its two common causes: the source has a position for another
// filter, or the destination has rows that no job like this one has written. Otherwise it returns nil.
func (s *search) refuseOtherRows(ctx context.Context, earlier earlierExports, occupied string) error {
	if !earlier.own && earlier.unknown == "" && len(earlier.sequences) == 0 {
		return outcome.Failf(outcome.Usage, nil, "this job has no position, but %s already has rows, which may be the same. Nothing was exported. "+
			"To continue after those rows, set --start-from.%s", occupied, offerToStartOver(&s.Request)).Because(cause.NoPosition)
	}

	isOtherCause := func(q history.Sequence) bool {
		similar := s.Compare(q.Mark.State().Begun)
		return similar.SameFilter || q.Mark.State().Begun.Origin != s.Plan.Origin
	}
	if len(earlier.sequences) == 0 || slices.ContainsFunc(earlier.sequences, isOtherCause) || s.Plan.CapturesChanges() {
		return nil
	}
	return outcome.Failf(outcome.Usage, nil, "this job has no position, because that of its source belongs to another filter or sheet. Nothing was exported."+
		"\nIf this is a second job, which exports other rows:\n  to give it a position of its own: `%s`"+
		"\nIf you have edited the job, and its earlier form will not run again:%s%s",
		s.moveCommand(plan.StartBeginning), s.offers(ctx, earlier.sequences), s.offerToOverwrite(ctx)).Because(cause.NoPosition)
}

// offers formats commands that give the job a position, one per line. Each continues one of the given
// sequences, which are the commit histories of positions.
func (j *Job) offers(ctx context.Context, sequences []history.Sequence) (text string) {
	const maxOffers = 4

	// Leave out the sequences that another sequence continues, unless nothing else is left.
	current := slices.DeleteFunc(slices.Clone(sequences), func(q history.Sequence) bool { return q.Moved && !q.Displaced })
	if len(current) == 0 {
		current = sequences
	}

	// Sequences with the job's name or source are the most likely to be its own, so they come first.
	var related, others []*runstate.State
	for _, q := range current {
		if last := q.Mark.State(); j.mayOwn(last.Begun) {
			related = append(related, last)
		} else {
			others = append(others, last)
		}
	}

	for _, last := range slices.Concat(related, others)[:min(len(current), maxOffers)] {
		if last.Begun.Position.Cursor == cursorOf(j.Plan) {
			text += j.offerToContinue(ctx, last)
		}
	}
	return text
}

// offerToStartOver returns a line of advice with the command that exports everything again.
func offerToStartOver(req *request.Request) string {
	if req.Plan.CapturesChanges() {
		return fmt.Sprintf("\n  to copy every table again, after a truncate: `%s`", ResyncCommand(req.Env))
	}
	return fmt.Sprintf("\n  to export everything, from a position of its own, which duplicates any rows that a destination already has: `%s`",
		req.MoveCommand("", plan.StartBeginning))
}

// offerToOverwrite returns a line of advice with the command that replaces the earlier exports of a job
// without a position. It returns "" unless they are all provably the job's.
func (s *search) offerToOverwrite(ctx context.Context) string {
	if !s.Plan.CanOverwritePosition() || s.Again > 0 {
		return ""
	}

	earlier, err := s.findOutput(ctx)
	if err != nil || len(earlier.doubtful) > 0 || earlier.totalRows() == 0 || earlier.precedesStart(s.Plan) != "" {
		return "" // the other offers remain
	}
	return fmt.Sprintf("\n  to export everything, and then delete the job's earlier output: `%s`", s.OverwriteCommand(s.Plan, nil, nil))
}

// orOverwrite returns a further sentence for advice that moves a position, or "" if the job cannot
// overwrite its output instead.
func (j *Job) orOverwrite() string {
	if !j.Plan.CanOverwritePosition() || j.Again > 0 {
		return ""
	}
	return fmt.Sprintf(". To export everything again, and then delete the job's earlier output, run `%s`", j.OverwriteCommand(j.Plan, nil, nil))
}

// offerToContinue returns a line of advice with the command that moves the position to the commit
// last. If a destination has lost rows of that commit, the command moves to before those rows.
func (j *Job) offerToContinue(ctx context.Context, last *runstate.State) string {
	b, similar := last.Begun, j.Compare(last.Begun)
	target, remark := string(b.Export()), ""
	loss, lost, err := j.findLoss(ctx, last)
	if lost && err == nil {
		target, err = j.latestPresent(ctx, b.Run)
		remark = ", from before the rows that " + loss.Sink.To + " has lost"
	}
	if err != nil {
		target, remark = string(b.Export()), fmt.Sprintf(", if every destination still has its rows (%v)", err)
	}

	// A destination that the commit did not write to would receive only later rows.
	if i := slices.IndexFunc(j.Ledger.Open, func(sink *features.Sink) bool { return !history.Wrote(b, sink) }); i >= 0 {
		remark += ", leaving " + j.Ledger.Plans[i].To + " without the earlier rows"
	}

	filter := "another filter or sheet"
	if similar.SameFilter {
		filter = "the same filter"
	} else {
		remark += ", which skips the earlier rows that only this job selects"
	}
	from := strings.TrimSpace(similar.Plan.Source.Path + " " + similar.Plan.Source.Table)
	return fmt.Sprintf("\n  to continue job %s (%s, %s, %s)%s: `%s`", b.Job, from, filter, b.Position.Describe(), remark, j.moveCommand(target))
}

// offerToSkip returns a line of advice with the command that skips the deliveries which the job's
// state records, but the commit records lack. last is the latest of those deliveries. The result is
// "" if no single value of --move-to describes them.
func offerToSkip(req *request.Request, last *runstate.Begun) string {
	if cursorOf(req.Plan) == "" {
		return fmt.Sprintf("\n  to skip all files that the source has now, delivered or not: `%s`", req.MoveCommand("", plan.StartNow))
	}

	hasValue := req.Plan.Source.Cursor != nil || req.Plan.Bookmarks()
	if !hasValue || last.Position.Cursor != cursorOf(req.Plan) || last.Position.High == "" {
		return ""
	}
	return fmt.Sprintf("\n  to continue after the last delivery that the state knows: `%s`", req.MoveCommand("", last.Position.High))
}

// latestInState returns the latest commit that the job's state records in any of the job's
// sequences. lastInState must not be empty.
func (j *Job) latestInState() *runstate.Begun {
	commits := slices.Collect(maps.Values(j.lastInState))
	return slices.MaxFunc(commits, func(a, b *runstate.Begun) int { return cmp.Compare(a.Run, b.Run) })
}
