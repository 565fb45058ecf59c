package export

import (
	"cmp"
	"context"
	"path"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func isLocalDirectory(s plan.Sink) bool { return s.Records == nil && !plan.IsShared(s.To) }

// lastCommitted returns the first record of the latest committed run, or nil.
func lastCommitted(runs []runstore.Entry) *runstate.Begun {
	for _, r := range slices.Backward(runs) {
		if r.Committed() {
			return r.Begun()
		}
	}
	return nil
}

// volumesOf returns the directories of a plan that can be unmounted.
func (d draft) volumesOf(p plan.Plan) map[string]stage.Volumes {
	dirs := map[string]stage.Volumes{}
	for _, s := range p.RowSinks() {
		if backend, _ := d.Catalog.Backend(s.To); backend.Volumes != nil { // opening the sink reports the error
			dirs[s.Root().To] = backend.Volumes
		}
	}
	return dirs
}

// mountPoints returns the value of plan.History.Volumes for a plan.
func (d draft) mountPoints(p plan.Plan) map[string]string {
	points := map[string]string{}
	for dir, volumes := range d.volumesOf(p) {
		if point := volumes.MountPoint(dir); point != "" {
			points[dir] = point
		}
	}
	return points
}

// checkVolumes refuses a directory that is missing or empty, and no longer on the volume to which the job
// has last exported. It must be called before anything is created there.
func (d draft) checkVolumes(p plan.Plan) error {
	dirs := d.volumesOf(p)
	if len(dirs) == 0 {
		return nil
	}
	runs, _ := d.Store.WorkingSet(p.Name) // beginning the run reports the error
	last := lastCommitted(runs)
	if last == nil {
		return nil
	}

	for dir, point := range cmp.Or(outline.History(last), &plan.History{}).Volumes {
		if volumes := dirs[dir]; volumes != nil && volumes.MountPoint(dir) != point && volumes.IsEmpty(dir) {
			return outcome.Failf(outcome.NeedsIntervention, nil, "%s was on the volume at %s, which is not mounted there now, so nothing was written. "+
				"Mount it or, to do without that volume, run `%s`", dir, point, shell.Format("mkdir -p %s", path.Join(dir, stage.Hidden))).Because(cause.ReplacedFolder)
		}
	}
	return nil
}

// checkDirectories refuses to use up a key or a position in a local directory that is not the one to which
// the job has exported. It may be the mount point of a volume that is missing.
func (o *opened) checkDirectories(ctx context.Context) error {
	p := o.req.Plan
	isUsedUp := o.req.Key != "" || p.Incremental != nil
	if !isUsedUp || p.Overwrite || p.Amendment != nil {
		return nil
	}

	runs, err := o.Store.WorkingSet(p.Name)
	if err != nil {
		return err
	}
	for i, id := range o.root.ids {
		s := o.root.plans[i]
		hasRows := slices.ContainsFunc(o.root.Plan.RowSinks(), func(own plan.Sink) bool { return own.To == s.To }) // unlike one of rejects
		if !hasRows || !isLocalDirectory(s) {
			continue
		}

		known := foldersAt(runs, id.To)
		if len(known) > 0 && !slices.Contains(known, stage.FolderOf(id.Identity)) {
			return o.replacedDirectory(id.To)
		}
	}

	if last := lastCommitted(runs); last != nil && o.hasLostIndex(ctx, last) {
		return o.replacedDirectory(p.Sinks[0].Root().To)
	}
	return nil
}

// hasLostIndex reports whether the directory above those of the job's keys lacks the index in which an
// earlier run was announced. Such a directory has no ID to compare.
func (o *opened) hasLostIndex(ctx context.Context, earlier *runstate.Begun) bool {
	s := o.req.Plan.Sinks[0]
	if !isLocalDirectory(s) || s.Root().To == s.Place().To || earlier.IsPlain() {
		return false
	}

	then, err := outline.Plan(earlier)
	if err != nil || then.History == nil || then.History.Index == 0 || then.Sinks[0].Root().To != s.Root().To {
		return false
	}

	o.index.Read(ctx, o.req.Plan)
	return o.index.Last.Number == 0
}

// foldersAt returns the IDs that a destination directory has had in the committed runs.
func foldersAt(runs []runstore.Entry, to string) (folders []string) {
	for _, r := range runs {
		if !r.Committed() {
			continue
		}
		for _, id := range r.Begun().OwnSinks() {
			if id.To == to {
				folders = append(folders, stage.FolderOf(id.Identity))
			}
		}
	}
	return folders
}

func (o *opened) replacedDirectory(to string) error {
	startOver := overwriteCommand(o.req)
	if o.req.Plan.Incremental != nil {
		startOver = o.req.MoveCommand("", plan.StartBeginning)
	}

	return outcome.Failf(outcome.NeedsIntervention, nil, "%s is not the directory to which this job has exported, so nothing was written. "+
		"If its volume is not mounted, mount it. If it was deleted or replaced on purpose, run `%s`", to, startOver).Because(cause.ReplacedFolder)
}
