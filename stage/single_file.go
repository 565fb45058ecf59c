package stage

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/runstate"
)

// Identity returns the destination's identity, given that of its directory. A single file has its
// own, so that several jobs can write to one directory under the same key.
func (p Place) Identity(folder string) string {
	if p.File == "" {
		return folder
	}
	return folder + "/" + p.File
}

// FolderOf returns the directory part of an identity.
func FolderOf(identity string) string {
	folder, _, _ := strings.Cut(identity, "/")
	return folder
}

// CheckFinal rejects a published name that contains a slash or is reserved.
func CheckFinal(as string) error {
	if as == "" {
		return nil
	}
	_, manifest := runstate.ParseManifestName(as)
	if strings.Contains(as, "/") || CheckNote(as) != nil || manifest == nil {
		return fmt.Errorf("%q is a reserved or invalid output file name", as)
	}
	return nil
}

// Taken returns the error for a single-file destination that already exists.
func Taken(where string) error {
	return cause.FileExists.Mark(cause.Tag(advice.Errorf("%s already exists. Move it away, put {key} in the name, "+
		"or set %s to replace a file that clinkctl wrote", where, advice.Value("replace", "ours")), ErrRefused))
}

// ErrOvertaken reports that a later run has already published the single-file destination.
var ErrOvertaken = errors.New("a newer run has already published the file")

// Overtaken returns ErrOvertaken with the file and the run that published it.
func Overtaken(where string, by runstate.Token) error {
	return fmt.Errorf("%w: %s was written by run %s; if a retry fails too, check the machines' clocks and move the file away",
		ErrOvertaken, where, by)
}

// Recorded is a file's size and digest as listed in a manifest.
type Recorded struct {
	Bytes  int64  `json:"bytes"`
	Digest string `json:"digest"`
}

// RecordedAs returns a manifest's entries for a published name, or nil if it is not a manifest.
func RecordedAs(manifest []byte, as string) (files []Recorded) {
	var m struct {
		Format    int `json:"clinkctl_manifest"`
		Artifacts []struct {
			As string `json:"as"`
			Recorded
		} `json:"artifacts"`
	}
	if err := json.Unmarshal(manifest, &m); err != nil || m.Format < 1 {
		return nil
	}
	for _, a := range m.Artifacts {
		if a.As == as {
			files = append(files, a.Recorded)
		}
	}
	return files
}

// MarkedAs is like RecordedAs for a mark. An interrupted run may have published the file without
// writing its manifest yet.
func MarkedAs(mark []byte, as string) (run runstate.Token, files []Recorded) {
	var m struct {
		Format    int      `json:"clinkctl_mark"`
		Run       string   `json:"run"`
		Manifests []string `json:"manifests"`
	}
	if err := json.Unmarshal(mark, &m); err != nil || m.Format < 1 {
		return "", nil
	}
	run, err := runstate.ParseToken(m.Run)
	if err != nil {
		return "", nil
	}
	for _, manifest := range m.Manifests {
		files = append(files, RecordedAs([]byte(manifest), as)...)
	}
	return run, files
}
