package runstore

import (
	"encoding/json"
	"fmt"
	"path"
	"strings"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Aside is the record of a quarantined run, stored in aside.json.
type Aside struct {
	Run     runstate.Token `json:"run"`
	Why     string         `json:"why"`
	Begun   *AsideKey      `json:"begun,omitempty"`  // nil if the journal's first record cannot be read
	Visible []AsideNames   `json:"visible"`          // the run's published files
	Unseen  string         `json:"unseen,omitempty"` // why the sinks could not be listed
}

// AsideKey identifies the export of a quarantined run.
type AsideKey struct {
	Key         string            `json:"key"`
	Again       int               `json:"again"`
	PlanDigest  string            `json:"plan_digest"`
	Fingerprint string            `json:"fingerprint"`
	Sinks       []runstate.SinkID `json:"sinks"`
}

// AsideNames lists files at one destination.
type AsideNames struct {
	To    string   `json:"to"`
	Names []string `json:"names"`
}

// AsideFile is the name of a quarantined run's record.
const AsideFile = "aside.json"

// Asides returns a job's quarantined runs.
func (store *Store) Asides(job string) ([]Aside, error) {
	dir := path.Join(store.Dir, job)
	names, err := store.namesWithAsides(job)
	if err != nil {
		return nil, err
	}
	var all []Aside
	for _, name := range names {
		if !strings.HasPrefix(name, asidePrefix) {
			continue
		}
		text, err := vfs.ReadFile(store.FS, path.Join(dir, name, AsideFile))
		if err != nil {
			return nil, err
		}
		var a Aside
		if err := json.Unmarshal(text, &a); err != nil {
			return nil, fmt.Errorf("%s: %w", path.Join(dir, name, AsideFile), err)
		}
		all = append(all, a)
	}
	return all, nil
}

// MoveAside durably quarantines a run's directory.
func (store *Store) MoveAside(r Entry) error {
	parent := path.Dir(r.Dir)
	if err := store.FS.SyncDir(r.Dir); err != nil {
		return err
	}
	if err := store.FS.RenameNoReplace(r.Dir, path.Join(parent, asidePrefix+string(r.Run))); err != nil {
		return err
	}
	return store.FS.SyncDir(parent)
}
