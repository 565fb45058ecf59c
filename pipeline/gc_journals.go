package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

var errInUse = errors.New("another process has locked the run")

func (r Entry) lastRecord() time.Time { return r.View.Records[len(r.View.Records)-1].At }

// journalGroup names the runs whose journals must go together. Of a key or a chain, the remaining
// ones would pass for the latest.
func journalGroup(b *runstate.Begun) string {
	if b.Key != "" {
		return exportName(b.Key, "")
	}
	return string(b.Export())
}

// collectJournals handles the job's old journals, oldest first.
func (c *collector) collectJournals(ctx context.Context) {
	e := c.engine
	ended := slices.DeleteFunc(slices.Clone(c.journals), Entry.open)
	needed, seen, kept := e.neededRuns(ended), map[string]bool{}, map[string]string{}
	recent := func(r Entry) bool { return e.Patience.Now().Sub(r.lastRecord()) < c.KeepJournals }
	for _, r := range slices.Backward(c.journals) {
		b := r.begun()
		if b == nil {
			continue
		}
		p, err := plan.Decode(b.Plan)
		// forget learns a job's sources and destinations from its journals, and inference its columns.
		settings := fmt.Sprint(b.Origin, b.Position != nil, p.Infer, r.View.State.Decision, b.Sinks)
		var why string
		switch {
		case e.sharedState():
			why = "a journal in an object store fences stalled processes"
		case err != nil || r.open() || recent(r):
			why = "the same export has a recent or incomplete run"
		case needed[r.Run]:
			why = "status and the next run rely on it"
		case !seen[settings] && r.View.State.Decision == runstate.Commit:
			why = "the latest record of its source and destinations"
		default:
			why = c.journalNeeded(ctx, r.View.State, p)
		}
		seen[settings], kept[journalGroup(b)] = true, cmp.Or(kept[journalGroup(b)], why)
	}
	for _, r := range slices.DeleteFunc(ended, recent) {
		group := journalGroup(r.begun())
		l := Leftover{Kind: "journal", In: strings.TrimSuffix(e.Home, "/") + "/" + r.Job, Run: r.Run, Kept: kept[group]}
		c.collect(l.include(r.View.Size, r.lastRecord()), func() error {
			err := e.removeJournal(ctx, r)
			if ignoreAbsent(err) != nil {
				kept[group] = "an earlier run of the same export was not removed"
			}
			return err
		})
	}
}

// journalNeeded returns why the destinations cannot stand in for an ended run's journal, or "".
func (c *collector) journalNeeded(ctx context.Context, s *runstate.State, p plan.Plan) string {
	b, published := s.Begun, 0
	if s.Ended.Outcome == runstate.Partial || s.Decision == runstate.Abort && b.Continues() && !s.Yielded() {
		return "it records a partial export"
	}
	for i := range b.Sinks {
		at := slices.IndexFunc(c.sites, func(s *site) bool { index, same := s.indexIn(b); return same && index == i })
		switch {
		case at < 0:
			return "one of its destinations was replaced or is no longer in the job"
		case c.sites[at].forgetting[b.Run]:
			return "the deletion of its export is incomplete"
		case c.sites[at].manifests[b.Run] != nil:
			published++
		case s.Decision == runstate.Commit && b.MarkKey() != "" && !c.sites[at].deleted(ctx, b.Run):
			return "its manifest is missing"
		}
	}
	switch {
	case s.Decision == runstate.Abort:
	case b.Key == "" && b.Position == nil && p.Source.Traits().Fingerprinted && published > 0:
		return "it keeps an export without a key from being repeated"
	case b.MarkKey() != "" && c.marks[b.Run] == nil, strings.Contains(b.Guarantee, "for retries within"):
		return "it keeps the key committed"
	case c.Plan != nil && published > 0 && len(p.RowSinks()) != len(c.Plan.RowSinks()):
		return "forget needs its list of destinations"
	}
	return ""
}

// removeJournal deletes an ended run's directory from local state.
func (e *Engine) removeJournal(ctx context.Context, r Entry) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	job, err := e.lockJob(ctx, r.Job)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, job.Release()) }()
	run, err := runstate.TakeLock(e.FS, r.Dir)
	if errors.Is(err, vfs.ErrLocked) {
		return errInUse
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, run.Release()) }()
	names, err := e.FS.List(r.Dir)
	// In reverse order the journal goes last, so an interrupted removal is found again.
	for _, name := range slices.Backward(append([]string{""}, names...)) {
		if err == nil {
			err = e.FS.Remove(path.Join(r.Dir, name))
		}
	}
	if err != nil {
		return err
	}
	e.ended.Delete(r.Dir)
	if err := e.FS.SyncDir(path.Dir(r.Dir)); err != nil {
		return err
	}
	return e.index(r.Job).Forget(r.Run, exportName(r.begun().Key, r.begun().Fingerprint))
}
