package stage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
)

// RecoverIdentity returns the identity that a directory had before it lost its IDNote, or "" if it
// has no marks. Mark names depend on the identity, so a backend must call it before generating a
// new ID; otherwise every committed key would be exported again.
//
// to is the directory's URL, marks are the names of its mark notes, and read reads one. If the
// marks disagree, that of the newest run wins.
func RecoverIdentity(to string, marks []string, read func(name string) ([]byte, error)) (string, error) {
	var identity string
	var newest runstate.Token
	for _, name := range marks {
		data, err := read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // expired since it was listed
		}
		if err != nil {
			return "", err
		}
		run, id, err := markIdentity(to, name, data)
		if err != nil {
			return "", Refuse(fmt.Errorf("%s is missing and cannot be recovered from %s: %w; restore either file from a backup", IDNote, name, err))
		}
		if run >= newest {
			newest, identity = run, FolderOf(id)
		}
	}
	return identity, nil
}

// markIdentity returns the run that wrote a mark note and the identity of the sink that holds it.
func markIdentity(to, name string, data []byte) (runstate.Token, string, error) {
	var note struct {
		Run      runstate.Token `json:"run"`
		Identity string         `json:"identity"` // in tombstones and claims
		Journal  string         `json:"journal"`  // in commits
	}
	if err := json.Unmarshal(data, &note); err != nil || note.Identity != "" {
		return note.Run, note.Identity, err
	}
	state, err := runstate.ParseLinesWith(name, []byte(note.Journal), nil)
	if err != nil {
		return "", "", err
	}
	to = strings.TrimSuffix(to, "/")
	var identities []string
	for _, sink := range state.Begun.Sinks {
		file := strings.TrimPrefix(sink.Identity, FolderOf(sink.Identity))
		if strings.TrimSuffix(sink.To, "/") == to+file {
			return note.Run, sink.Identity, nil
		}
		if !sink.Rejects && sink.Stream == 0 {
			identities = append(identities, sink.Identity)
		}
	}
	// The directory has moved. A mark is stored at the sink whose identity sorts first.
	return note.Run, slices.Min(identities), nil
}
