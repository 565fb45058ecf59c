package publish

import (
	"encoding/json"
	"io/fs"

	"github.com/clinkctl/clinkctl/runstate"
)

// ReadSlot decodes a mark note. It returns a commit, or the run that a tombstone keeps from ever
// committing, or neither. A mark that refers to a base needs ReadSlotWith.
func ReadSlot(name string, data []byte) (mark *Mark, fenced runstate.Token, err error) {
	noBases := func(runstate.BaseID) ([]byte, error) { return nil, fs.ErrNotExist }
	return ReadSlotWith(name, data, noBases)
}

// ReadSlotWith is ReadSlot with access to the bases that are stored beside the note.
func ReadSlotWith(name string, data []byte, bases runstate.BaseReader) (mark *Mark, fenced runstate.Token, err error) {
	var f fence
	if json.Unmarshal(data, &f) != nil || !f.valid() {
		mark, err = readMark(name, data, bases)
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
