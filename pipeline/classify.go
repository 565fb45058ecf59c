package pipeline

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// classify assigns an exit code and a suggested command to an error of this run.
func (ar *activeRun) classify(err error) error {
	if errors.Is(err, vfs.ErrFenced) { // takes precedence over any other error
		return failf(Locked, "", "run %s was taken over by another process: %w", ar.run(), err)
	}
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	e, run := ar.engine, ar.export()
	resume := e.command("resume %s", run)
	if data, ok := errors.AsType[*format.DataError](err); ok && ar.state().Begun.Continues() {
		fix := "correct the source or set on_bad_row: reject and rejects_to"
		if _, records := ar.plan.Records(); records || ar.plan.Rejects() { // rejects do not cover rows that a server refuses
			fix = "fix the cause"
		}
		return failf(NeedsIntervention, "", "%w\nEarlier checkpoints have already published %s. To continue from there, %s "+
			"and run the same command again. To leave the export partial, run `%s`", data, count(ar.state().Begun.Chain.Rows, "row", "rows"), fix, e.command("abandon %s", run))
	}
	if data, ok := errors.AsType[*format.DataError](err); ok && ar.state().Ended != nil {
		return fail(BadData, "", data)
	}
	if errors.Is(err, stage.ErrBusy) && ar.state().Ended != nil {
		return fail(Locked, "", err)
	}
	if misconfigured(err) && ar.state().Ended != nil {
		return fail(Usage, "", err)
	}
	if errors.Is(err, publish.ErrSlotLost) && ar.state().Ended != nil {
		return failf(Unavailable, "", "run %s was aborted: %w", run, err)
	}
	if errors.Is(err, errPartialRead) && ar.state().Ended != nil {
		return sourceFailure(err)
	}
	if errors.Is(err, errPartialRead) {
		err = fmt.Errorf("%w\nThe abort has not finished; repeating the command finishes it first", err)
	}
	if u, ok := errors.AsType[*publish.Unfinished](err); ok && u.NeedsIntervention() {
		return ar.intervention(u, err)
	}
	if _, ok := errors.AsType[*publish.OlderError](err); ok {
		return fail(NeedsIntervention, e.command("abandon --damaged %s --reason '...'", run), err)
	}
	if _, ok := errors.AsType[*publish.BadMarkError](err); ok {
		return fail(NeedsIntervention, resume, err)
	}
	if _, ok := errors.AsType[*publish.ManifestConflict](err); ok {
		return fail(NeedsIntervention, resume, err)
	}
	if errors.Is(err, stage.ErrForeign) { // the name of an atomic directory is taken
		return fail(NeedsIntervention, resume, fmt.Errorf("%w; move the existing directory away and resume", err))
	}
	if errors.Is(err, stage.ErrUnlisted) { // in the directory that an overwrite replaces
		return fail(NeedsIntervention, resume, fmt.Errorf("%w; move those files away and resume", err))
	}
	if errors.Is(err, source.ErrChanged) {
		return fail(NeedsIntervention, e.command("abandon %s", run), fmt.Errorf("%w; restore the source and resume, or abandon the run", err))
	}
	if errors.Is(err, runstate.ErrReplaced) {
		return fail(Incomplete, "", err)
	}
	return fail(Incomplete, resume, err)
}

// intervention explains how to continue a run that retrying cannot finish. A conflict in an
// aborted run means that its journal is out of date.
func (ar *activeRun) intervention(u *publish.Unfinished, err error) error {
	e, run := ar.engine, ar.export()
	if ar.state().Decision == runstate.Abort {
		return fail(NeedsIntervention, e.command("abandon --damaged %s --reason '...'", run), err)
	}
	if !slices.ContainsFunc(u.Problems, func(p publish.Problem) bool { return p.Fate == publish.Lost }) {
		return fail(NeedsIntervention, e.command("resume %s", run), err)
	}
	if !ar.plan.Source.Traits().Rereadable {
		return failf(NeedsIntervention, e.command("resolve %s --all --as lost --reason '...'", run),
			"%w\nThe files cannot be rebuilt: %v. Declare them lost, or published if a consumer has taken them", err, source.ErrNotReplayable)
	}
	return failf(NeedsIntervention, e.command("resume %s --rebuild", run),
		"%w\nIf a consumer has already taken the missing files, run `%s`. Otherwise rebuild them from the source",
		err, e.command("resolve %s --all --as published --reason '...'", run))
}

// keyFailure assigns an exit code to an error from looking up a key. It returns nil for errors
// that say nothing about the key, such as an unreachable destination.
func keyFailure(err error) error {
	if _, bad := errors.AsType[*publish.BadMarkError](err); bad || errors.Is(err, publish.ErrMarkMissing) {
		return fail(NeedsIntervention, "", err)
	}
	if misconfigured(err) {
		return fail(Usage, "", err)
	}
	return nil
}

// sourceFailure assigns an exit code to a source error that precedes the run.
func sourceFailure(err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	if _, ok := errors.AsType[*format.DataError](err); ok {
		return fail(BadData, "", err)
	}
	if errors.Is(err, stage.ErrRefused) {
		return fail(Usage, "", err)
	}
	return fail(Unavailable, "", err)
}

func destinationFailure(to string, err error) error {
	code := Unavailable
	switch {
	case errors.Is(err, stage.ErrRefused):
		code = Usage
	case errors.Is(err, stage.ErrForeign):
		code = NeedsIntervention
	}
	return failf(code, "", "destination %s: %w", to, err)
}

// partial returns the failure of a run that lost artifacts, listing the missing source ranges.
func partial(s *runstate.State) error {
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
	return failf(NeedsIntervention, "", "run %s is partial: %d rows were declared lost (%s); %s",
		s.Begun.Export(), rows, strings.Join(missing, "; "), redoHint(s.Begun))
}

// shownRanges limits the missing ranges listed in a message.
const shownRanges = 5
