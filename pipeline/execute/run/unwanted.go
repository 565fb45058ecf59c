package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// This file has what a command can do with an interrupted run that it does not describe, short of
// aborting it. None of these functions closes the run.

// FindDecision journals the run's decision if its destination has a commit record that its journal lacks.
func FindDecision(ctx context.Context, ar *Active) error {
	s := ar.State()
	if s.Decision != runstate.Undecided || !s.EverCommittable() || s.Begun.MarkKey() == "" {
		return nil
	}
	if err := ar.openSinks(ctx); err != nil || ar.lostFolder != nil {
		return err
	}

	err := publish.FindDecision(ctx, ar.settler())
	if own, ok := errors.AsType[*publish.OwnMark](err); ok {
		if err := ar.takeMark(own.Mark); err != nil {
			return err
		}
		return publish.FindDecision(ctx, ar.settler())
	}
	return err
}

// MayTakeBack reports whether a decided run is of a kind that TakeBack may succeed on.
func MayTakeBack(p plan.Plan) bool {
	return !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Records == nil })
}

// TakeBack ends a decided run without publishing it. If the decision stands, it returns a *KeptError.
// If onlyCopy is set, and the run could otherwise be taken back, it returns ErrOnlyCopy.
func TakeBack(ctx context.Context, ar *Active, onlyCopy bool) error {
	if !MayTakeBack(ar.Plan) {
		return &KeptError{whyUnprovable}
	}
	if err := ar.openSinks(ctx); err != nil {
		return err
	}

	settler := ar.settler()
	err := ar.checkRestored(ctx, settler)
	if errors.As(err, new(*publish.OwnMark)) {
		return &KeptError{whyWritten}
	}
	if err == nil {
		err = takeBack(ctx, ar, settler, onlyCopy)
	}

	switch {
	case ar.State().Ended != nil:
		ar.dropReserve()
		return nil
	case errors.Is(err, publish.ErrDecided) || errors.Is(err, ErrOnlyCopy):
		return err
	}
	return outcome.Failf(outcome.Incomplete, ar.runner.Command("abandon %s", ar.Export()),
		"run %s could not be taken back: %w", ar.Export(), err).Because(outcome.ReasonOf(ar.classify(err)))
}

// Release frees what an undecided run holds at its destinations: its prepared transactions, and its
// claims on tables and on its key. With keepRows, it keeps the transactions that only append.
func Release(ctx context.Context, ar *Active, keepRows bool) error {
	s := ar.State()
	_, toTables := ar.Plan.Records()
	mayClaimKey := s.EverCommittable() && s.Begun.MarkKey() != "" && len(s.Begun.Sinks) > 1
	if !mayClaimKey && (!toTables || len(s.Attempts) == 0) {
		return nil
	}
	if err := ar.openSinks(ctx); err != nil {
		return err
	}

	settler := ar.settler()
	_, err := rollBackPrepared(ctx, ar, settler, func(sink int) bool { return !keepRows || replaces(ar.Plan.Sinks[sink]) })
	if err != nil || ar.State().Decision != runstate.Undecided || !s.EverCommittable() {
		return err
	}

	for i, sink := range ar.Sinks {
		if sink.Claimer == nil {
			continue
		}
		if err := sink.Claimer.Release(ctx, ar.ID()); err != nil {
			return fmt.Errorf("release the claim on %s: %w", s.Begun.Sinks[i].To, err)
		}
	}
	return publish.ReleaseKey(ctx, settler)
}

// FinishLink finishes and closes a decided run. If that is one checkpoint of an export, the next is
// begun but not staged.
func (runner *Runner) FinishLink(ctx context.Context, ar *Active) outcome.Result {
	ar.handsOver = true
	r := runner.finishRun(ctx, ar, ResumeOptions{})
	if ar.next != nil {
		_ = ar.next.Close() // nothing was written, and the link can be resumed
	}
	return r
}

// LeftWarning describes a run that a command has left because of some differences, or else that Ctrl-C
// has stopped, and the ways to end it.
func (runner *Runner) LeftWarning(s *runstate.State, differences []string) string {
	id := s.Begun.Export()
	why := "Ctrl-C stopped it"
	if len(differences) > 0 {
		why = "a later command differed from it (" + strings.Join(differences, ", ") + ")"
	}
	return fmt.Sprintf("%s was left unfinished, because %s. To publish it all the same, run `%s`; to discard it, run `%s`",
		Describe(s.Begun), why, runner.Command("resume %s", id), runner.Command("abandon %s", id))
}

// Describe names a run with its key and destinations.
func Describe(b *runstate.Begun) string {
	text := "run " + string(b.Export())
	if b.Key != "" {
		text += fmt.Sprintf(" of key %q", b.Key)
	}
	return text + " to " + strings.Join(Destinations(b), " and ")
}

// Destinations returns the addresses to which a run exports rows.
func Destinations(b *runstate.Begun) (to []string) {
	for _, id := range b.OwnSinks() {
		if !id.Rejects {
			to = append(to, id.To)
		}
	}
	return to
}

// watchInterrupt records in the state if SIGINT stops the work on a run. It does so at once, because a
// second SIGINT ends the process. Call done when that work has ended.
func watchInterrupt(ctx context.Context, ar *Active) (done func()) {
	runner, b := ar.runner, ar.State().Begun
	if runner.Interrupt == nil {
		return func() {}
	}

	note := sync.OnceFunc(func() {
		if err := runner.Store.NoteInterrupt(b); err != nil {
			message.Warnf("not_recorded", "cannot record that the run was interrupted; if its command was wrong, abandon it").
				Log(runner.Log, "run", b.Export(), "error", err)
		}
	})
	ended := make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-runner.Interrupt:
			note()
		case <-ended:
		}
	})

	return func() {
		close(ended)
		watching.Wait()
		select {
		case <-runner.Interrupt:
			note()
			if ar.State().Ended != nil {
				runner.Store.ForgetInterrupt(ctx, b)
			}
		default:
		}
	}
}
