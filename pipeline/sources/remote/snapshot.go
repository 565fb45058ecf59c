// Package remote is the contract between a cluster and the sources that hand work to other processes.
package remote

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
)

// Exporter is a source.Snapshot whose splits other processes may be able to read while it is open.
type Exporter interface {
	// SplitInto is Split with at most n splits, whatever the plan says.
	SplitInto(ctx context.Context, n int) ([]runstate.Split, error)
	// Export returns the argument of Import for each split, or nil if only this process can read
	// them. They hold no secret. It is called after Split, with no reader open.
	Export(ctx context.Context) ([]json.RawMessage, error)
}

// Importer is a source.Snapshot that can join the snapshot of another process.
type Importer interface {
	// Import takes the place of Bind and Split, and makes an exported split the only one. It uses
	// one connection, and fails unless that would read the same rows as the exporter.
	Import(ctx context.Context, split json.RawMessage) error
}

// ErrDisconnected matches the error of a read whose connection has ended.
var ErrDisconnected = errors.New("the connection that held the snapshot was lost")
