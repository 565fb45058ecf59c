package history

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// OldRecords is what can be pruned at a mirror, or at the root of many and its tables.
type OldRecords struct {
	// Each step must be complete before the next begins. The slots go first, so that no remaining commit
	// record lacks its receipts. The root's manifests go last, because they lead a later gc to the rest.
	Steps [3][]SiteNotes

	Count int
	Bytes int64
	Last  runstate.Token // the newest run whose commit record is among them, or ""
}

// The indexes of OldRecords.Steps.
const (
	slotStep = iota
	tableStep
	rootStep
)

// SiteNotes names notes of one site, in the order in which to delete them.
type SiteNotes struct {
	Site  *Site
	Names []string
}

// OldRecords returns the records of the job's mirror commits that began before a time and that nothing needs.
func (s *Site) OldRecords(ctx context.Context, before time.Time) (OldRecords, error) {
	if s.Data == nil || s.Data.NotePruner == nil || len(s.Damaged) > 0 {
		return OldRecords{}, nil
	}
	cuts := s.cutSequences(before)
	if len(cuts) == 0 {
		return OldRecords{}, nil
	}

	runs := s.oldRuns(cuts)
	sites := append([]*Site{s}, s.membersOf(runs)...)
	sizes := make([]map[string]int64, len(sites))
	err := batch.UntilError(ctx, len(sites), batch.Width, func(ctx context.Context, i int) (err error) {
		sizes[i], err = sites[i].Data.NotePruner.NoteSizes(ctx)
		return err
	})
	if err != nil {
		return OldRecords{}, err
	}

	var old OldRecords
	for _, cut := range cuts {
		var names []string
		for _, slot := range cut.pruned {
			names = append(names, slot.Name)
			if slot.Commit != nil {
				old.Last = max(old.Last, slot.Commit.Begun.Run)
			}
		}
		old.add(slotStep, s, append(names, cut.unusedBases(sizes[0])...), sizes[0])
	}
	for i := 1; i < len(sites); i++ {
		old.add(tableStep, sites[i], notesOfRuns(sizes[i], runs), sizes[i])
	}
	old.add(rootStep, s, notesOfRuns(sizes[0], runs), sizes[0])
	return old, nil
}

func (old *OldRecords) add(step int, site *Site, names []string, sizes map[string]int64) {
	if len(names) == 0 {
		return
	}

	old.Steps[step] = append(old.Steps[step], SiteNotes{site, names})
	old.Count += len(names)
	for _, name := range names {
		old.Bytes += sizes[name]
	}
}

// membersOf returns the prunable tables that any of some runs has written to under the site.
func (s *Site) membersOf(runs map[runstate.Token]bool) (members []*Site) {
	seen := map[*Site]bool{s: true}
	for _, set := range s.Sets {
		for _, member := range set.Members {
			if runs[set.Run] && !seen[member] && member.Data != nil && member.Data.NotePruner != nil {
				seen[member] = true
				members = append(members, member)
			}
		}
	}
	return members
}

// unusedBases selects the sequence's base plans to which no remaining or future commit record refers. A run
// uses its predecessor's base or creates one, so any base of a slot that is not yet decided stays.
func (cut sequenceCut) unusedBases(notes map[string]int64) (unused []string) {
	used := map[runstate.BaseID]bool{}
	for _, slot := range cut.kept {
		if slot.Commit != nil && slot.Commit.Begun.Base != nil {
			used[slot.Commit.Begun.Base.ID] = true
		}
	}

	prefix := slotname.BaseNote(cut.kept[0].Name, "")
	for name := range notes {
		id, ours := strings.CutPrefix(name, prefix)
		if !ours || used[runstate.BaseID(id)] {
			continue
		}
		if creator, slot := runstate.BaseID(id).Origin(); creator != "" && slot < cut.kept[0].number() {
			unused = append(unused, name)
		}
	}
	slices.Sort(unused)
	return unused
}

// notesOfRuns selects the notes that concern only one of the given runs, with the manifests last.
func notesOfRuns(notes map[string]int64, runs map[runstate.Token]bool) []string {
	// A run's ID completes each of these names.
	prefixes := []string{
		features.ReceiptPrefix, features.FileListPrefix, stage.DoneNote(""), stage.DroppedNote(""),
		alteredNote(""), missingNote(""), leftEmptyNote(""),
	}

	var others, manifests []string
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		if run, err := runstate.ParseManifestName(name); err == nil && runs[run] {
			manifests = append(manifests, name)
		}
		for _, prefix := range prefixes {
			if run, ok := strings.CutPrefix(name, prefix); ok && runs[runstate.Token(run)] {
				others = append(others, name)
			}
		}
	}
	return append(others, manifests...)
}
