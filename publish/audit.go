package publish

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// ReadSlot decodes a mark note. It returns a commit, or the run that a tombstone keeps from ever
// committing, or neither.
func ReadSlot(name string, data []byte) (mark *Mark, fenced runstate.Token, err error) {
	var f fence
	if json.Unmarshal(data, &f) != nil || !f.valid() {
		mark, err = readMark(name, data)
	} else if f.Claim == nil && !f.Closed { // a closing tombstone names the chain's committed first link
		fenced = f.Run
	}
	return mark, fenced, err
}

// ExpectedManifest returns the manifest that a committed run writes at one of its sinks.
func ExpectedManifest(s *runstate.State, sink int) (*Manifest, error) {
	_, text, err := manifest(s, sink)
	if err != nil {
		return nil, err
	}
	return ReadManifest(text)
}

// SequenceID returns the Key.ID of a run's slots.
func SequenceID(b *runstate.Begun) string {
	return sequence{key: b.MarkKey(), again: b.Again, sinks: rowIdentities(b)}.name(0)
}

// ParseSlotName returns the Key.ID and the number of a slot, given the name of its note.
func ParseSlotName(name string) (id string, number int) {
	prefix := strings.TrimSuffix(stage.MarkNote(""), ".json")
	digest, digits, _ := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(name, prefix), ".json"), "-")
	number, _ = strconv.Atoi(digits) // slot 0 has none
	return stage.MarkNote(digest), number
}
