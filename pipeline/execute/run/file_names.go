package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/names/filename"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/records/parts"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A run with file_name stages all its rows as one unit (one checkpoint). Its files get their
// published names when they are opened, as object stores require, and their handles carry those
// names into the journal.

// namingStager names a unit's files after the file_name template, with consecutive numbers.
type namingStager struct {
	stage.Stager
	template filename.Template
	first    int64 // the {part} number of the first file
}

// Open opens a file under its published name. a.Part counts from 1, and is 0 for an only file.
func (s namingStager) Open(ctx context.Context, a runstate.Artifact, schema *columnar.Schema) (stage.Writer, error) {
	a.As = s.template.Name(s.first + int64(max(a.Part-1, 0)))
	return s.Stager.Open(ctx, a, schema)
}

// withNames returns a copy of open in which each sink with a file_name template names its files
// accordingly. The sinks must have stagers.
func (ar *Active) withNames(ctx context.Context, open []*features.Sink) ([]*features.Sink, error) {
	all := slices.Clone(open)
	for i, s := range ar.Plan.Sinks {
		if !s.Named() {
			continue
		}

		first, err := ar.firstPart(ctx, i)
		if err != nil {
			return nil, fmt.Errorf("destination %s: %w", s.To, err)
		}

		all[i] = new(*open[i])
		all[i].Stager = namingStager{Stager: open[i].Stager, template: s.Naming.File, first: first}
	}
	return all, nil
}

// firstPart returns the number of the run's first file at a sink. It fails early if another file has that
// name; the check before the decision covers all names.
func (ar *Active) firstPart(ctx context.Context, sink int) (int64, error) {
	naming := ar.Plan.Sinks[sink].Naming
	if !naming.File.Numbered() {
		return 0, nil
	}

	// Files that are already journaled are being rebuilt, and keep their numbers.
	if journaled := naming.Parts(ar.State(), sink); len(journaled) > 0 {
		return journaled[0], nil
	}

	// If the name is taken, a concurrent run may just have published that file, so ask the counter
	// again. It is a conflict only if the counter gives the same number twice.
	var occupied int64
	for {
		first, err := ar.counter(sink).Next(ctx)
		name := naming.File.Name(first)
		if err != nil || !exists(ctx, ar.Sinks[sink], name) {
			return first, err
		}
		if first == occupied {
			return 0, fmt.Errorf("%w: %s already exists, but its number is the next one; move the file away, or set first_part to a higher number", stage.ErrUnpublishable, name)
		}
		occupied = first
	}
}

// exists reports whether a name is known to be in use.
func exists(ctx context.Context, sink *features.Sink, name string) bool {
	if sink.Directory == nil {
		return false
	}
	_, err := sink.Directory.File(ctx, name)
	return err == nil || errors.Is(err, stage.ErrForeign)
}

// counter returns the counter from which the run's files at a sink get their {part} numbers.
func (ar *Active) counter(sink int) *parts.Counter {
	return &parts.Counter{
		Env:    ar.runner.Env,
		Begun:  ar.State().Begun,
		Sinks:  ar.Sinks,
		Sink:   sink,
		Naming: ar.Plan.Sinks[sink].Naming,
		Note:   &ar.Plan.History.PartNotes[sink],
	}
}

// eachCounter calls do for every sink at which the run has staged numbered files, with that sink's
// counter and the files' numbers.
func (ar *Active) eachCounter(ctx context.Context, do func(*parts.Counter, context.Context, []int64) error) error {
	for i, s := range ar.Plan.Sinks {
		if !s.Numbered() {
			continue
		}
		if staged := s.Naming.Parts(ar.State(), i); len(staged) > 0 {
			if err := do(ar.counter(i), ctx, staged); err != nil {
				return fmt.Errorf("destination %s: %w", s.To, err)
			}
		}
	}
	return nil
}

// reserveParts reserves the numbers of the staged files, so that no other run can commit them. It is
// called just before the run creates its commit record.
func (ar *Active) reserveParts(ctx context.Context) error {
	return ar.eachCounter(ctx, (*parts.Counter).Reserve)
}

// explainConflict returns err, an error of staging, unless its cause is that another run has
// published files under this run's numbers. Such a conflict needs no operator, so it is reported as
// the other run's commit of the same key, or else as parts.ErrTaken.
func (ar *Active) explainConflict(ctx context.Context, settler *publish.Settler, err error) error {
	if u, ok := errors.AsType[*publish.Unfinished](err); !ok || !u.NeedsIntervention() {
		return err
	}
	if taken := ar.eachCounter(ctx, (*parts.Counter).Check); errors.Is(taken, parts.ErrTaken) {
		return cmp.Or(settler.Winner(ctx), taken)
	}
	return err
}

// publishers returns the run's sinks, set up so that numbered files appear in order.
func (ar *Active) publishers() []stage.Sink {
	all := features.Sinks(ar.Sinks)
	for i, sink := range ar.Sinks {
		if ar.Plan.Sinks[i].Numbered() {
			all[i] = sink.Serial()
		}
	}
	return all
}
