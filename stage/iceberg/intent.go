//go:build !slim

package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"

	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Maintenance never takes an unknown file for an orphan, since it may be another writer's. It records
// an intent before it creates a file and before it expires snapshots. Whoever finds the intent later
// deletes those of its files that the table does not use.

const intentPrefix = stage.Hidden + "/maintenance-" // in the metadata directory, or its workDir

type intent struct {
	Table string         `json:"table"` // its UUID; tables can share a location
	ID    runstate.Token `json:"id"`
	Files []sizedFile    `json:"files"`
	Base  *baseSnapshot  `json:"base,omitempty"` // of the commit that adds the files, if they are new

	note string
}

type baseSnapshot struct {
	ID           int64 `json:"snapshot_id"`
	LastSequence int64 `json:"last_sequence_number"`
}

// pending reports whether the catalog might still accept the commit that adds the files. Age proves
// nothing, because a process can be suspended. The sequence number rules out a return to the base.
func (in intent) pending(t *table.Table) bool {
	if in.Base == nil {
		return false
	}
	current := t.CurrentSnapshot()
	atBase := current != nil && current.SnapshotID == in.Base.ID
	mayReturnToBase := t.Metadata().LastSequenceNumber() <= in.Base.LastSequence
	return atBase || mayReturnToBase
}

func (m *maintainer) intentDir(ctx context.Context) (stage.Directory, error) {
	return m.storage.directory(ctx, m.workDir(metadataDir(m.opened)), !m.DryRun)
}

func (m *maintainer) recordIntent(ctx context.Context, base *baseSnapshot, files ...sizedFile) (intent, error) {
	in := intent{Table: m.opened.TableUUID().String(), ID: m.ID, Files: files, Base: base}
	in.note = fmt.Sprintf("%s%s-%d.json", intentPrefix, m.ID, m.next())
	data, _ := json.Marshal(in) // cannot fail
	dir, err := m.intentDir(ctx)
	if err != nil {
		return in, err
	}
	return in, ignore(dir.PutNote(ctx, in.note, data), fs.ErrExist) // it exists already after a lost reply
}

// closeIntents removes what the intents' writers have staged, and then the intents.
func (m *maintainer) closeIntents(ctx context.Context, intents ...intent) error {
	swept := map[runstate.Token]bool{}
	for _, in := range intents {
		if in.Base == nil || swept[in.ID] {
			continue
		}
		swept[in.ID] = true
		data, err := m.storage.directory(ctx, dataDir(m.opened), true)
		if err == nil {
			err = data.Sweep(ctx, in.ID, nil)
		}
		if err != nil {
			return err
		}
	}

	dir, err := m.intentDir(ctx)
	if err != nil {
		return err
	}
	return parallel(len(intents), func(i int) error { return dir.Remove(ctx, intents[i].note) })
}

// storedIntents returns the intents of this table. It also removes the half-written metadata files of
// killed processes.
func (m *maintainer) storedIntents(ctx context.Context) (intents []intent, _ error) {
	location := m.workDir(metadataDir(m.opened))
	entries, err := m.walk(ctx, location, stage.Hidden)
	if err != nil || len(entries) == 0 {
		return nil, err
	}
	dir, err := m.intentDir(ctx)
	if err != nil {
		return nil, err
	}

	notes := noteStore{dir, location}
	for _, e := range entries {
		in := intent{note: e.Name}
		abandoned := strings.HasPrefix(e.Name, stage.Hidden+"/tmp-") && m.Now.Sub(e.ModTime) > stage.ScratchAge
		if abandoned && !m.DryRun {
			err = dir.RemoveHidden(ctx, e.Name)
		} else if strings.HasPrefix(e.Name, intentPrefix) {
			err = notes.readJSON(ctx, e.Name, &in)
		}
		if ignore(err, fs.ErrNotExist) != nil {
			return nil, err
		}

		if in.Table == m.opened.TableUUID().String() {
			intents = append(intents, in)
		}
	}
	return intents, nil
}

// removeOrphans cleans up after interrupted maintenance, and reports whether some of it must wait.
func (m *maintainer) removeOrphans(ctx context.Context) (waiting bool, _ error) {
	intents, err := m.storedIntents(ctx)
	if err != nil || len(intents) == 0 {
		return false, err
	}
	g, waiting, err := m.settle(ctx, intents)
	if err == nil && len(g.files) == 0 {
		return waiting, nil
	}
	return waiting, m.report(g.step("orphans", "interrupted maintenance"), err)
}

// settle deletes the unused files of the intents that are not pending, and returns those files.
func (m *maintainer) settle(ctx context.Context, intents []intent) (g *garbage, waiting bool, _ error) {
	g = newGarbage()
	t, err := m.reload(ctx) // it must be newer than the intents
	if err != nil {
		return g, false, err
	}

	var settled []intent
	for _, in := range intents {
		if in.pending(t) {
			waiting = true
			continue
		}
		settled = append(settled, in)
		for _, f := range in.Files {
			g.add(f)
		}
	}

	if err := m.deleteUnused(ctx, g, t); err != nil || m.DryRun {
		return g, waiting, err
	}
	return g, waiting, m.closeIntents(ctx, settled...)
}
