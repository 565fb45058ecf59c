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
		text += fmt.Sprintf(" (it differs in: %s)", strings.Join(r.Differences, ", "))
	}
	if r.Action == export.TakeBack {
		text += ", unless it has changed a table"
	}
	return text
}

// assignInterrupted makes one key responsible for each interrupted run, and has the other keys ignore it.
// That is the run's own key if the command has it, and otherwise the first key.
func (b *backfill) assignInterrupted() {
	first := slices.IndexFunc(b.keys, func(o keyRequest) bool { return o.err == nil })
	o := b.keys[first]
	exporter := b.app.engine(b.first.session.state).Exporter()
	runs, _ := exporter.Interrupted(context.Background(), o.job.Plan, o.key, o.again, nil) // each key reports an unreadable state

	for _, r := range runs {
		owner := slices.IndexFunc(b.keys, func(o keyRequest) bool { return o.key == r.Key && o.err == nil })
		if owner < 0 {
			owner = first
		}

		for i, o := range b.keys {
			if i != owner && o.err == nil { // a key with an error has no job
				o.job.Plan.IgnoredRuns = append(o.job.Plan.IgnoredRuns, r.Run)
			}
		}
	}
}
