//go:build !slim

package iceberg

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// payload is the backend's part of a handle.
type payload struct {
	Identity string     `json:"identity"`
	Dir      string     `json:"dir"` // the table's data directory
	Schema   int        `json:"schema_id"`
	Spec     int        `json:"spec_id"`
	Files    []dataFile `json:"files"`
	Keys     *keyFile   `json:"keys,omitempty"` // of an upsert

	Edits features.Edits `json:"edits,omitzero"` // the schema changes that the commit makes; Schema includes them
}

// dataFile is a Parquet file or key file that a file backend has staged.
type dataFile struct {
	runstate.Handle
	Partition [][]byte `json:"partition,omitempty"` // in Iceberg's single-value serialization

	artifact *payload
}

func (f dataFile) dir() string {
	if f.isKeyFile() {
		return f.artifact.keysDir()
	}
	return f.artifact.Dir
}

func (f dataFile) location() string { return f.dir() + "/" + f.Name }

// enter registers a call with the sink's gate, so that Close waits until leave is called. It returns the
// files of the given handles.
func (s *sink) enter(ctx context.Context, handles ...runstate.Handle) (files []dataFile, leave func(), err error) {
	artifacts, err := s.payloads(handles)
	if err != nil {
		return nil, nil, err
	}

	for _, p := range artifacts {
		for _, f := range p.Files {
			f.artifact = &p
			files = append(files, f)
		}
		if p.Keys != nil {
			files = append(files, dataFile{Handle: p.Keys.Handle, artifact: &p})
		}
	}

	leave, err = s.gate.Enter(ctx)
	return files, leave, err
}

func (s *sink) payloads(handles []runstate.Handle) ([]payload, error) {
	all := make([]payload, len(handles))
	for i, h := range handles {
		if err := json.Unmarshal(h.Payload, &all[i]); err != nil {
			return nil, fmt.Errorf("read the handle of %s: %w", h.Name, err)
		}
		if all[i].Identity != s.Identity() {
			return nil, fmt.Errorf("%s: %w", s.to, stage.ErrElsewhere)
		}
	}
	return all, nil
}

// eachFile calls do concurrently. It returns ErrRestage if a file's directory has been cleaned out.
func (s *sink) eachFile(ctx context.Context, files []dataFile, do func(stage.Directory, runstate.Handle) error) error {
	return parallel(len(files), func(i int) error {
		dir, err := s.storage.directory(ctx, files[i].dir(), !s.storage.passive) // cleanup may have deleted only its ID
		if err == nil {
			err = do(dir, files[i].Handle)
		}
		if s.storage.lostID(files[i].dir(), err) {
			return fmt.Errorf("%v: %w", err, stage.ErrRestage)
		}
		return err
	})
}

// checkFiles returns ErrRestage unless every file is intact and in one of the given states.
func (s *sink) checkFiles(ctx context.Context, files []dataFile, states ...stage.State) error {
	return s.eachFile(ctx, files, func(dir stage.Directory, h runstate.Handle) error {
		e, err := dir.Inspect(ctx, h)
		if err == nil && !slices.Contains(states, e.State) {
			return fmt.Errorf("%s: %w", e.Detail, stage.ErrRestage)
		}
		return err
	})
}

func (s *sink) Inspect(ctx context.Context, h runstate.Handle) (stage.Evidence, error) {
	files, leave, err := s.enter(ctx, h)
	if err != nil {
		return stage.Evidence{}, err
	}
	defer leave()

	// No commit can have files that are still staged, but the table must still be there.
	staged := stage.Evidence{State: stage.Staged, Detail: "table " + s.table + " has no receipt for it"}
	if a, err := runstate.ParseName(h.Name); err == nil && s.listFresh(ctx, files) {
		t, err := s.reload(ctx)
		if err != nil {
			return stage.Evidence{}, err
		}
		if !hasReceipt(t, a.Run) {
			return staged, nil
		}
	}

	// The files come first: after the commit, table maintenance may delete them at any time.
	var lost error
	if _, known := s.committed.Load(h.Name); !known {
		lost = s.checkFiles(ctx, files, stage.Staged, stage.Published)
	}
	switch committed, err := s.isCommitted(ctx, h); {
	case err != nil:
		return stage.Evidence{}, err
	case committed:
		return stage.Evidence{State: stage.Published, Detail: "the run is committed to table " + s.table}, nil
	case errors.Is(lost, stage.ErrRestage):
		return stage.Evidence{State: stage.Gone, Detail: strings.TrimSuffix(lost.Error(), ": "+stage.ErrRestage.Error()), NeverPublished: true}, nil
	case lost != nil:
		return stage.Evidence{}, lost
	}
	return staged, nil
}

// Publish only confirms that PublishAll has committed an artifact. Committing it alone would set the
// run's receipt without the run's other artifacts.
func (s *sink) Publish(ctx context.Context, h runstate.Handle) error {
	_, leave, err := s.enter(ctx, h)
	if err != nil {
		return err
	}
	defer leave()

	committed, err := s.isCommitted(ctx, h)
	if err == nil && !committed {
		return fmt.Errorf("%w: the run's commit to table %s does not include %s", stage.ErrRejected, s.table, h.Name)
	}
	return err
}

// Abort leaves files that are already in the data directory to orphan cleanup, because a commit
// request that refers to them may still be in flight.
func (s *sink) Abort(ctx context.Context, h runstate.Handle) error {
	files, leave, err := s.enter(ctx, h)
	if err != nil {
		return err
	}
	defer leave()
	if committed, err := s.isCommitted(ctx, h); err != nil || committed {
		return cmp.Or(err, stage.ErrPublished)
	}

	err = s.eachFile(ctx, files, func(dir stage.Directory, h runstate.Handle) error {
		return ignore(dir.Abort(ctx, h), stage.ErrPublished)
	})
	return ignore(err, stage.ErrRestage)
}

// Sweep removes what a run has staged in the table's directories, except for the files of live.
func (s *sink) Sweep(ctx context.Context, run runstate.Token, live []runstate.Handle) error {
	files, leave, err := s.enter(ctx, live...)
	if err != nil {
		return err
	}
	defer leave()

	kept := map[string][]runstate.Handle{s.dir: nil, metadataDir(s.opened): nil, dataDir(s.opened): nil}
	for _, f := range files {
		location := dataDir(s.opened)
		if f.dir() == s.dir {
			location = s.dir
		}
		kept[location] = append(kept[location], f.Handle)
	}

	for location, keep := range kept {
		dir, err := s.storage.directory(ctx, location, false)
		if err == nil {
			err = dir.Sweep(ctx, run, keep)
		}
		if err != nil && !s.storage.lostID(location, err) {
			return err
		}
	}
	return nil
}

// ignore returns nil if err is the expected error, and otherwise err.
func ignore(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
