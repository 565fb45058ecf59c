package loaders

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	// markerNote lets other commands rule out loaders without a listing.
	markerNote = stage.Hidden + "/loaders"
	notePrefix = stage.Hidden + "/loader-"
)

// The kinds of notes; see the package comment.
const (
	kindSelection = "selection"
	kindOther     = "other"
	kindHanded    = "handed"
	kindTable     = "table"
	kindSettled   = "settled"
	kindReplaced  = "replaced"
	kindFailed    = "failed"
	kindLease     = "lease"
)

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,39}$`)

// ValidName reports whether a loader can have a name.
func ValidName(name string) bool { return validName.MatchString(name) }

// Progress is the notes of one loader, as they were listed or have been written since. It is not safe for
// concurrent use.
type Progress struct {
	Name string
	Home string // the address of its directory
	// LastSettled is when the loader last finished an export, by the storage's clock, or zero.
	LastSettled time.Time

	sink      *features.Sink
	hasMarker bool
	notes     map[string]map[string]bool // by kind, the rest of each name
}

// List returns the progress of one loader, which is empty if it has never run. The sink must stay open.
func List(ctx context.Context, sink *features.Sink, home, name string) (*Progress, error) {
	all, err := listAll(ctx, sink, home)
	if p := all[name]; p != nil {
		return p, err
	}
	return newProgress(sink, home, name), err
}

func newProgress(sink *features.Sink, home, name string) *Progress {
	return &Progress{Name: name, Home: home, sink: sink, notes: map[string]map[string]bool{}}
}

// listAll returns the progress of each loader that has notes in a directory, by name.
func listAll(ctx context.Context, sink *features.Sink, home string) (map[string]*Progress, error) {
	all := map[string]*Progress{}
	hasMarker := false
	visit := func(e stage.Entry) {
		hasMarker = hasMarker || e.Name == markerNote
		rest, isLoaders := strings.CutPrefix(e.Name, notePrefix)
		name, rest, _ := strings.Cut(rest, ".")
		if !isLoaders || !ValidName(name) || strings.ContainsAny(rest, "./") {
			return
		}

		if all[name] == nil {
			all[name] = newProgress(sink, home, name)
		}
		kind, id, _ := strings.Cut(rest, "-")
		all[name].add(kind, id)
		if kind == kindSettled && e.ModTime.After(all[name].LastSettled) {
			all[name].LastSettled = e.ModTime.UTC()
		}
	}

	if sink.Directory == nil {
		return nil, stage.Refuse(fmt.Errorf("%s cannot list its files", home))
	}
	if err := outcome.IgnoreAbsent(sink.Directory.Walk(ctx, stage.Hidden, visit)); err != nil {
		return nil, fmt.Errorf("list the loaders' records: %w", err)
	}

	for _, p := range all {
		p.hasMarker = hasMarker
	}
	return all, nil
}

func (p *Progress) add(kind, id string) {
	if p.notes[kind] == nil {
		p.notes[kind] = map[string]bool{}
	}
	p.notes[kind][id] = true
}

// ids returns the sorted notes of a kind.
func (p *Progress) ids(kind string) []string { return slices.Sorted(maps.Keys(p.notes[kind])) }

func (p *Progress) noteName(kind, id string) string {
	return notePrefix + p.Name + "." + kind + "-" + id
}

// IsNew reports whether the loader has never been started.
func (p *Progress) IsNew() bool {
	return len(p.notes[kindSelection]) == 0 && len(p.notes[kindHanded]) == 0
}

// IsRegistered reports whether other commands know that the loader wants a selection.
func (p *Progress) IsRegistered(s Selection) bool {
	return p.hasMarker && p.notes[kindSelection][s.ID()]
}

// IsSettled reports whether a run has been loaded or skipped.
func (p *Progress) IsSettled(run runstate.Token) bool { return p.notes[kindSettled][string(run)] }

// HasTable reports whether one table of a run that is not settled has been loaded.
func (p *Progress) HasTable(run runstate.Token, table string) bool {
	return p.notes[kindTable][tableID(run, table)]
}

func tableID(run runstate.Token, table string) string { return string(run) + "-" + Digest(table) }

// IsOutside reports whether the manifest of a run in dir is known to be outside a selection.
func (p *Progress) IsOutside(selectionID, dir string, run runstate.Token) bool {
	return p.notes[kindOther][p.outsideID(selectionID, dir, run)]
}

func (p *Progress) outsideID(selectionID, dir string, run runstate.Token) string {
	return string(run) + "-" + Digest(selectionID, p.Relative(dir))
}

// Relative returns an address without the home, which other hosts may reach by another address.
func (p *Progress) Relative(address string) string {
	return strings.TrimPrefix(strings.TrimPrefix(address, p.Home), "/")
}

// Handed returns the series of each run that the loader's command may have received.
func (p *Progress) Handed() map[runstate.Token][]string {
	handed := map[runstate.Token][]string{}
	for id := range p.notes[kindHanded] {
		run, series, _ := strings.Cut(id, "-")
		handed[runstate.Token(run)] = append(handed[runstate.Token(run)], series)
	}
	return handed
}

// Replaced returns the runs that each run is known to have replaced directly.
func (p *Progress) Replaced() map[runstate.Token][]runstate.Token {
	replaced := map[runstate.Token][]runstate.Token{}
	for id := range p.notes[kindReplaced] {
		old, successor, _ := strings.Cut(id, "-")
		replaced[runstate.Token(successor)] = append(replaced[runstate.Token(successor)], runstate.Token(old))
	}
	return replaced
}
