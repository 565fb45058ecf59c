package loaders

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

const selectionFormat = 1

// Selection says which of the exports under its home a loader wants. One loader can have several, as when
// jobs share a directory.
type Selection struct {
	Format int `json:"clinkctl_loader"`

	// Path is the template of the exports' directories, relative to the home, and File that of their
	// single file. With Below, the exports of all directories count.
	Path  string `json:"path,omitempty"`
	File  string `json:"file,omitempty"`
	Below bool   `json:"below,omitempty"`

	// Jobs has the job's name, and then what it owns. It is empty for the exports of any job.
	Jobs []string `json:"jobs,omitempty"`
	// Variables has the digests of the values that the job's variables must have.
	Variables map[string]string `json:"variables,omitempty"`

	// Origin identifies the job's source when the selection was registered. It selects nothing.
	Origin string `json:"origin,omitempty"`
}

// ID returns the digest by which notes refer to the selection.
func (s Selection) ID() string {
	s.Format = selectionFormat
	s.Origin = ""
	text, _ := json.Marshal(s) // it has only strings and numbers
	return Digest(string(text))
}

// Covers reports whether the selection of a loader at home includes the export that a manifest describes.
// dir is the directory of the export's files.
func (s Selection) Covers(home, dir string, m *publish.Manifest) bool {
	export := cmp.Or(m.Export, m.Run)
	matches := func(template, address string) bool {
		_, ok := history.Match(plan.Sink{To: template}, address, m.Key, export)
		return ok
	}

	if m.Rejects {
		return false
	}
	if !s.Below && !matches(strings.TrimSuffix(home, "/")+"/"+s.Path, dir) {
		return false
	}
	if s.File != "" && !matches(s.File, m.SingleFile()) {
		return false
	}
	if len(s.Jobs) > 0 && !slices.Contains(s.Jobs, m.Job) && !slices.Contains(s.Jobs, string(export)) {
		return false
	}

	for name, value := range cmp.Or(m.Identity, &runstate.JobIdentity{}).Variables {
		if wanted, isSet := s.Variables[name]; isSet && wanted != plan.HideValue(value) {
			return false
		}
	}
	return true
}

// Digest returns a short digest of some texts, for the name of a note.
func Digest(texts ...string) string {
	_, digest, _ := strings.Cut(runstate.DigestOf([]byte(strings.Join(texts, "\x00"))), ":")
	return digest[:16]
}
