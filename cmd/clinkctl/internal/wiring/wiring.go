// Package wiring defines the dependencies that are injected into the command line.
package wiring

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/pipeline/source/stream"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Wiring is everything a command takes from outside. It implements process.Catalog.
type Wiring struct {
	FS         vfs.FS    // holds the local state directory
	Random     io.Reader // must be cryptographically secure
	Backends   []stage.Backend
	Beat       time.Duration // lease heartbeat for state in an object store; 0 selects the default
	Formats    []format.Kind
	Connectors []source.Connector // sources other than files
	Now        func() time.Time   // nil selects time.Now
	// Environ returns the command's environment as NAME=value entries; nil selects os.Environ.
	// Backends are configured with their own.
	Environ func() []string
	// Temporal connects to a cluster. It is nil in a slim build.
	Temporal func(context.Context, SchedulerOptions) (Scheduler, error)
	// RelaxGC trades memory for fewer garbage collections. It may be nil.
	RelaxGC func()

	omitted map[string]error // by backend name; see Omit
}

// WithDefaults fills in the process's clock and environment where none is set.
func (w Wiring) WithDefaults() Wiring {
	if w.Now == nil {
		w.Now = time.Now
	}
	if w.Environ == nil {
		w.Environ = os.Environ
	}
	return w
}

// Getenv returns the value of a variable in Environ, or "" if it is unset.
func (w Wiring) Getenv(name string) string {
	for _, entry := range w.WithDefaults().Environ() {
		key, value, _ := strings.Cut(entry, "=")
		if key == name || runtime.GOOS == "windows" && strings.EqualFold(key, name) {
			return value
		}
	}
	return ""
}

var _ process.Catalog = Wiring{}

// Backend finds the backend of a destination by its scheme.
func (w Wiring) Backend(to string) (stage.Backend, error) {
	scheme, _, ok := strings.Cut(to, "://")
	if !ok {
		scheme = ""
	}
	i := slices.IndexFunc(w.Backends, func(b stage.Backend) bool { return b.Scheme == scheme || slices.Contains(b.Aliases, scheme) })
	if i < 0 {
		return stage.Backend{}, fmt.Errorf("unsupported URL scheme in %s; see clinkctl backends", to)
	}
	if err := w.omitted[w.Backends[i].Name]; err != nil {
		return stage.Backend{}, err
	}
	return w.Backends[i], nil
}

// Format returns the named format, configured with options.
func (w Wiring) Format(name string, options map[string]any) (format.Format, error) {
	i := slices.IndexFunc(w.Formats, func(k format.Kind) bool { return k.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("unknown format %q; see clinkctl backends", name)
	}
	return w.Formats[i].New(options)
}

// Sources opens sources.
func (w Wiring) Sources() source.Opener {
	fileSources := files.Sources{Stores: w.store, Formats: w.Format, FS: w.FS, Now: w.WithDefaults().Now}
	return source.Registry{Default: fileSources, Connectors: w.Connectors, Random: w.Random}
}

// Rewindable returns a wiring in which a pipe or command can be sampled repeatedly until release
// is called.
func (w Wiring) Rewindable() (_ Wiring, release func()) {
	w.Connectors, release = stream.Rewindable(w.Connectors)
	return w, release
}

// StopSourcesWith returns a wiring whose non-replayable sources are cancelled when stop ends. They
// may block indefinitely, and finishing a checkpoint would gain nothing.
func (w Wiring) StopSourcesWith(stop context.Context) Wiring {
	w.Connectors = slices.Clone(w.Connectors)
	for i, c := range w.Connectors {
		w.Connectors[i].Open = func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			ctx, cancel := context.WithCancelCause(ctx)
			context.AfterFunc(stop, func() { cancel(context.Cause(stop)) })
			return c.Open(ctx, p)
		}
	}
	return w
}

// store opens the store that a source's files are read from.
func (w Wiring) store(ctx context.Context, at stage.Place) (stage.Store, error) {
	b, err := w.Backend(at.To)
	if err != nil {
		return nil, err
	}
	if b.Store == nil {
		return nil, fmt.Errorf("%s cannot be used as a source", at.To)
	}
	return b.Store(ctx, at)
}
