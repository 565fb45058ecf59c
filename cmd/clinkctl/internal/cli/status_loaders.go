package cli

import (
	"context"

	"github.com/clinkctl/clinkctl/pipeline/command/load"
)

// loaderStatuses asks the destinations of the selected jobs for their loaders.
func loaderStatuses(a *app, groups []runGroup) (all []load.Status) {
	ctx, cancel := context.WithTimeout(context.Background(), destinationTimeout)
	defer cancel()

	for _, g := range groups {
		e := a.engine(g.session.state)
		for _, p := range g.plans {
			all = append(all, load.Statuses(ctx, e.Scanner(), p.Name, &p)...)
		}
		for _, q := range g.jobs(e) {
			if q.Plan == nil {
				all = append(all, load.Statuses(ctx, e.Scanner(), q.Job, nil)...)
			}
		}
	}
	return all
}
