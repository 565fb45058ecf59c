package load

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/records/loaders"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// lineage finds the runs that an export replaces; see the package comment. It adds what it learns to its
// own copy of the loader's records, so that a dry run can use it too.
type lineage struct {
	progress *loaders.Progress
	listed   map[runstate.Token]bool // the runs that have a manifest

	handed   map[runstate.Token]bool
	series   map[string][]runstate.Token         // the handed runs of each series
	replaced map[runstate.Token][]runstate.Token // by their successor
}

func newLineage(p *loaders.Progress, b *backlog) *lineage {
	l := &lineage{
		progress: p,
		listed:   b.listed,
		handed:   map[runstate.Token]bool{},
		series:   map[string][]runstate.Token{},
		replaced: p.Replaced(),
	}
	for run, all := range p.Handed() {
		for _, series := range all {
			l.addHanded(run, series)
		}
	}
	return l
}

func (l *lineage) addHanded(run runstate.Token, series string) {
	l.handed[run] = true
	if series != "" {
		l.series[series] = append(l.series[series], run)
	}
}

// seriesOf returns the series of one table of an export, or "" if it has none. startsOver reports whether
// the export takes the place of the earlier ones in that series, instead of adding to them.
func (l *lineage) seriesOf(x *export, t table) (series string, startsOver bool) {
	m, dir := x.manifest, l.progress.Relative(x.filesDir)
	switch {
	case m.Position != "":
		variables := cmp.Or(m.Identity, &runstate.JobIdentity{}).Variables
		return loaders.Digest("position", dir, m.Job, fmt.Sprint(variables)), m.Restart
	case m.Key != "" && len(m.Tables) > 0: // jobs of many tables can share a root, and have separate keys
		return loaders.Digest("key", dir, m.Job, m.Key), m.Again == 0 && m.Checkpoint <= 1
	case m.Key != "":
		return loaders.Digest("key", dir, m.SingleFile(), m.Key), m.Again == 0 && m.Checkpoint <= 1
	case t.singleFile != "":
		return loaders.Digest("file", l.progress.Relative(t.singleFile)), true
	}
	return "", false
}

// replacedBy returns the sorted runs whose rows the command must delete when it loads a table of an export.
func (l *lineage) replacedBy(x *export, t table) []runstate.Token {
	pending := slices.Clone(l.replaced[x.Run])
	if series, startsOver := l.seriesOf(x, t); startsOver {
		for _, run := range l.series[series] {
			// A run that still has its manifest was not replaced, unless its only file was.
			if !l.listed[run] || t.singleFile != "" {
				pending = append(pending, run)
			}
		}
	}

	found := map[runstate.Token]bool{}
	for i := 0; i < len(pending); i++ { // pending grows in the loop
		if run := pending[i]; !found[run] {
			found[run] = true
			pending = append(pending, l.replaced[run]...)
		}
	}

	maps.DeleteFunc(found, func(run runstate.Token, _ bool) bool { return run == x.Run || !l.handed[run] })
	return slices.Sorted(maps.Keys(found))
}

// learn finds and returns the runs that an export has replaced, directly or through runs that the loader
// has never seen.
func (l *lineage) learn(ctx context.Context, o *outbox, x *export) ([]runstate.Token, error) {
	if x.manifest == nil {
		return nil, nil
	}

	replaced := slices.Clone(x.manifest.Supersedes)
	isUnseen := func(run runstate.Token) bool { return !l.handed[run] && !l.progress.IsSettled(run) }
	if slices.ContainsFunc(replaced, isUnseen) {
		indirect, err := l.followSuccessors(ctx, o, x)
		if err != nil {
			return nil, err
		}
		replaced = append(replaced, indirect...)
	}

	l.replaced[x.Run] = append(l.replaced[x.Run], replaced...)
	return replaced, nil
}

// followSuccessors returns the vanished runs from which the notes of overwrites lead to one that x has replaced.
func (l *lineage) followSuccessors(ctx context.Context, o *outbox, x *export) (found []runstate.Token, _ error) {
	s := o.manifestSink()
	s.To, s.File, s.Tables = x.Dir, false, ""
	at := o.placeAt(x.Dir)
	at.Set = o.WithLayout(ctx, s).Place().Set // an atomic directory has its notes beside it

	err := o.Sinks.Peek(ctx, at, func(sink *features.Sink) error {
		for _, run := range l.vanished() {
			reaches, err := leadsTo(ctx, sink, run, x.manifest.Supersedes)
			if err != nil {
				return err
			}
			if reaches {
				found = append(found, run)
			}
		}
		return nil
	})
	if err != nil {
		return nil, outcome.DestinationFailure(x.Dir, err)
	}
	return found, nil
}

// vanished returns the runs that matter to the loader and have neither a manifest nor a known successor.
func (l *lineage) vanished() []runstate.Token {
	runs := maps.Clone(l.handed)
	for run, replaced := range l.replaced { // a skipped run may have replaced a loaded one
		runs[run] = runs[run] || len(replaced) > 0
	}
	for _, replaced := range l.replaced {
		for _, run := range replaced {
			delete(runs, run)
		}
	}

	maps.DeleteFunc(runs, func(run runstate.Token, matters bool) bool { return !matters || l.listed[run] })
	return slices.Sorted(maps.Keys(runs))
}

// leadsTo reports whether one of the targets has replaced a run, directly or not.
func leadsTo(ctx context.Context, notes stage.Notes, run runstate.Token, targets []runstate.Token) (bool, error) {
	for visited := map[runstate.Token]bool{}; !visited[run]; {
		visited[run] = true
		text, err := notes.Note(ctx, stage.ForgottenNote(run))
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		// The note of forget, or of an earlier release, names no successor.
		var note struct {
			ReplacedBy string `json:"replaced_by"`
		}
		_ = json.Unmarshal(text, &note)
		if run, err = runstate.ParseToken(note.ReplacedBy); err != nil {
			return false, nil
		}
		if slices.Contains(targets, run) {
			return true, nil
		}
	}
	return false, nil
}
