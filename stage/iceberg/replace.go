//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A replace takes effect as if it had committed when its run started, however late it is resumed. It
// keeps newer rows, and leaves out those of its own that a newer replace would have removed.

// lastReplaceProperty holds the ID of the last run that replaced all of the table's rows.
const lastReplaceProperty = "clinkctl.last-replace"

var errSuperseded = errors.New("a newer run has replaced the table")

// base is the state of the table when a run started.
type base struct {
	Snapshot    *int64 `json:"snapshot_id"` // nil if there was none
	LastReplace string `json:"last_replace"`
	// Ahead lists the scoped replaces that had committed although their IDs are higher than the run's.
	Ahead []runstate.Token `json:"ahead,omitempty"`
	Files *fileSum         `json:"files,omitempty"` // in the run's scope, if it has one
}

func baseNote(run runstate.Token) string { return stage.Hidden + "/base-" + string(run) + ".json" }

// recordBase stores the table's current state as the base note of a replace, unless the run has one.
func (s *sink) recordBase(ctx context.Context, run runstate.Token) error {
	t, err := s.reload(ctx)
	if err != nil {
		return err
	}

	b := base{Snapshot: currentSnapshot(t), LastReplace: t.Properties()[lastReplaceProperty], Ahead: slices.Sorted(maps.Keys(scopesAfter(t, run)))}
	if len(s.replaceWhere) > 0 {
		if err := s.checkScope(t.Metadata()); err != nil {
			return stage.Refuse(fmt.Errorf("table %s: %w", s.table, err))
		}
		files, err := s.scopeFiles(t)
		if err != nil {
			return err
		}
		sum, err := files.sum(ctx, t.CurrentSnapshot())
		if err != nil {
			return err
		}
		if files.mixed != nil {
			return stage.Refuse(fmt.Errorf("table %s: %w", s.table, mixedFile(files.mixed, s.replaceWhere)))
		}
		b.Files = &sum
	}

	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return ignore(s.PutNote(ctx, baseNote(run), data), fs.ErrExist)
}

func currentSnapshot(t *table.Table) *int64 {
	if s := t.CurrentSnapshot(); s != nil {
		return &s.SnapshotID
	}
	return nil
}

// scopesAfter returns the scoped replaces with higher IDs than run that a receipt or snapshot shows.
func scopesAfter(t *table.Table, run runstate.Token) map[runstate.Token]scope.Scope {
	scopes := map[runstate.Token]scope.Scope{}
	add := func(id, text string) {
		if parsed, _ := scope.Parse(text); id > string(run) && len(parsed) > 0 { // other runs have no scope
			scopes[runstate.Token(id)] = parsed
		}
	}
	for name, value := range t.Properties() {
		if id, ok := strings.CutPrefix(name, receiptPrefix); ok {
			add(id, parseReceipt(value).Scope)
		}
	}
	for _, s := range t.Metadata().Snapshots() {
		add(summary(s, summaryRun), summary(s, summaryScope))
	}
	return scopes
}

// replacement is what a replace does to one version of the table.
type replacement struct {
	data, deletes []iceberg.DataFile // to remove
	newer         map[runstate.Token]scope.Scope
	keepsRows     bool // that were added after the run started
}

// replaced returns what the run removes from t, or errSuperseded.
func (c *commit) replaced(ctx context.Context, t *table.Table) (r replacement, err error) {
	if c.mode != modeReplace {
		return r, nil
	}

	var b base
	if err := c.readJSON(ctx, baseNote(c.run), &b); errors.Is(err, fs.ErrNotExist) {
		return r, c.tooLate(err.Error())
	} else if err != nil {
		return r, err
	}

	// Run IDs are ordered by clocks, which can be wrong. They are therefore compared only with those of
	// the replaces that have committed since this run started.
	if last := t.Properties()[lastReplaceProperty]; last != b.LastReplace && last > string(c.run) {
		return r, errSuperseded
	}
	r.newer = scopesAfter(t, c.run)
	maps.DeleteFunc(r.newer, func(run runstate.Token, _ scope.Scope) bool { return slices.Contains(b.Ahead, run) })
	for _, newer := range r.newer {
		if newer.Covers(c.replaceWhere) {
			return r, errSuperseded
		}
	}

	files, err := c.scopeFiles(t)
	if err != nil {
		return r, fmt.Errorf("%w: table %s: %w", stage.ErrRejected, c.table, err)
	}
	since, err := c.snapshotsSince(ctx, t, b, files, r.newer)
	if err != nil {
		return r, err
	}

	err = c.eachEntry(ctx, t.CurrentSnapshot(), func(e iceberg.ManifestEntry) error {
		f := e.DataFile()
		covered := files.covers(f)
		isData := f.ContentType() == iceberg.EntryContentData
		keep, known := since[e.SnapshotID()]
		switch {
		case covered == outside:
		case keep:
			r.keepsRows = true
		case covered == undecided && isData:
			return fmt.Errorf("%w: table %s: %w", stage.ErrRejected, c.table, mixedFile(f, c.replaceWhere))
		case covered == undecided: // a delete file stays: it may apply to other partitions, and not to the new files
		case !known && b.Snapshot == nil: // expiry has cut the history short
			return c.tooLate(historyLost)
		case isData:
			r.data = append(r.data, f)
		default:
			r.deletes = append(r.deletes, f)
		}
		return nil
	})
	return r, err
}

// withoutReplaced returns those of the run's files that no newer replace would have removed.
func (c *commit) withoutReplaced(t *table.Table, newer map[runstate.Token]scope.Scope) ([]*iceberg.DataFileBuilder, error) {
	files := slices.Clone(c.entries)
	for run, s := range newer {
		if !s.Overlaps(c.replaceWhere) {
			continue
		}
		r, err := newRegion(t.Metadata(), s)
		if err != nil || slices.ContainsFunc(files, func(f *iceberg.DataFileBuilder) bool { return r.covers(f.Build()) == undecided }) {
			return nil, c.tooLate(fmt.Sprintf("run %s has replaced the rows where %s, which this run's files do not separate from others", run, s))
		}
		files = slices.DeleteFunc(files, func(f *iceberg.DataFileBuilder) bool { return r.covers(f.Build()) == inside })
	}
	return files, nil
}

const historyLost = "snapshots since the run started have expired or been rolled back"

// snapshotsSince returns the snapshots after the base that have changed the run's scope, and for each
// whether its files hold newer rows.
func (c *commit) snapshotsSince(ctx context.Context, t *table.Table, b base, files *scopeFiles, newer map[runstate.Token]scope.Scope) (map[int64]bool, error) {
	keep := map[int64]bool{}
	compacted := false // by a snapshot after the one being visited

	// Walk back from the current snapshot to the base.
	id := currentSnapshot(t)
	for id != nil && (b.Snapshot == nil || *id != *b.Snapshot) {
		s := t.SnapshotByID(*id)
		if _, cycle := keep[*id]; cycle || s == nil || s.Summary == nil {
			return nil, c.tooLate(historyLost)
		}

		asAtBase, asAtParent, err := files.compare(ctx, s, b)
		if asAtBase || err != nil {
			return keep, err
		}

		mode := summary(*s, summaryMode)
		_, isNewer := newer[runstate.Token(summary(*s, summaryRun))]
		isOlderReplace := !isNewer && (mode == modeReplace || mode == modeScoped)
		keep[*id] = false
		switch {
		case asAtParent: // it has not changed the scope
		case isOlderReplace: // this run replaces its rows
		case s.Summary.Operation == table.OpReplace: // Iceberg's name for a compaction
			compacted = true
		case !isNewer && s.Summary.Operation != table.OpAppend:
			return nil, c.tooLate(fmt.Sprintf("snapshot %d (%s) changed rows after the run started", *id, s.Summary.Operation))
		case compacted:
			return nil, c.tooLate("rows that were appended after the run started may have been compacted with older ones")
		default:
			keep[*id] = true
		}
		id = s.ParentSnapshotID
	}

	if id == nil && b.Snapshot != nil {
		return nil, c.tooLate(historyLost)
	}
	return keep, nil
}

func (c *commit) tooLate(reason string) error {
	return fmt.Errorf("%w: replacing table %s could undo a newer commit: %s; resolve this run as lost, and start a new one",
		features.ErrTooLate, c.table, reason)
}

// eachEntry visits the live files of a snapshot, which may be nil.
func (s *sink) eachEntry(ctx context.Context, snapshot *table.Snapshot, visit func(iceberg.ManifestEntry) error) error {
	if snapshot == nil {
		return nil
	}
	files := fileIO{ctx, s.storage}
	manifests, err := snapshot.Manifests(files)
	if err != nil {
		return err
	}
	for _, m := range manifests {
		for entry, err := range m.Entries(files, true) {
			if err == nil {
				err = visit(entry)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
