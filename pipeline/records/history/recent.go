package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A survey with Scope.Since avoids reading older records. Journals and manifests are named after
// their runs, whose IDs sort by time. Slots, the numbered commit records of a key or position, are
// read from the last one down. The job's index names the recent keys.

// overlap is how many older records in a row end a search, because runs need not commit in order.
const overlap = 8

// sinceLatest returns a value for Scope.Since that selects at least the job's last n runs. It
// returns "", which selects all runs, unless it finds more than n.
func (scanner *Scanner) sinceLatest(ctx context.Context, p *plan.Plan, n int) runstate.Token {
	if runs, _ := scanner.Store.RunIDs(p.Name); len(runs) > n { // the survey reports errors
		return runs[len(runs)-n]
	}

	// There are too few journals, so try the job's index, and then the first sink's manifests.
	var runs []runstate.Token
	scanner.eachIndexed(ctx, p, func(r IndexedRun) bool {
		runs = append(runs, r.Run)
		return len(runs) <= n
	})
	if len(runs) <= n {
		_ = scanner.Sinks.Peek(ctx, manifestPlace(p.Sinks[0]), func(sink *features.Sink) error {
			names, err := manifestNames(ctx, sink)
			for _, name := range names {
				runs = append(runs, runOfManifest(name))
			}
			return err
		})
	}

	slices.Sort(runs)
	runs = slices.Compact(runs)
	if len(runs) <= n {
		return ""
	}
	return runs[len(runs)-n]
}

// eachIndexed visits a job's latest keyed runs, newest first, until visit returns false. It ends early
// at a note that is unreadable or that an incremental run wrote.
func (scanner *Scanner) eachIndexed(ctx context.Context, p *plan.Plan, visit func(IndexedRun) bool) {
	x := JobIndex{Scanner: scanner, ReadOnly: true}
	defer x.Close()
	if len(p.Sinks) == 0 || !x.Read(ctx, *p) {
		return
	}

	note := x.Last
	for note.Sequence == "" && len(note.Runs) > 0 {
		// The last run of a note is the run that added the note.
		if !visit(note.Runs[len(note.Runs)-1]) {
			return
		}
		note, _ = index{x.root, p.Name}.Read(ctx, note.Number-1) // an error leaves the note empty
	}
}

// recentKeys returns the job's keyed runs from its index, newest first, back to a few runs before
// Since. It returns nil if the index may not have them all, and the survey must then search for
// keys.
func (v *Survey) recentKeys(ctx context.Context) (runs []IndexedRun) {
	if v.Since == "" || v.Job == "" || len(v.job.Owns) > 0 {
		return nil
	}

	// older counts the consecutive runs that precede Since.
	older := 0
	v.eachIndexed(ctx, v.job, func(r IndexedRun) bool {
		runs = append(runs, r)
		older++
		if r.Run >= v.Since {
			older = 0
		}
		return older < overlap
	})
	if older < overlap {
		return nil
	}
	return runs
}

// addProduced adds the directories that a templated destination has produced. If only the key
// varies and the recent keys are known, it adds just their directories, without a search.
func (v *Survey) addProduced(ctx context.Context, sink plan.Sink) {
	w := search{pattern: patternOf(sink), sink: sink}
	onlyKey := len(w.names) > 0 && !slices.ContainsFunc(w.names, func(name string) bool { return !template.IsKey(name) })
	if v.recent == nil || !onlyKey || sink.Records != nil {
		v.addMatching(ctx, sink)
		return
	}

	for _, r := range v.recent {
		if dir, ok := template.ExpandKeyInPath(sink.Place().To, r.Key); ok {
			v.addSearched(ctx, w.sinkAt(dir))
		}
	}
}

// recentSequences returns the IDs of the slot sequences that the recent keys have at a sink, or nil
// if some IDs are unknown.
func (v *Survey) recentSequences(sink stage.Sink) map[string]bool {
	if v.recent == nil {
		return nil
	}

	ids, journaled := map[string]bool{}, map[runstate.Token]bool{}
	for _, r := range v.Journals {
		if b := r.Begun(); b != nil {
			ids[publish.SequenceID(b)] = true
			journaled[r.Run] = true
		}
	}

	// An ID depends on all sinks of its run. Without the run's journal, it can be computed only if
	// this sink is the job's only one.
	rows := v.job.RowSinks()
	onlySink := len(rows) == 1 && !rows[0].File && !v.job.ManyTables()
	for _, r := range v.recent {
		if r.Run >= v.Since && !journaled[r.Run] && !onlySink {
			return nil
		}
		ids[publish.Key{Name: r.Key, Again: r.Again, Sinks: []stage.Sink{sink}}.ID()] = true
	}
	return ids
}

// readSlots reads at least those slots of a sink that are in the survey's range.
func (v *Survey) readSlots(ctx context.Context, sink *features.Sink) (slots []storedSlot, _ error) {
	names, err := slotNames(ctx, sink)
	if err != nil {
		return nil, err
	}
	decoder := slotDecoder{sink: sink}
	if v.Since == "" || len(names) <= overlap {
		return decoder.read(ctx, names, v.shrinkSlot)
	}

	// Group the names by sequence, the highest slot first. A sequence is skipped only if it has just
	// slot 0 and is known not to belong to a recent key.
	unread, wanted := map[string][]string{}, v.recentSequences(sink)
	slices.SortFunc(names, longestFirst)
	for _, name := range names {
		id, number := slotname.Parse(name)
		if wanted == nil || wanted[id] || number > 0 || unread[id] != nil {
			unread[id] = append(unread[id], name)
		}
	}

	// Read all sequences downwards in batches. A sequence ends when its slots run out, or when
	// overlap commits in a row precede Since. older counts those commits.
	older := map[string]int{}
	for len(unread) > 0 {
		var batch []string
		for id, names := range unread {
			n := min(len(names), overlap-older[id])
			batch = append(batch, names[:n]...)
			unread[id] = names[n:]
			if n == 0 {
				delete(unread, id)
			}
		}

		read, err := decoder.read(ctx, batch, v.shrinkSlot)
		if err != nil {
			return nil, err
		}
		for _, slot := range read {
			if slot.Commit == nil {
				continue
			}
			id, _ := slotname.Parse(slot.Name)
			if slot.Commit.Begun.Run < v.Since {
				older[id]++
			} else {
				older[id] = 0
			}
		}
		slots = append(slots, read...)
	}
	return slots, nil
}

// shrinkSlot makes a decoded slot take little memory. A commit shares the state of its journal
// if that has ended, and otherwise drops its position's files. A survey for a deletion keeps the
// whole record.
func (v *Survey) shrinkSlot(slot storedSlot) storedSlot {
	if slot.Commit == nil || v.deleting {
		return slot
	}

	b := slot.Commit.Begun
	if r, ok := v.Journaled[b.Run]; ok && !r.Open() {
		slot.Commit = r.View.State
	} else if b.Position != nil {
		b.Position.Files = nil
	}
	return slot
}

// runOfManifest returns the run that a manifest or forget note is named after.
func runOfManifest(name string) runstate.Token {
	run, err := runstate.ParseManifestName(name)
	if err != nil {
		run, _ = stage.ParseForgetNote(name)
	}
	return run
}
