package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Connector describes a kind of source that can be read only once, such as a database snapshot or
// a pipe. A run that is interrupted while reading one is aborted, so two reads are never mixed.
type Connector struct {
	Name    string   // stored in plan.Source.Connector
	Schemes []string // URL schemes that select it
	// Resolve validates a URL, without connecting, and returns the form that is stored and shown.
	// Neither the result nor the error may contain a secret. cwd anchors relative paths.
	Resolve func(url, cwd string) (string, error)
	// ParseURL is as in stage.Backend. It is nil if the source is not on a server.
	ParseURL func(url string) (stage.Server, error)
	// Open must not connect, read or start anything: the key may turn out to be committed. That
	// happens on first use, and lasts until Close or until ctx ends. p.Vars is set.
	Open func(ctx context.Context, p plan.Plan) (Snapshot, error)
	// Check validates the query of a SQL job without reading data. Only ConnectorDuckDB sets it.
	Check func(p plan.Plan) error
	// Capabilities declares what the source can do, and so which settings a job may have. If it is
	// nil, a connector with the name of one of clinkctl's own has the same, and any other has none.
	Capabilities *plan.Capabilities
	// TypeNames has the keys of source.type_map that can match a column, with one element for the names of
	// each type. If it is nil, they are the names of clinkctl's types.
	TypeNames [][]string
}

// Can returns the connector's capabilities, whether it declares them or not.
func (c Connector) Can() plan.Capabilities {
	return plan.Source{}.WithConnector(c.Name, c.Capabilities).Capabilities()
}

// Snapshot is one consistent read of a non-replayable source. The coordinator calls Infer if the
// columns are not declared, then Bind, Split and Head, and opens each split once, from its start.
//
// Splits end at runstate.Unknown, and Split.Part appears in manifests. A Reader returns io.EOF only
// after the producer has confirmed success, and may return an empty Digest. Configuration errors
// wrap stage.ErrRefused.
type Snapshot interface {
	Source
	// Bind supplies the plan with its final columns. It may be called again before Split.
	Bind(ctx context.Context, p plan.Plan) error
	io.Closer
}

// fingerprinter is a Snapshot that derives its rows from files.
type fingerprinter interface {
	Fingerprint() (Fingerprint, error)
}

// Locator is a Snapshot whose URL can leave the choice of a database to the environment.
type Locator interface {
	// Reached names the database that the snapshot reads, without a secret and without connecting.
	// It is stored and compared between runs, so its form must not change. It is "" if the
	// connector leaves no such choice, or if the connection settings are invalid.
	Reached() string
}

// Drainer is a Snapshot whose producer would fail if its output were left unread.
type Drainer interface {
	// Drain discards the remaining input. It is called when the key is already committed.
	Drain(ctx context.Context) error
}

// Windowed is a Snapshot that supports plan.Source.Cursor. Cursor values are text that users can
// read and type; "" is lower than every value.
type Windowed interface {
	// Window is called before any other method. It picks the highest value that no uncommitted row
	// can still receive, and restricts the snapshot to low < cursor <= high. It returns low if that
	// window has no rows. A NULL cursor is a *format.DataError.
	Window(ctx context.Context, low string) (high string, err error)
	// Count returns the number of rows with low < cursor <= high. It is called right after Window.
	Count(ctx context.Context, low, high string) (int64, error)
}

// Bookmarked is a Snapshot that keeps the position of an incremental job itself, as opaque text.
type Bookmarked interface {
	// Start is called before any other method, with "" at the beginning. It reports whether any record follows the
	// bookmark, and may err towards true.
	Start(ctx context.Context, bookmark string) (hasRecords bool, err error)
	// Bookmark returns the position after the last record, or "" if the source has named none. It is called
	// once Start has returned false, or all records have been read.
	Bookmark() (string, error)
}

// ErrNotReplayable is returned for an attempt to read a Snapshot's source again.
var ErrNotReplayable = errors.New("a database snapshot or pipe cannot be read again")

// Registry is an Opener that selects a connector by plan.Source.Connector.
type Registry struct {
	Default    Opener // for files
	Connectors []Connector
	Random     io.Reader
}

// Find implements Opener. A Snapshot whose content is unknown gets a random fingerprint. The
// caller must Close the source.
func (r Registry) Find(ctx context.Context, p plan.Plan) (Source, Fingerprint, error) {
	if p.Source.Traits().Files {
		return r.Default.Find(ctx, p)
	}
	i := slices.IndexFunc(r.Connectors, func(c Connector) bool { return c.Name == p.Source.Connector })
	if i < 0 {
		return nil, Fingerprint{}, fmt.Errorf("this build has no %s source", p.Source.Connector)
	}
	var id [16]byte
	if _, err := io.ReadFull(r.Random, id[:]); err != nil {
		return nil, Fingerprint{}, err
	}
	digest := runstate.DigestOf(id[:])
	snapshot, err := r.Connectors[i].Open(ctx, p)
	if known, ok := snapshot.(fingerprinter); ok && err == nil && p.Source.Traits().Fingerprinted {
		found, err := known.Fingerprint()
		if err != nil {
			return nil, found, errors.Join(err, snapshot.Close())
		}
		return snapshot, found, nil
	}
	return snapshot, Fingerprint{Digest: digest, Content: digest, Own: json.RawMessage("{}")}, err
}

// Reopen implements Opener.
func (r Registry) Reopen(ctx context.Context, p plan.Plan, own json.RawMessage, splits []runstate.Split, kept []runstate.Range) (Source, error) {
	if !p.Source.Traits().Rereadable {
		return nil, ErrNotReplayable
	}
	return r.Default.Reopen(ctx, p, own, splits, kept)
}

// Close releases a source's resources, if it has any. src may be nil.
func Close(src Source) {
	if c, ok := src.(io.Closer); ok {
		_ = c.Close() // sources are read-only, and a Reader reports whether its data was complete
	}
}

// InventoryOf returns the Inventory of an Opener or of a Registry's default, or nil.
func InventoryOf(o Opener) Inventory {
	if r, ok := o.(Registry); ok {
		o = r.Default
	}
	inventory, _ := o.(Inventory)
	return inventory
}
