package sinks

import (
	"context"
	"io/fs"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
)

// InObjectStore reports whether an address is a prefix in a bucket, which has no directories to mount or list.
func InObjectStore(address string) bool {
	scheme, _, _ := strings.Cut(address, "://")
	return scheme == "s3" || scheme == "gs" || scheme == "az"
}

// DeletedFolder returns the sink with which a run is aborted after one of its own directories was
// deleted. No process can commit the run there any more, so its tombstone need not be stored.
func DeletedFolder(id runstate.SinkID) *features.Sink {
	return features.Of(&deletedFolder{deletedMember: deletedMember{id: id, detail: "the directory was deleted"}})
}

// deletedFolder is a deletedMember that keeps notes in memory.
type deletedFolder struct {
	deletedMember
	notes sync.Map
}

func (d *deletedFolder) PutNote(_ context.Context, name string, data []byte) error {
	if _, exists := d.notes.LoadOrStore(name, data); exists {
		return fs.ErrExist
	}
	return nil
}

func (d *deletedFolder) Note(_ context.Context, name string) ([]byte, error) {
	data, exists := d.notes.Load(name)
	if !exists {
		return nil, fs.ErrNotExist
	}
	return data.([]byte), nil
}
