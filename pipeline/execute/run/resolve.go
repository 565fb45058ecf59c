package run

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Verdict is an operator's statement about pending files of a committed run.
type Verdict struct {
	Artifact string           // a file's name; "" means every file that a resume cannot finish
	Sink     string           // a destination; "" means any
	As       runstate.Verdict // whether the files count as published or as lost
	Reason   string
}

// filter returns the handles that the verdict is about, reusing the given slice. In a run of many
// tables, v.Sink may name one table's destination, or the root that holds them all.
func (v Verdict) filter(s *runstate.State, handles []runstate.Handle) []runstate.Handle {
	return slices.DeleteFunc(handles, func(h runstate.Handle) bool {
		sink, root := s.Begun.Sinks[h.Sink], s.Begun.Sinks[s.Begun.RootOf(h.Sink)]
		otherFile := v.Artifact != "" && h.Name != v.Artifact
		otherSink := v.Sink != "" && sink.To != v.Sink && root.To != v.Sink
		return otherFile || otherSink
	})
}

// Check fails unless the verdict applies to pending files of the run.
func (v Verdict) Check(s *runstate.State) error {
	n := len(v.filter(s, s.Outstanding()))
	switch {
	case s.Decision == runstate.Undecided && s.Begun.Continues() && v.Artifact == "" && v.As == runstate.AsPublished:
		// The verdict may say that a consumer has taken the rows of the export's earlier
		// checkpoints; see checkEmptied.
	case s.Decision != runstate.Commit:
		return fmt.Errorf("run %s has not started to commit; resume or abandon it", s.Begun.Run)
	case n == 0 && v.Artifact == "":
		return fmt.Errorf("run %s has no pending files to resolve", s.Begun.Run)
	case n == 0:
		return fmt.Errorf("run %s has no pending file named %s", s.Begun.Run, v.Artifact)
	case n > 1 && v.Artifact != "":
		return fmt.Errorf("%s is pending at %d sinks; select one with --sink", v.Artifact, n)
	}
	return nil
}

// resolve journals a verdict. A verdict on all files never discards one that is intact or can be
// rebuilt safely, nor one whose destination is merely unreachable.
//
// The exception is a verdict of lost on a run that has yet to delete rows from a table. It never
// performs that deletion: the table's files are given up too, or else the run is left for resume.
func (ar *Active) resolve(ctx context.Context, settler *publish.Settler, v Verdict) error {
	if v.As == runstate.AsLost {
		if err := skipDeletions(ctx, ar, settler, v); err != nil || v.Artifact != "" {
			return err
		}
	}

	// Some sinks are tried only once others are settled, so repeat a verdict on all files until it
	// resolves nothing more.
	for {
		before := len(ar.State().Resolved)
		if err := ar.resolveStuck(ctx, settler, v); err != nil {
			return err
		}
		if v.Artifact != "" || len(ar.State().Resolved) == before {
			return nil
		}
	}
}

// resolveStuck journals the verdict for the file that it names. If it names none, resolveStuck first
// publishes all that it can, and applies the verdict to the files that remain stuck.
func (ar *Active) resolveStuck(ctx context.Context, settler *publish.Settler, v Verdict) error {
	handles := ar.State().Outstanding()
	if v.Artifact == "" {
		err := ar.publishAll(ctx, settler, ResumeOptions{})
		u, ok := errors.AsType[*publish.Unfinished](err)
		if !ok {
			return err
		}

		for _, p := range u.Problems {
			if errors.Is(p.Err, features.ErrDamaged) {
				ar.damaged[p.Handle.Sink] = true
			}
		}

		handles = slices.DeleteFunc(ar.State().Outstanding(), func(h runstate.Handle) bool {
			return !slices.ContainsFunc(u.Problems, func(p publish.Problem) bool {
				return p.Handle.ID() == h.ID() && p.Handle.Attempt == h.Attempt && ar.isStuck(h.Sink, p)
			})
		})
	}

	return record(ctx, ar, settler, v, handles)
}

// skipDeletions declares lost the file that a verdict names or, if it names none, those of the files it
// covers whose publication would delete rows. It fails if another table would still lose rows.
func skipDeletions(ctx context.Context, ar *Active, settler *publish.Settler, v Verdict) error {
	deleting, err := pendingDeletions(ctx, ar)
	if err != nil {
		return err
	}

	lost := slices.Clone(deleting)
	if v.Artifact != "" {
		lost = ar.State().Outstanding()
	}
	if err := record(ctx, ar, settler, v, lost); err != nil {
		return err
	}

	// A table must not be replaced by the rest of its rows.
	lacksRows := func(sink int) bool {
		return slices.ContainsFunc(ar.State().Lost(), func(lost runstate.Handle) bool { return lost.Sink == sink })
	}
	rest := slices.DeleteFunc(slices.Clone(deleting), func(h runstate.Handle) bool {
		_, resolved := ar.State().Resolved[h.ID()]
		return resolved || !replaces(ar.Plan.Sinks[h.Sink]) || !lacksRows(h.Sink)
	})
	if err := record(ctx, ar, settler, Verdict{As: v.As, Reason: v.Reason}, rest); err != nil {
		return err
	}

	// An upsert that lacks a part of the export deletes no missing keys.
	for _, h := range deleting {
		if !lacksRows(h.Sink) {
			return outcome.Failf(outcome.Incomplete, ar.runner.Command("resume %s", ar.Export()),
				"run %s has yet to delete rows from %s, which resolve never does. Resume the run to do that, or skip it with `%s`",
				ar.Export(), ar.Plan.Sinks[h.Sink].To, ar.skipCommand()).Because(cause.LostFiles)
		}
	}
	return nil
}

// pendingDeletions returns the unpublished files of the tables that the run replaces, or from which it
// deletes missing keys.
func pendingDeletions(ctx context.Context, ar *Active) (pending []runstate.Handle, _ error) {
	for _, h := range ar.State().Outstanding() {
		table := ar.Plan.Sinks[h.Sink].Records
		if table == nil || !table.Replaces && !table.DeleteMissing {
			continue
		}

		e, err := ar.Sinks[h.Sink].Inspect(ctx, h)
		if err != nil {
			return nil, fmt.Errorf("inspect %s in %s: %w", h.Name, h.Place, err)
		}
		if e.State != stage.Published {
			pending = append(pending, h)
		}
	}
	return pending, nil
}

// record journals a verdict for those of the handles that it is about.
func record(ctx context.Context, ar *Active, settler *publish.Settler, v Verdict, handles []runstate.Handle) error {
	for _, h := range v.filter(ar.State(), handles) {
		// Keep every process from applying the rest of a file that is declared lost.
		if fencer := ar.Sinks[h.Sink].Fencer; fencer != nil && v.As == runstate.AsLost {
			if err := fencer.Fence(ctx, h); err != nil {
				return err
			}
		}

		err := settler.Resolve(ctx, h.ID(), v.As, v.Reason)
		if err != nil && ar.Journal.Failed() == nil {
			return outcome.Fail(outcome.NeedsIntervention, ar.runner.Command("resume %s", ar.Export()), err).
				Because(cause.UnrecordedVerdict)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isStuck reports whether a problem with a file at a sink is one that resuming cannot overcome.
func (ar *Active) isStuck(sink int, p publish.Problem) bool {
	if p.Fate == publish.Lost || errors.Is(p.Err, features.ErrTooLate) {
		return true
	}

	// A rejection counts only at the kinds of sink where it can be final.
	records := ar.Plan.Sinks[sink].Records
	fences := ar.Sinks[sink].Fencer != nil
	replaces := records != nil && records.Replaces             // a newer commit can rule the replace out for good
	joint := records != nil && ar.Plan.Sinks[sink].Under != "" // the replay of many tables' transaction can be rejected
	mayBeFinal := fences || replaces || joint || ar.Sinks[sink].IsDropped()
	return mayBeFinal && errors.Is(p.Err, stage.ErrRejected)
}
