package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
)

// describeInterrupted says what run would do with an interrupted run.
func describeInterrupted(r export.InterruptedRun) string {
	text := fmt.Sprintf("%s run %s", strings.ReplaceAll(string(r.Action), "_", " "), r.Run)
	if r.Key != "" {
		text += " of key " + r.Key
	}
	text += " to " + strings.Join(r.To, " and ")
	if len(r.Differences) > 0 {
		text += fmt.Sprintf(" (the job has changed: %s)", strings.Join(r.Differences, ", "))
	}
	if r.Action == export.TakeBack {
		text += ", unless it has changed a table"
	}
	return text
}

// assignUnwanted finds the interrupted runs whose settings differ from the command's. It makes one
// key responsible for each, and has the other keys ignore it. That is the run's own key if the
// command has it, since only that key's settings show every difference, and otherwise the first key.
func (b *backfill) assignUnwanted() {
	e := b.app.engine(b.first.session.state)
	interrupted := func(o keyRequest) []export.InterruptedRun {
		runs, _ := e.Exporter().Interrupted(context.Background(), o.job.Plan, o.key, o.again, nil) // each key reports an unreadable state
		return runs
	}
	first := slices.IndexFunc(b.keys, func(o keyRequest) bool { return o.err == nil })

	for _, r := range interrupted(b.keys[first]) {
		owner := slices.IndexFunc(b.keys, func(o keyRequest) bool { return o.key == r.Key && o.err == nil })
		if owner < 0 {
			owner = first
		}
		isUnwanted := func(o export.InterruptedRun) bool { return o.Run == r.Run && len(o.Differences) > 0 }
		if !slices.ContainsFunc(interrupted(b.keys[owner]), isUnwanted) {
			continue
		}

		for i, o := range b.keys {
			if i != owner && o.err == nil { // a key with an error has no job
				o.job.Plan.IgnoredRuns = append(o.job.Plan.IgnoredRuns, r.Run)
			}
		}
	}
}
