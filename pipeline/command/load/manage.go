package load

import (
	"context"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
)

// skip settles the runs that the options name or, for a new loader that starts now, the whole backlog.
func (p *pass) skip(ctx context.Context, b *backlog) error {
	if len(p.Skip) > 0 && p.Command == nil && p.loader.IsNew() {
		return p.unknownLoaderError()
	}
	for _, run := range p.Skip {
		isWaiting := slices.ContainsFunc(b.exports, func(x *export) bool { return x.Run == run })
		if !isWaiting && !p.loader.IsSettled(run) {
			return outcome.Failf(outcome.Usage, p.command("--dry-run"), "run %s is not among the exports that loader %s has yet to load", run, p.Loader).
				Because(cause.UnknownRun)
		}
	}

	skipsAll := p.StartFrom == Now && p.loader.IsNew()
	for _, x := range b.exports {
		isNamed := slices.Contains(p.Skip, x.Run)
		if !isNamed && !skipsAll {
			continue
		}

		// The run that replaces this one must delete what this one would have deleted.
		if isNamed {
			if err := p.recordReplaced(ctx, x); err != nil {
				return err
			}
		}
		p.report.Skipped = append(p.report.Skipped, x.Run)
	}
	return p.record.Settle(ctx, p.report.Skipped...)
}

// retire deletes the loader's selections that name the scope's job. For a destination, it deletes all.
func (s *session) retire(ctx context.Context) error {
	if err := s.listProgress(ctx); err != nil {
		return err
	}
	selections, err := s.loader.Selections(ctx)
	if err != nil {
		return err
	}
	if s.loader.IsNew() {
		return s.unknownLoaderError()
	}

	for _, id := range slices.Sorted(maps.Keys(selections)) {
		jobs := selections[id].Jobs
		isAnotherJobs := s.job != nil && len(jobs) > 0 && !slices.Contains(s.selection.Jobs, jobs[0])
		if isAnotherJobs || s.DryRun {
			continue
		}
		if err := s.loader.Retire(ctx, id); err != nil {
			return err
		}
	}
	s.report.Retired = true
	return nil
}

func (s *session) unknownLoaderError() error {
	return outcome.Failf(outcome.Usage, nil, "%s has no loader named %s; `clinkctl status` with the job file lists the loaders and their directories", s.home.To, s.Loader).
		Because(cause.UnknownRun)
}
