package status

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// follower shows a coordinator's progress, warnings and events in a client.
type follower struct {
	onRecord   func(*runstate.State, runstate.Record) // may be nil
	engine     *pipeline.Engine
	submission runstate.Token
	watch      *ui.ProgressReporter
	runs       []string
	warned     map[string]bool
	replayed   map[string]*journalCursor // by run directory
}

// journalCursor is the part of a journal that has been replayed.
type journalCursor struct {
	state   *runstate.State
	records int
}

// Follow shows a submission's progress through watch, logs its warnings and passes its journal records
// to onRecord, which may be nil. stop takes the submission's result and closes watch.
func Follow(e *pipeline.Engine, submission runstate.Token, watch *ui.ProgressReporter, onRecord func(*runstate.State, runstate.Record)) (stop func(outcome.Result)) {
	f := &follower{onRecord: onRecord, engine: e, submission: submission, watch: watch,
		warned: map[string]bool{}, replayed: map[string]*journalCursor{}}
	stopPolling := ui.OnRefresh(f.poll)
	return func(r outcome.Result) {
		stopPolling()
		f.poll()
		f.watch.EndRun(r)
		f.watch.Close()
	}
}

func (f *follower) poll() {
	status, ok := readClusterStatus(f.engine, f.submission)
	if !ok {
		return
	}
	f.engine.Progress.Mirror(status.Progress)
	if len(status.Runs) > 0 && !slices.Equal(status.Runs, f.runs) {
		f.runs = status.Runs
		f.watch.MirrorRun(f.runs[len(f.runs)-1])
	}
	for _, warning := range status.Warnings {
		if id := fmt.Sprint(warning); len(warning) > 0 && !f.warned[id] {
			f.warned[id] = true
			var args []any
			for _, arg := range warning[1:] {
				args = append(args, arg)
			}
			message.Warnf("worker", "%s", warning[0]).Log(f.engine.Log, args...)
		}
	}
	if f.onRecord != nil {
		for _, dir := range f.runs {
			f.replay(dir)
		}
	}
}

func (f *follower) replay(dir string) {
	c := f.replayed[dir]
	if c == nil {
		c = &journalCursor{state: runstate.NewState()}
		f.replayed[dir] = c
	}
	if c.state.Ended != nil {
		return
	}
	view, err := runstate.Read(f.engine.FS, dir)
	if err != nil {
		return // the next poll tries again
	}
	for ; c.records < len(view.Records) && c.state.Apply(view.Records[c.records]) == nil; c.records++ {
		f.onRecord(c.state, view.Records[c.records])
	}
}
