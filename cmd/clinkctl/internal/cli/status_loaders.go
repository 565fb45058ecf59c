package cli

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline"
)

// loaderStatuses asks the destinations of the selected jobs for their loaders.
func loaderStatuses(a *app, groups []runGroup) (all []pipeline.LoaderStatus) {
	ctx, cancel := context.WithTimeout(context.Background(), destinationTimeout)
	defer cancel()

	for _, g := range groups {
		e := a.engine(g.session.state)
		for _, p := range g.plans {
			all = append(all, e.Loaders(ctx, p.Name, &p)...)
		}
		for _, q := range g.jobs(e) {
			if q.Plan == nil {
				all = append(all, e.Loaders(ctx, q.Job, nil)...)
			}
		}
	}
	return all
}
