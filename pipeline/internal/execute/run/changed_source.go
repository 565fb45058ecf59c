package run

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// canRestartOnChange reports whether err shows that the source of an interrupted run has changed,
// and a new run can take its place. The resume command (opts.named) starts no new run, so it leaves
// the choice to the operator.
func (ar *Active) canRestartOnChange(ctx context.Context, opts ResumeOptions, err error) bool {
	s := ar.State()
	unpublished := s.Decision == runstate.Undecided && !s.Begun.Continues()
	if !errors.Is(err, source.ErrChanged) || !unpublished || ar.Fresh || opts.named {
		return false
	}
	return ar.runner.FilesExist(ctx, ar.Plan, s.Begun)
}

// FilesExist reports whether the source of p is known to have every file of a run, in any version.
func (runner *Runner) FilesExist(ctx context.Context, p plan.Plan, b *runstate.Begun) bool {
	inventory := source.InventoryOf(runner.Catalog.Sources())
	if inventory == nil {
		return false
	}

	listed, err := inventory.List(ctx, p)
	present := map[string]bool{}
	for _, f := range listed {
		present[f.Path] = true
	}
	return err == nil && !slices.ContainsFunc(inventory.Files(b.Source), func(f source.File) bool { return !present[f.Path] })
}
