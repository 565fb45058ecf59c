package history

import (
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/names/slotname"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// slotDecoder decodes the slots of one sink. It reads each of their base plans once.
type slotDecoder struct {
	sink  *features.Sink
	bases batch.Memo[string, noteResult]
}

type noteResult struct {
	data []byte
	err  error
}

// decode decodes a slot. It reports invalid content in the result's Damage.
func (d *slotDecoder) decode(ctx context.Context, name string, text []byte) storedSlot {
	readBase := func(id runstate.BaseID) ([]byte, error) {
		note := slotname.BaseNote(name, id)
		result := d.bases.Get(ctx, note, func() noteResult {
			data, err := d.sink.Note(ctx, note)
			return noteResult{data, err}
		})
		return result.data, result.err
	}

	mark, fenced, err := publish.ReadSlotWith(name, text, readBase)
	slot := storedSlot{Name: name, Fenced: fenced, Damage: err}
	if mark != nil {
		slot.Commit = mark.State()
	}
	return slot
}

// read reads and decodes the named slots, and passes each through shrink unless that is nil.
func (d *slotDecoder) read(ctx context.Context, names []string, shrink func(storedSlot) storedSlot) ([]storedSlot, error) {
	slots, err := readNotes(ctx, d.sink, names, func(name string, text []byte) storedSlot {
		slot := d.decode(ctx, name, text)
		if shrink != nil {
			slot = shrink(slot)
		}
		return slot
	})

	// A failed request for a base does not show that anything is damaged.
	for _, slot := range slots {
		if failed, ok := errors.AsType[*runstate.BaseError](slot.Damage); ok && failed.Err != nil {
			return nil, failed
		}
	}
	return slots, err
}

// excuseExpired clears the Damage of the slots that have lost their base, but precede a readable commit.
// They then count as deleted, which they soon will be: a lifecycle rule reaches a base first.
func excuseExpired(slots []storedSlot) {
	lastCommit := map[string]int{}
	for _, slot := range slots {
		if sequence, number := slotname.Parse(slot.Name); slot.Commit != nil {
			lastCommit[sequence] = max(lastCommit[sequence], number)
		}
	}

	for i, slot := range slots {
		sequence, number := slotname.Parse(slot.Name)
		if runstate.LostBase(slot.Damage) != "" && number < lastCommit[sequence] {
			slots[i].Damage = nil
		}
	}
}
