package stage

import (
	"fmt"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// Hidden is the directory at a destination that holds staged files and internal notes. A note name
// is a file name, either at the top of the destination or in Hidden.
const Hidden = ".clinkctl"

// IDNote is the file that holds a destination's random ID.
const IDNote = Hidden + "/id"

// MarkNote returns the name of a mark note.
func MarkNote(digest string) string { return Hidden + "/key-" + digest + ".json" }

const forgetPrefix = "forget-"

// ForgetNote returns the name of the note that records a deletion in progress.
func ForgetNote(run runstate.Token) string {
	return Hidden + "/" + forgetPrefix + string(run) + ".json"
}

// ForgottenNote returns the name of the note that records that a keyed run's output was deleted.
func ForgottenNote(run runstate.Token) string { return Hidden + "/forgotten-" + string(run) }

// DoneNote returns the name of the note that a run with a commit record leaves in each directory once
// all its manifests are written. It remains when a consumer takes the files and the manifest.
func DoneNote(run runstate.Token) string { return Hidden + "/done-" + string(run) }

// DroppedNote returns the name of the note that records that a run's rows were in a table which
// clinkctl found missing and created again.
func DroppedNote(run runstate.Token) string { return Hidden + "/dropped-" + string(run) }

// ParseForgetNote is the inverse of ForgetNote.
func ParseForgetNote(name string) (runstate.Token, error) {
	run, ok := strings.CutPrefix(name, Hidden+"/"+forgetPrefix)
	run, is := strings.CutSuffix(run, ".json")
	if !ok || !is {
		return "", fmt.Errorf("%q is not a forget note", name)
	}
	return runstate.ParseToken(run)
}

// Manifests selects the manifests from a destination's entries and the forget notes from the
// entries of Hidden.
func Manifests(names, hidden []string) (notes []string) {
	for _, name := range names {
		if _, err := runstate.ParseManifestName(name); err == nil {
			notes = append(notes, name)
		}
	}
	for _, name := range hidden {
		if _, err := ParseForgetNote(Hidden + "/" + name); err == nil {
			notes = append(notes, Hidden+"/"+name)
		}
	}
	return notes
}

// Marks selects the mark notes from the entries of Hidden.
func Marks(names []string) (marks []string) {
	for _, name := range names {
		if strings.HasPrefix(name, "key-") && strings.HasSuffix(name, ".json") {
			marks = append(marks, Hidden+"/"+name)
		}
	}
	return marks
}

// CheckNote validates a note name. It rejects artifact names, run IDs and names that start with one
// of the backend's reserved prefixes.
func CheckNote(name string, own ...string) error {
	base := strings.TrimPrefix(name, Hidden+"/")
	_, artifact := runstate.ParseName(base)
	_, token := runstate.ParseToken(base)
	bad := base == "" || base == "." || base == ".." || base == Hidden || strings.ContainsAny(base, "/\x00") || artifact == nil || token == nil
	for _, prefix := range own {
		bad = bad || strings.HasPrefix(base, prefix)
	}
	if bad || name == IDNote {
		return fmt.Errorf("%q is a reserved or invalid file name", name)
	}
	return nil
}

// CheckRemovable accepts only the name of an artifact, possibly in a partition, or of a note.
func CheckRemovable(name string, own ...string) error {
	folder, base := path.Split(name)
	if _, err := runstate.ParseName(base); err == nil && path.Clean(name) == name && !path.IsAbs(name) && !strings.HasPrefix(folder, ".") {
		return nil
	}
	return CheckNote(name, own...)
}
