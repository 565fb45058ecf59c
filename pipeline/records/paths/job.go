package paths

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// Job gives access to the notes, small files below metadata_to, that record the paths of a job's
// destinations.
type Job struct {
	Opener *sinks.Opener
	Plan   plan.Plan
}

// identity returns a string that distinguishes a job from the others that share its metadata_to. It
// does not depend on the paths of the destinations.
func identity(p plan.Plan) string {
	var variables map[string]string
	if p.Identity != nil {
		variables = p.Identity.Variables
	}
	return fmt.Sprintf("%q %q %q %q %t", p.Name, p.Origin, p.FilterDigest(), variables, p.Incremental != nil)
}

// locate returns a sink's metadata_to and the directory below it that has the records of all its keys.
// Both are zero for a sink whose records are not filed by path.
func (j Job) locate(s plan.Sink) (base, records stage.Place) {
	if s.Records != nil || s.Rejects {
		return base, records
	}

	base, records, err := splitsink.Backends(j.Opener.Catalog.Backend).Locate(s.Root())
	if err != nil { // opening the sink reports the error
		return stage.Place{}, stage.Place{}
	}
	return base, records
}

// group holds the sinks of a plan that share a metadata_to.
type group struct {
	base  stage.Place // the metadata_to
	sinks []int       // indexes in the plan
	paths []address   // the address of each of the sinks
}

// groups divides the plan's sinks by their metadata_to. It omits the sinks whose records are not
// filed by path.
func (j Job) groups() (all []*group) {
	for i, s := range j.Plan.Sinks {
		base, _ := j.locate(s)
		if base.To == "" {
			continue
		}

		at := slices.IndexFunc(all, func(g *group) bool { return g.base.To == base.To })
		if at < 0 {
			at = len(all)
			all = append(all, &group{base: base})
		}
		all[at].sinks = append(all[at].sinks, i)
		all[at].paths = append(all[at].paths, addressOf(s))
	}
	return all
}

// notes returns the series of notes that records the job's paths in a group.
func (j Job) notes(g *group) series { return newSeries(j.Opener, g.base, "job", identity(j.Plan)) }

// previous returns the job's last note for a group. If there is none, it returns a note with the
// number 0 and the paths of the job's last commit in the state, if any.
func (j Job) previous(ctx context.Context, g *group) (note, error) {
	last, err := j.notes(g).last(ctx)
	if err != nil || last.number > 0 {
		return last, err
	}

	// An error can be ignored here, because beginning a run reports it.
	runs, _ := j.Opener.Store.WorkingSet(j.Plan.Name)
	for _, r := range slices.Backward(runs) {
		if !r.Committed() {
			continue
		}

		then, err := plan.Decode(r.Begun().Plan)
		then.Origin = r.Begun().Origin
		if err != nil || identity(then) != identity(j.Plan) {
			continue
		}

		for _, other := range (Job{j.Opener, then}).groups() {
			if other.base.To == g.base.To {
				last.Paths = other.paths
			}
		}
		break
	}

	return last, nil
}

// changes compares a group's paths with the paths that it had before. moved maps each new path to
// the first removed path with the same URL scheme that is not yet paired. changed reports whether
// any path was added or removed, paired or not.
func (j Job) changes(before []address, g *group) (moved map[string]address, changed bool) {
	removed := slices.DeleteFunc(slices.Clone(before), func(a address) bool { return slices.Contains(g.paths, a) })
	added := slices.DeleteFunc(slices.Clone(g.paths), func(a address) bool { return slices.Contains(before, a) })
	changed = len(removed)+len(added) > 0

	moved = map[string]address{}
	for _, now := range added {
		if i := slices.IndexFunc(removed, func(a address) bool { return a.scheme() == now.scheme() }); i >= 0 {
			moved[now.To] = removed[i]
			removed = slices.Delete(removed, i, i+1)
		}
	}

	return moved, changed
}

// Record notes that the job now exports to the plan's paths, after which Moves returns none.
func (j Job) Record(ctx context.Context) error {
	for _, g := range j.groups() {
		last, err := j.previous(ctx, g)
		if err != nil {
			return err
		}

		moved, changed := j.changes(last.Paths, g)
		if !changed && last.number > 0 {
			continue
		}

		err = j.notes(g).add(ctx, last, note{Paths: g.paths, Moved: moved})
		if err != nil && !errors.Is(err, fs.ErrExist) { // ErrExist: a concurrent run has recorded the paths
			return err
		}
	}
	return nil
}
