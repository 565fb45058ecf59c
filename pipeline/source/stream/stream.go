// Package stream provides the pipe and command sources. Both are read once, and are decoded by
// package files.
//
// A command given as a string runs in bash, or in sh if there is no bash, with pipefail. Its process
// group is killed when reading stops. If its key is already committed or can be finished, a command
// is not started, and a pipe is read to its end, so that the producer does not fail with SIGPIPE.
//
// Parquet files and workbooks keep their metadata at the end, so they are buffered whole, in a
// temporary file above 8 MiB. /dev/stdin or /dev/fd/N that is redirected from a regular file is read
// as that file, but - is always a stream.
package stream

import (
	"context"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/source/files"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

// Env is what the connectors take from the process.
type Env struct {
	Formats func(name string, options map[string]any) (format.Format, error)
	Stdin   io.Reader
	Stderr  io.Writer       // receives a command's standard error
	Environ func() []string // a command's environment, as NAME=value
}

// snapshot implements source.Snapshot.
type snapshot struct {
	source.Source // decodes in; nil until Infer or Bind

	files files.Sources
	plan  plan.Plan
	in    *input

	bookmarks *bookmarks // of a command
}

func (e Env) open(ctx context.Context, p plan.Plan, from producer) (source.Snapshot, error) {
	f, err := e.Formats(p.Source.Format, p.Source.Options)
	if err != nil {
		return nil, err
	}
	compression := format.ByName
	if text, ok := f.(format.Text); ok {
		compression = text.Compression()
	}
	in := newInput(ctx, from, compression)
	in.spool.dir = p.TempDir()
	return &snapshot{files: files.Sources{Formats: e.Formats}, plan: p, in: in}, nil
}

func (s *snapshot) Bind(ctx context.Context, p plan.Plan) (err error) {
	defer s.in.watch(ctx)()
	s.plan = p
	if err := s.checkSilence(); err != nil {
		return err
	}
	s.Source, err = s.files.OpenStream(ctx, p, s.in.spool)
	return err
}

// checkSilence refuses a pipe that ends before its first byte, as one does whose producer has failed.
func (s *snapshot) checkSilence() error {
	if !s.plan.Source.Capabilities().Piped || s.plan.ExpectsEmpty() {
		return nil
	}
	if _, err := s.in.spool.ReadAt(make([]byte, 1), 0); err != io.EOF { // reading the rows reports other errors
		return nil
	}

	return &format.DataError{
		Offset: format.Unplaced,
		Cause:  cause.NoInput,
		Reason: advice.Plain("the pipe has given no bytes, so its producer may have failed"),
		Advice: advice.Textf("to commit that as an empty export, add %s; --from-command also checks the producer's exit status", advice.Flags("--on-empty skip")),
	}
}

// Detect implements source.Detector.
func (s *snapshot) Detect(ctx context.Context) (plan.Detected, []message.Message, error) {
	if err := s.Bind(ctx, s.plan); err != nil {
		return plan.Detected{}, nil, err
	}
	return s.Source.(source.Detector).Detect(ctx)
}

func (s *snapshot) Infer(ctx context.Context) ([]columnar.Column, error) {
	if err := s.Bind(ctx, s.plan); err != nil {
		return nil, err
	}
	defer s.in.watch(ctx)()
	return s.Source.Infer(ctx)
}

// Check fails once the input is cancelled, because whatever stopped this process may also have cut
// the producer's output short.
func (s *snapshot) Check(context.Context, []runstate.Range) ([]message.Message, error) {
	return nil, context.Cause(s.in.ctx)
}

func (s *snapshot) Open(ctx context.Context, r runstate.Range) (source.Reader, error) {
	decoded, err := s.Source.Open(ctx, r)
	if err != nil {
		return nil, err
	}
	return &reader{decoded, s.in}, nil
}

// Drain implements source.Drainer.
func (s *snapshot) Drain(ctx context.Context) error {
	if !s.in.from.drain {
		return nil
	}
	defer s.in.watch(ctx)()
	defer stall.Wait(ctx, "read source", s.plan.Source.Path)()
	_, err := io.Copy(io.Discard, s.in.raw())
	return err
}

func (s *snapshot) Close() error {
	if s.in.spool.retainAll {
		return nil // Rewindable owns the input
	}
	return s.in.Close()
}

// reader makes a blocked Next return when its context ends.
type reader struct {
	source.Reader
	in *input
}

func (r *reader) Next(ctx context.Context, limit format.Limit, reuse source.Block) (source.Block, error) {
	defer r.in.watch(ctx)()
	return r.Reader.Next(ctx, limit, reuse)
}

// NewParser implements sourcefiles.ParsableReader. A stream is always text.
func (r *reader) NewParser(ctx context.Context, columns []runstate.Column) (sourcefiles.Parser, error) {
	return r.Reader.(sourcefiles.ParsableReader).NewParser(ctx, columns)
}

// Absent implements format.Absent.
func (r *reader) Absent() ([]string, bool) {
	if a, ok := r.Reader.(format.Absent); ok {
		return a.Absent()
	}
	return nil, false
}

// Rewindable returns connectors whose snapshots, used one at a time, all read the input of the
// first from its start. It retains whatever they read, so it suits only sampling. release closes
// the input. Connectors of other packages are unaffected.
func Rewindable(connectors []source.Connector) (_ []source.Connector, release func()) {
	var shared *input
	connectors = slices.Clone(connectors)
	for i, c := range connectors {
		connectors[i].Open = func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
			if c.Name == plan.ConnectorCommand && p.Incremental == nil && p.Vars["bookmark"] == "" { // it may expect a bookmark
				p.Incremental = &plan.Incremental{Bookmark: true}
			}
			opened, err := c.Open(ctx, p)
			if s, ok := opened.(*snapshot); ok && shared == nil {
				shared, s.in.spool.retainAll = s.in, true
			} else if ok {
				err, s.in = s.in.Close(), shared
			}
			return opened, err
		}
	}
	return connectors, func() {
		if shared != nil {
			_ = shared.Close() // only removes a temporary file
		}
	}
}
