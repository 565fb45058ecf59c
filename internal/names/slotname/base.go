package slotname

import (
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// BaseNote returns the name of the note that holds a base plan for the sequence of a slot. The name
// ends with the base's ID.
func BaseNote(slot string, base runstate.BaseID) string {
	first, _ := Parse(slot)
	dir, file := path.Split(first)
	sequence := strings.TrimSuffix(strings.TrimPrefix(file, "key-"), ".json")
	return dir + "base-" + sequence + "-" + string(base)
}
