package position

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/streams"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// sequence is the commit history of an incremental job: a series of numbered slots at a
// destination, each of which takes one mark (commit record). Key names the sequence, and Tail is
// its end.
type sequence struct {
	publish.Key
	publish.Tail
	taken     *publish.KeyTakenError // set if other sinks have claimed the source's sequence
	otherUser error                  // why the job's position under another database user does not apply
}

// holdsPosition reports whether the sequence has a commit, and has not been closed in favour of
// another sequence.
func (q sequence) holdsPosition() bool { return q.Mark != nil && q.Successor == nil }

// chooseSequence returns the sequence in which the job commits: the one whose last commit has the job's
// selection, or else the first that is free. The first candidate is named after the source alone, and so
// survives renaming the job.
func (j *Job) chooseSequence(ctx context.Context) (sequence, error) {
	ofSource, err := j.readSequence(ctx, request.SourceSequence(j.Plan))
	if err != nil || j.isOwn(ofSource) && ofSource.Mark.State().Begun.Job == j.Plan.Name {
		return ofSource, err
	}

	// The others are needed if another selection has that one, or other sinks have claimed it.
	variables := cmp.Or(j.Plan.Identity, &runstate.JobIdentity{}).Variables
	name := ofSource.Name + " " + runstate.DigestOf(fmt.Appendf(nil, "%q %q %s", j.Plan.Name, variables, ofSource.ID()))
	own, err := j.readSequence(ctx, name)
	if err == nil && own.Mark != nil && !j.isOwn(own) {
		own, err = j.sequenceOfSelection(ctx, own)
	}
	if err != nil {
		return own, err
	}
	own.taken = ofSource.taken

	isFree := !ofSource.holdsPosition() && ofSource.taken == nil && own.Mark == nil
	if !own.holdsPosition() && (isFree || j.isOwn(ofSource)) {
		own = ofSource
	}

	// A database job may have a position from before its user was changed.
	if !own.holdsPosition() && !j.Plan.Source.Traits().Files {
		return j.underOtherUser(ctx, own)
	}
	return own, nil
}

// sequenceOfSelection returns the sequence for a further selection of a job's name, unless the
// sequence q of that name is free.
func (j *Job) sequenceOfSelection(ctx context.Context, q sequence) (sequence, error) {
	id := " " + runstate.DigestOf([]byte(j.Plan.FilterDigest()+j.Plan.Source.Part()))
	next, err := j.readSequence(ctx, q.Name+id)
	if err != nil || next.Mark != nil || q.holdsPosition() {
		return next, err
	}
	return q, nil
}

// isOwn reports whether a sequence holds a position of the job's selection.
func (j *Job) isOwn(q sequence) bool {
	return q.holdsPosition() && j.Compare(q.Mark.State().Begun).SamePosition
}

// readSequence reads the end of the named sequence, and notes the state's latest commit in it in
// lastInState. If other sinks have claimed the sequence, it sets taken instead of failing.
func (j *Job) readSequence(ctx context.Context, name string) (sequence, error) {
	q := sequence{Key: j.Ledger.Key(name, j.Again)}
	runs, err := j.Ledger.Store.WorkingSet(j.Plan.Name)
	if err != nil {
		return q, err
	}

	// The state's latest commit is also a hint for where to look for the end.
	if j.lastInState == nil {
		j.lastInState = map[string]*runstate.Begun{}
	}
	for _, r := range runs {
		b := r.Begun()
		if b == nil || b.Sequence != name {
			continue
		}
		if r.View.State.Decision == runstate.Commit && !r.View.State.Retracted() {
			q.Hint = b.Slot
			j.lastInState[name] = b
		}
	}

	if j.Ledger.ReadOnly {
		q.Tail, err = q.Key.Tail(ctx)
	} else {
		q.Tail, err = j.beginAt(ctx, q.Key)
	}
	if q.Mark != nil {
		streams.ShareMemory(q.Mark.State().Begun, j.lastInState[name])
	}
	if errors.As(err, &q.taken) {
		return q, nil
	}
	return q, err
}

// beginAt is key.Begin. If the destination has lost the base plan of its last commit record, it first
// restores that from the state.
func (j *Job) beginAt(ctx context.Context, key publish.Key) (publish.Tail, error) {
	tail, err := key.Begin(ctx)
	lost := runstate.LostBase(err)
	if lost == "" {
		return tail, err
	}

	base, unavailable := j.Ledger.Store.Base(j.Plan.Name, lost)
	if unavailable != nil {
		return tail, err
	}
	if err := key.RestoreBase(ctx, base); err != nil {
		return tail, err
	}

	message.Warnf("recovering", "the base plan of the last commit record was missing, and has been restored from the state").
		Log(j.Log, "base", lost)
	return key.Begin(ctx)
}

// CheckOvertaken fails if another process has committed since the position from was read. If the
// sequence cannot be read, the check passes.
func (j *Job) CheckOvertaken(ctx context.Context, from Start) error {
	if j.Ledger.ReadOnly {
		return nil
	}

	tail, err := j.Ledger.Key(from.Sequence, j.Again).Tail(ctx)
	if err == nil && tail.Mark != nil && tail.Mark.Run != from.Follows && tail.Next > from.Slot {
		return outcome.Fail(outcome.Locked, nil, overtaken{publish.ErrSlotLost}).
			Because(cause.LostRace)
	}
	return nil
}

// overtaken wraps an error so that it matches stage.ErrOvertaken, which makes the request start
// over.
type overtaken struct{ error }

func (overtaken) Is(target error) bool { return target == stage.ErrOvertaken }

// takeOver closes the sequence from, whose end is tail, and names the job's sequence as its
// successor. It updates the slot in which the run commits. In a dry run it does nothing.
func (s *search) takeOver(ctx context.Context, from publish.Key, tail publish.Tail) error {
	if s.Ledger.ReadOnly {
		return nil
	}

	// The request must start over if another process has been first to use either sequence.
	target, err := from.MoveTo(ctx, tail, s.own.Key, s.Ledger.Reachable())
	unchanged := target.Mark == nil
	if target.Mark != nil && s.own.Mark != nil {
		unchanged = target.Mark.Run == s.own.Mark.Run
	}
	committedSince := err == nil && !unchanged
	if committedSince || errors.Is(err, publish.ErrMoveLost) || errors.Is(err, publish.ErrMoved) {
		return outcome.Fail(outcome.Locked, nil, overtaken{publish.ErrMoveLost}).
			Because(cause.LostRace)
	}

	s.Slot = target.Next
	if from.Home().Identity() == s.own.Home().Identity() {
		s.Follows = tail.Mark.Run
	}
	return err
}

// compareSettings checks the request against last, the commit whose position it continues. It fails
// if the position does not apply to the new settings, and warns about a changed start_from.
// It also keeps the commit's record of database access for the new run.
func (s *search) compareSettings(last *runstate.Begun) error {
	p, similar := s.Plan, s.Compare(last)
	if p.CapturesChanges() && last.Position.Cursor != runstate.LogCursor {
		return outcome.Failf(outcome.Usage, nil,
			"this source is exported by a cursor, whose position does not apply to its log; restore that, or start again with `%s`. %s",
			ResyncCommand(s.Env), ResyncEffect).Because(cause.OtherCursor)
	}
	if column := cursorOf(p); last.Position.Cursor != column {
		return outcome.Failf(outcome.Usage, nil,
			"this source is exported by cursor %q, which cannot change to %q; restore the old cursor, or give the new cursor a starting value with `%s`%s",
			last.Position.Cursor, column, s.moveCommand("VALUE"), s.orOverwrite()).Because(cause.OtherCursor)
	}
	if differs := s.OtherDatabase(last); differs != "" {
		return outcome.Failf(outcome.Usage, nil,
			"%s, so its position does not apply. Name each database in its URL or, if it has only moved, run `%s`",
			differs, s.moveCommand(string(last.Export()))).Because(cause.OtherDatabase)
	}
	if changed := p.ChangedEnv(similar.Plan); changed != nil {
		return outcome.Failf(outcome.Usage, nil,
			"getenv('%s') has another value than in run %s, so new rows would not match the earlier ones; restore it or, to continue with the new value, run `%s`%s",
			changed[0], last.Export(), s.moveCommand(string(last.Export())), s.orOverwrite()).Because(cause.ChangedVariable)
	}

	s.access = similar.Plan.Source.Access
	if start := p.Incremental.Start; start != "" && start != last.Position.Start {
		message.Warnf("no_effect", "ignoring --start-from, which applies only to a job's first run; use clinkctl position to move it").
			Log(s.Log, "position", last.Position.Describe())
	}
	return nil
}
