package capture

import (
	"log/slog"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// steps follows the copies of one command, which may take many runs. The source's position has what
// remains of each copy that has begun. The job's own records have a summary, and the copies that wait.
type steps struct {
	begun    map[string]int // how many copies of each table the command has begun, by Ref
	caughtUp bool           // a commit has passed the moment at which the command began
	deferred int            // the latest commits in a row that were too full of changes to advance a copy

	unfinished []plan.TableCopy // at the job's position
	next       []plan.TableCopy // after the current run
}

// deferralWarning is the value of steps.deferred at which a command warns.
const deferralWarning = 20

// rules returns how the next window treats the copies.
func (s *steps) rules(j *position.Job) changes.CopyRules {
	// An atomic copy gives way only to the backlog that the command has found, so that a busy source
	// cannot put it off for ever.
	inSteps := j.Plan.Incremental.Changes.CopyInSteps
	return changes.CopyRules{
		InSteps:    inSteps,
		MayDefer:   inSteps || !s.caughtUp,
		Begun:      s.begun,
		Paused:     map[string]bool{},
		FromEmpty:  map[string]bool{},
		NotInPlace: map[string]string{},
	}
}

// resume adds to a request what the last commit and earlier attempts have left for the tables. resynced
// has those that --resync names, and gains those that still wait for an earlier --resync.
func (s *steps) resume(r *changes.Request, tables *request.Tables, unfinished []plan.TableCopy, resynced map[*request.Table]bool) {
	s.unfinished = unfinished
	copies := byTable(unfinished)
	exceptions := tables.Root.Exceptions

	for _, t := range tables.All {
		ref := t.Listed.Ref
		stored := copies[ref]
		hasBegun := isUnderWay(stored)
		if hasBegun && resynced[t] {
			message.Warnf("starting_over", "--resync starts an unfinished copy over; a run without it continues a copy").Log(t.Log)
		}

		resynced[t] = resynced[t] || stored.Resynced
		t.Resynced = resynced[t]
		missesChanges := r.Restart && wasExported(t)
		if resynced[t] || missesChanges || stored.Replaces || exceptions.Copies[t.Name] {
			r.Copy[ref] = true
		}

		t.Unfinished = hasBegun && !r.Copy[ref]
		r.Copies.Paused[ref] = t.Unfinished && exceptions.Paused[t.Name] != nil
		r.Copies.FromEmpty[ref] = stored.FromEmpty
		r.Copies.NotInPlace[ref] = exceptions.NotInPlace[t.Name]
	}
}

// record tells a step and its tables what a window has done for the copies.
func (s *steps) record(step *position.Step, r changes.Request, w changes.Window) {
	copies := byTable(w.Copies)
	s.next = nil

	for _, t := range step.Tables.All {
		ref := t.Listed.Ref
		t.Copy = copies[ref]
		t.Copied = r.Copy[ref] && t.Copy.Phase != plan.CopyWaiting

		switch {
		case t.Copied && t.Copy.InPlace:
			step.To.LastRows = "" // the position no longer relies on the rows of earlier runs
		case t.Copied && t.Plan.OnlyMirrors():
			step.History.Recopied = append(step.History.Recopied, t.Name)
		}
		if t.Copy.InPlace && t.Copy.Phase == plan.CopyComplete {
			t.Plan.OnEmpty = plan.EmptyWrite // only a table that the run loads gets its final definition
		}
		if t.Copy.Parallel {
			step.History.Parallel = append(step.History.Parallel, t.Name)
		}
		if t.Copy.Begins && t.Copy.Whole != "" {
			message.Warnf("no_checkpoints", "copying a table in one step, because %s", t.Copy.Whole).Log(t.Log)
		}

		if t.Copy.Phase == "" || t.Copy.Phase == plan.CopyComplete {
			continue
		}
		stored := plan.TableCopy{Table: ref, Phase: t.Copy.Phase, Bytes: t.Copy.Bytes, Done: t.Copy.Done}
		stored.FromEmpty = t.Copy.FromEmpty || r.Copies.FromEmpty[ref]
		if stored.Phase == plan.CopyWaiting {
			stored.Replaces = r.Copy[ref]
			stored.Resynced = t.Resynced
		}
		if r.Copies.Paused[ref] {
			stored.Paused = outcome.TableReason(t.Exceptions.Paused[t.Name])
		}
		s.next = append(s.next, stored)
	}

	step.To.Unfinished = s.next
	step.Changed = step.Changed || len(s.unfinished)+len(s.next) > 0
}

// committed notes that a window is committed.
func (s *steps) committed(w changes.Window, log *slog.Logger) {
	s.unfinished = s.next
	s.caughtUp = !w.More

	s.deferred++
	if w.More || !w.Deferred {
		s.deferred = 0
	}
	if s.deferred == deferralWarning {
		message.Warnf("slow_copy", "the copy is not advancing, because the source's new changes fill every step; if that lasts, raise %s",
			advice.Key("step_bytes")).
			Log(log)
	}

	if s.begun == nil {
		s.begun = map[string]int{}
	}

	for _, c := range w.Copies {
		if c.Begins {
			s.begun[c.Table]++
		}
	}
}

func (s *steps) hasCommitted() bool { return s.begun != nil }

// warnIfStopped warns if a copy in steps was stopped before any commit, as it always is by too short a timeout.
func (s *steps) warnIfStopped(req *request.Request) {
	if req.Stopped() && req.Plan.Incremental.Changes.CopyInSteps && len(s.next) > 0 && !s.hasCommitted() {
		message.Warnf("slow_copy", "the command was stopped within its first step; if that recurs, allow more time or lower %s",
			advice.Key("step_bytes")).
			Log(req.Log)
	}
}

// isUnderWay reports whether a copy in steps has begun, and is not complete.
func isUnderWay(c plan.TableCopy) bool {
	return c.Phase == plan.CopySweeping || c.Phase == plan.CopyReading
}

// byTable indexes copies by Ref.
func byTable(copies []plan.TableCopy) map[string]plan.TableCopy {
	indexed := map[string]plan.TableCopy{}
	for _, c := range copies {
		indexed[c.Table] = c
	}
	return indexed
}
