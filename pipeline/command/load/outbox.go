package load

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// outbox is the destination from which a loader takes exports.
type outbox struct {
	*history.Scanner
	job       *plan.Plan // nil for the exports of any job
	sink      plan.Sink  // its address may be a template
	home      stage.Place
	selection loaders.Selection
}

// outboxOf returns a scope's destination or, for a job, its first destination that receives files.
func outboxOf(ctx context.Context, scanner *history.Scanner, scope history.Scope) (*outbox, error) {
	if scope.Destination != nil {
		s := *scope.Destination
		if s.Records != nil {
			return nil, notFilesError()
		}

		isFixedDirectory := !s.File && len(template.Names(s.To)) == 0
		if isFixedDirectory {
			s = scanner.WithLayout(ctx, s)
		}
		o := newOutbox(scanner, nil, s)
		o.selection.Below = isFixedDirectory && s.Layout != plan.LayoutDir
		return o, nil
	}

	p, err := planOf(scanner, scope)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(p.Sinks, receivesFiles)
	if i < 0 {
		return nil, notFilesError()
	}
	return newOutbox(scanner, p, p.Sinks[i]), nil
}

func receivesFiles(s plan.Sink) bool {
	return s.Records == nil && !s.Rejects && s.To != "" && s.To != "-"
}

func notFilesError() error {
	return outcome.Failf(outcome.Usage, nil, "a loader receives files, but this destination is a table or topic; export to a directory or bucket, and load that").
		Because(cause.WrongJobKind)
}

// planOf returns the plan of a scope's job, which comes from its latest run if the scope has only its name.
func planOf(scanner *history.Scanner, scope history.Scope) (*plan.Plan, error) {
	if scope.Plan != nil {
		return scope.Plan, nil
	}

	p, err := scanner.LatestPlan(scope.Job)
	if err != nil {
		return nil, outcome.StateFailure(err)
	}
	if p == nil {
		return nil, outcome.Failf(outcome.Usage, nil, "job %s has no runs in %s; pass its job file or its destination", scope.Job, scanner.Store.Home).
			Because(cause.UnknownRun)
	}

	// A run records these paths with the values that it has used, so other runs' exports would be missed.
	hasManifestTo := slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return s.ManifestTo != nil })
	if len(p.Identity.Variables) > 0 || hasManifestTo {
		return nil, outcome.Failf(outcome.Usage, nil, "job %s has variables or manifest_to, so its name does not lead to all its exports; pass its job file", scope.Job).
			Because(cause.AmbiguousJob)
	}
	return p, nil
}

func newOutbox(scanner *history.Scanner, job *plan.Plan, s plan.Sink) *outbox {
	s.To = cmp.Or(s.Template, s.To)
	o := &outbox{Scanner: scanner, job: job, sink: s, home: loaders.HomeOf(s)}

	o.selection.Path = strings.Trim(strings.TrimPrefix(s.Place().To, o.home.To), "/")
	if s.File {
		o.selection.File = s.Place().File
	}
	if job == nil {
		return o
	}

	o.selection.Jobs = append([]string{job.Name}, job.Owns...)
	o.selection.Origin = job.Origin
	o.selection.Variables = map[string]string{}
	for name, value := range cmp.Or(job.Identity, &runstate.JobIdentity{}).Variables {
		if value != "" {
			o.selection.Variables[name] = plan.HideValue(value)
		}
	}
	return o
}

// manifestSink returns the template of the directories that have the manifests.
func (o *outbox) manifestSink() plan.Sink {
	if to := o.sink.ManifestTo; to != nil {
		return plan.Sink{To: to.To, Reach: to.Reach, Shape: to.Shape}
	}
	return o.sink
}

// list returns the manifests in the order of their runs. Of a run's manifests, the highest comes first.
func (o *outbox) list(ctx context.Context) ([]history.ListedManifest, error) {
	listed, err := o.ListManifests(ctx, o.manifestSink(), o.selection.Below)
	if err != nil {
		return nil, outcome.DestinationFailure(o.home.To, err)
	}

	depth := func(m history.ListedManifest) int { return strings.Count(m.Dir, "/") }
	slices.SortFunc(listed, func(a, b history.ListedManifest) int {
		return cmp.Or(cmp.Compare(a.Run, b.Run), depth(a)-depth(b), cmp.Compare(a.Dir, b.Dir))
	})
	return listed, nil
}

// placeAt returns the place of a directory that has manifests.
func (o *outbox) placeAt(dir string) stage.Place {
	s := o.manifestSink()
	return stage.Place{To: dir, Reach: s.Reach, Shape: s.Shape}
}

// peek opens a directory that has manifests, for reading.
func (o *outbox) peek(ctx context.Context, dir string, read func(*features.Sink) error) error {
	if err := o.Sinks.Peek(ctx, o.placeAt(dir), read); outcome.IgnoreAbsent(err) != nil {
		return outcome.DestinationFailure(dir, err)
	}
	return nil
}

// filesDir returns the directory of the files that a manifest in dir lists.
func (o *outbox) filesDir(dir string, m *publish.Manifest) string {
	if o.sink.ManifestTo == nil {
		return dir
	}

	variables := cmp.Or(m.Identity, &runstate.JobIdentity{}).Variables
	return plan.Expand(o.sink.Place().To, func(name string) string {
		return cmp.Or(template.KeyValue(name, m.Key), plan.RunVariable(name, cmp.Or(m.Export, m.Run)), variables[name])
	})
}

// join returns the address of a name in a directory.
func join(dir, name string) string {
	if name == "." {
		return dir
	}
	return strings.TrimSuffix(dir, "/") + "/" + name
}
