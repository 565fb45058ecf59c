package stream

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// Pipe returns the connector for FIFOs and standard input. It opens Source.URL, or Source.Path if
// that is empty; "-" is standard input.
func Pipe(env Env) source.Connector {
	can := &plan.Capabilities{Stream: true, Piped: true}
	return source.Connector{Name: plan.ConnectorPipe, Capabilities: can, Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
		name := cmp.Or(p.Source.URL, p.Source.Path)
		if name == "-" {
			return env.open(ctx, p, producer{drain: !isDevice(env.Stdin), copyTo: func(ctx context.Context, w io.Writer) error {
				return copyPipe(ctx, w, env.Stdin)
			}})
		}
		info, err := os.Stat(name)
		if err != nil {
			return nil, fmt.Errorf("source: %w", err)
		}
		if info.Mode().Type()&^fs.ModeNamedPipe != 0 {
			return nil, stage.Refuse(fmt.Errorf("source %s is not a regular file or a pipe", name))
		}
		return env.open(ctx, p, producer{drain: true, copyTo: func(ctx context.Context, w io.Writer) error {
			f, err := os.Open(name) // waits for a writer
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { _ = f.Close() }) // read-only
			return copyPipe(ctx, w, f)
		}})
	}}
}

// signalDelay is how long the end of a pipe is withheld. Ctrl-C signals a whole shell pipeline, and
// the producer's death must not pass for the end of the data before our own signal is handled.
const signalDelay = 50 * time.Millisecond

func copyPipe(ctx context.Context, w io.Writer, r io.Reader) error {
	err := copyAll(w, r)
	select {
	case <-ctx.Done():
	case <-time.After(signalDelay):
	}
	return err
}

// copyAll is io.Copy with a buffer that can empty a pipe in one read.
func copyAll(w io.Writer, r io.Reader) error {
	_, err := io.CopyBuffer(w, struct{ io.Reader }{r}, make([]byte, 256<<10)) // File.WriteTo would ignore the buffer
	return err
}

// isDevice reports whether r is a terminal or another device, whose input may never end.
func isDevice(r io.Reader) bool {
	f, ok := r.(fs.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&fs.ModeDevice != 0
}
