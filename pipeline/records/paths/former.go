package paths

import (
	"context"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// formerPaths returns the series of notes that lists a sink's former paths. A key that was
// committed at one of those paths counts as committed at the sink. Like keys, the notes belong to
// the path and not to the job.
func (j Job) formerPaths(s plan.Sink) series {
	base, _ := j.locate(s)

	// The series is named after the directory of the path's records, followed by the part of the
	// path that has variables. Unlike the address, this leaves out what metadata_to ignores, such
	// as an SFTP server's name.
	path := addressOf(s).apply(s)
	_, records := j.locate(path)
	variablePart := addressOf(s).To[len(path.Root().To):]
	return newSeries(j.Opener, base, "former", records.To+variablePart)
}

// Link makes the keys that were committed at a move's former path count for the present path. That
// includes the keys of any paths that were linked to the former path. Link is idempotent.
func (j Job) Link(ctx context.Context, m Move) error {
	inherited, err := j.formerPaths(m.Former).last(ctx)
	if err != nil {
		return err
	}

	now := j.Plan.Sinks[m.Sink]
	notes := j.formerPaths(now)
	last, err := notes.last(ctx)
	if err != nil {
		return err
	}

	all := slices.Clone(last.Paths)
	for _, a := range append(inherited.Paths, addressOf(m.Former)) {
		if a != addressOf(now) && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	if len(all) == len(last.Paths) {
		return nil
	}

	return notes.add(ctx, last, note{Paths: all})
}

// Former is a plan with one or more linked paths in place of its own.
type Former struct {
	Plan plan.Plan

	// Notes has patterns that match the names of the notes that link those paths.
	Notes []string
}

// Linked returns a variant of the job's plan for each combination of its sinks' present and linked
// paths, except the present plan itself. {key} is unexpanded in the linked paths.
func (j Job) Linked(ctx context.Context) ([]Former, error) {
	all := []Former{{Plan: j.Plan}}
	for i, s := range j.Plan.Sinks {
		if base, _ := j.locate(s); base.To == "" {
			continue
		}

		notes := j.formerPaths(s)
		last, err := notes.last(ctx)
		if err != nil {
			return nil, err
		}

		// Combine every variant so far with each former path of this sink.
		pattern := fmt.Sprintf("%s/%s*", notes.at.To, notes.prefix)
		for _, f := range slices.Clone(all) {
			for _, a := range last.Paths {
				all = append(all, Former{
					Plan:  Before(f.Plan, []Move{{Sink: i, Former: a.apply(s)}}),
					Notes: append(slices.Clip(f.Notes), pattern),
				})
			}
		}
	}

	// The first element is the present plan.
	return all[1:], nil
}
