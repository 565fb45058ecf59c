package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/shell"
	"github.com/clinkctl/clinkctl/pipeline/internal/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/run"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// An incremental job is an endless sequence of runs. Each mark holds the position that its run
// reached, so the position advances atomically with the commit and survives the loss of the state.

// errUpToDate ends an incremental request that finds nothing new. It takes no slot.
var errUpToDate = errors.New("no new data")

// incremental is the mode that exports what follows the last commit's position.
type incremental struct {
	keyless
	increments
}

// increments is a kind of position.
type increments interface {
	// at returns the position that a value of start_from stands for.
	at(ctx context.Context, n *positioner, start string) (history.Position, error)
	// rebase adapts the position of a commit that read another source to the request's source. It
	// reports whether the data shows that the two are the same.
	rebase(ctx context.Context, n *positioner, from history.Position, then plan.Source) (_ history.Position, same bool, _ error)
	// absorb adds complete exports that were not incremental to a position, and reports whether it can.
	absorb(n *positioner, to *history.Position, exports []*runstate.State) bool
	// advance moves a position past the data that follows it, restricts the source to that data, and
	// reports whether there is any.
	advance(ctx context.Context, n *positioner, position *history.Position) (bool, error)
}

func (incremental) sequence(req Request) sequence {
	return sequence{name: sourceSequence(req.Plan), recorded: true, selectsFiles: req.Plan.Source.Traits().Files}
}

func (incremental) resumes(req Request, b *runstate.Begun) bool {
	k := kinshipOf(req.Plan, b)
	return k.source && b.Again == req.Again && (k.job || k.filter)
}

// takeOver starts again if the job's expressions were edited, unless rows of the run may be published.
func (incremental) takeOver(req Request, s *runstate.State) (run.ResumeOptions, error) {
	if editedExpressions(req.Plan, s.Begun) && s.Decision == runstate.Undecided && !s.Begun.Continues() && len(s.Attempts) > 0 {
		return run.ResumeOptions{Abandon: true, Why: "its filter or select list has been edited"}, nil
	}
	return takeOverSamePlan(req, s)
}

// editedExpressions reports whether an incremental run of the plan's job had another filter or select list.
func editedExpressions(p plan.Plan, b *runstate.Begun) bool {
	k := kinshipOf(p, b)
	return b.Position != nil && k.job && (k.then.Where != p.Where || k.then.Select != p.Select || p.ChangedEnv(k.then) != nil)
}

// satisfiedBy asks for another run while a file has a remainder.
func (incremental) satisfiedBy(req Request, s *runstate.State) bool {
	h := plan.HistoryOf(s.Begun)
	return s.Begun.Export() == req.Run && (h == nil || len(h.Partial) == 0)
}

func (i incremental) plan(ctx context.Context, next *newRun) (mark *publish.Mark, err error) {
	n := &positioner{newRun: next}
	err = n.withKey(ctx, func(source publish.Key) error {
		own, err := n.ownSequence(ctx, source)
		if err != nil {
			return err
		}
		var position history.Position
		if position, mark, err = n.position(ctx, own, i.increments); mark != nil || err != nil {
			return err
		}
		found, err := i.advance(ctx, n, &position)
		if err == nil && !found && !n.repositioned {
			err = errUpToDate
		}
		if err == nil && !found {
			err = n.readNothing(ctx)
		}
		n.record(position)
		return err
	})
	return mark, err
}

// advise says how to get past a file that cannot be read.
func (incremental) advise(exporter *Exporter, req Request, err error) error {
	data, ok := errors.AsType[*format.DataError](err)
	if !ok || data.File == "" || !req.Plan.Source.Traits().Files || outcome.CodeOf(err) != outcome.BadData {
		return err
	}
	code := outcome.BadData
	if req.found.remainders {
		code, err = outcome.NeedsIntervention, fmt.Errorf("an abandoned export published a part of this file, and the rest cannot be exported: %w", err)
	}
	return outcome.Failf(code, "", "%w\nCorrect the file, or leave its remaining rows out with `%s`", err, exporter.amend("--skip-file", data.File))
}

// fullListEvery is how many slots apart the marks with the whole list of exported files are. The
// marks between them list only their own files, and a run reads them all.
const fullListEvery = 24

// record makes position the one that the run commits. advance has listed the run's own files.
func (n *positioner) record(position history.Position) {
	recorded := n.begun.Position
	recorded.Start, recorded.Cursor, recorded.High, recorded.Total = position.Start, position.Cursor, position.High, len(position.Files)
	n.history.Partial, n.history.LastRows, n.history.Tables = position.Partial, position.LastRows, position.Tables
	n.history.Log = position.Log
	switch last := position.Last; {
	case position.Cursor != "":
	case last != nil && n.begun.Slot-last.Begun.Position.Base < fullListEvery:
		recorded.Base = last.Begun.Position.Base
	default:
		recorded.Base = n.begun.Slot
		recorded.Files = slices.SortedFunc(maps.Values(position.Files), func(a, b runstate.SourceFile) int { return cmp.Compare(a.Path, b.Path) })
	}
}

// readNothing makes the run an empty one, which only commits a position.
func (n *positioner) readNothing(ctx context.Context) error {
	p := &n.request.Plan
	p.OnEmpty, p.MinRows, p.ExpectRows, p.CommitCheckpoints, n.empty = plan.EmptySkip, 0, nil, false, true
	if last := n.previous; last != nil && p.Infer { // the next run compares its columns with this one's
		then, _ := plan.Decode(last.Begun.Plan) // reading the mark has checked it
		p.Columns, p.Types, p.Resolved, p.Source.Detected = then.Columns, then.Types, then.Resolved, then.Source.Detected
	}
	if !p.Source.Traits().Files {
		return nil
	}
	return n.readOnlyFiles(ctx, nil)
}

// amend formats a command that changes the job's position. One that deletes rows is a dry run.
func (exporter *Exporter) amend(flag string, values ...string) string {
	var text string
	for _, v := range values {
		text += " " + flag + " " + shell.Quote(v)
	}
	if deletes := strings.HasSuffix(flag, "--redo-file"); !deletes {
		text += " --yes"
	}
	return exporter.Command("position %s%s", outcome.JobArguments, text)
}
