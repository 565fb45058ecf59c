package loaders

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// Register records that the loader wants a selection, so that forget keeps its exports.
func (p *Progress) Register(ctx context.Context, s Selection) error {
	if !p.hasMarker {
		if err := sinks.PutNote(ctx, p.sink, markerNote, struct{}{}); err != nil {
			return fmt.Errorf("register loader %s: %w", p.Name, err)
		}
		p.hasMarker = true
	}

	s.Format = selectionFormat
	return p.put(ctx, kindSelection, s, s.ID())
}

// Selections reads what the loader is registered for, by the IDs of its notes.
func (p *Progress) Selections(ctx context.Context) (map[string]Selection, error) {
	all := map[string]Selection{}
	for _, id := range p.ids(kindSelection) {
		var s Selection
		found, err := p.read(ctx, kindSelection, id, &s)
		if err != nil {
			return nil, err
		}

		// A newer release may select in other ways, so assume that its loader wants everything.
		if found && s.Format != selectionFormat {
			s = Selection{Below: true}
		}
		if found {
			all[id] = s
		}
	}
	return all, nil
}

// Retire deletes a selection and its failure. What the loader has loaded stays on record.
func (p *Progress) Retire(ctx context.Context, selectionID string) error {
	if err := p.ClearFailure(ctx, selectionID); err != nil {
		return err
	}
	return p.remove(ctx, kindSelection, selectionID)
}

// RecordOutside records that some manifests are outside a selection, so that they are not read again.
func (p *Progress) RecordOutside(ctx context.Context, selectionID string, manifests []history.ListedManifest) error {
	var ids []string
	for _, m := range manifests {
		ids = append(ids, p.outsideID(selectionID, m.Dir, m.Run))
	}
	return p.put(ctx, kindOther, struct{}{}, ids...)
}

// RecordHanded must be called before the command receives a run. series may be "".
func (p *Progress) RecordHanded(ctx context.Context, run runstate.Token, series string) error {
	return p.put(ctx, kindHanded, struct{}{}, strings.TrimSuffix(string(run)+"-"+series, "-"))
}

// RecordReplaced records that a run has replaced others.
func (p *Progress) RecordReplaced(ctx context.Context, run runstate.Token, replaced []runstate.Token) error {
	var ids []string
	for _, old := range replaced {
		ids = append(ids, string(old)+"-"+string(run))
	}
	return p.put(ctx, kindReplaced, struct{}{}, ids...)
}

// RecordTable records that one of a run's tables is loaded.
func (p *Progress) RecordTable(ctx context.Context, run runstate.Token, table string) error {
	return p.put(ctx, kindTable, struct{}{}, tableID(run, table))
}

// Settle records that runs are loaded or skipped, and deletes the notes of their tables.
func (p *Progress) Settle(ctx context.Context, runs ...runstate.Token) error {
	var ids []string
	for _, run := range runs {
		ids = append(ids, string(run))
	}
	if err := p.put(ctx, kindSettled, struct{}{}, ids...); err != nil {
		return err
	}

	isNeeded := func(id string) bool {
		run, _, _ := strings.Cut(id, "-")
		return !p.IsSettled(runstate.Token(run))
	}
	return p.remove(ctx, kindTable, slices.DeleteFunc(p.ids(kindTable), isNeeded)...)
}

// put creates the notes that do not exist yet, all with one content.
func (p *Progress) put(ctx context.Context, kind string, content any, ids ...string) error {
	ids = slices.DeleteFunc(ids, func(id string) bool { return p.notes[kind][id] })
	err := batch.UntilError(ctx, len(ids), p.sink.Wide(), func(ctx context.Context, i int) error {
		return sinks.PutNote(ctx, p.sink, p.noteName(kind, ids[i]), content)
	})
	if err != nil {
		return fmt.Errorf("record the progress of loader %s: %w", p.Name, err)
	}

	for _, id := range ids {
		p.add(kind, id)
	}
	return nil
}

func (p *Progress) remove(ctx context.Context, kind string, ids ...string) error {
	err := batch.UntilError(ctx, len(ids), p.sink.Wide(), func(ctx context.Context, i int) error {
		return p.sink.Directory.RemoveHidden(ctx, p.noteName(kind, ids[i]))
	})
	if err != nil {
		return fmt.Errorf("delete a record of loader %s: %w", p.Name, err)
	}

	for _, id := range ids {
		delete(p.notes[kind], id)
	}
	return nil
}

// read decodes a note, and reports whether it still exists. A damaged note leaves content unchanged.
func (p *Progress) read(ctx context.Context, kind, id string, content any) (found bool, _ error) {
	text, err := p.sink.Note(ctx, p.noteName(kind, id))
	if outcome.IgnoreAbsent(err) != nil {
		return false, fmt.Errorf("read a record of loader %s: %w", p.Name, err)
	}

	_ = json.Unmarshal(text, content) // each caller treats the zero value as the safe case
	return err == nil, nil
}
