package stream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"sync"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// producer is the origin of a stream's bytes.
type producer struct {
	// copyTo writes the whole stream to w. It returns nil only if the stream is complete.
	copyTo func(ctx context.Context, w io.Writer) error
	// stoppable is set if copyTo returns when ctx ends. A read of an inherited descriptor cannot be
	// interrupted, so Close abandons it.
	stoppable bool
	drain     bool // another process is already writing, and would fail if nobody read
}

// input runs a producer in a goroutine, from the first read on, and decompresses its output.
type input struct {
	ctx         context.Context
	cancel      context.CancelCauseFunc
	from        producer
	running     sync.WaitGroup
	compression format.Compression

	raw   func() *bufio.Reader // starts the producer
	plain io.ReadCloser        // raw, decompressed; nil before the first read
	spool *spool               // retains the start of plain
}

func newInput(ctx context.Context, from producer, c format.Compression) *input {
	in := &input{from: from, compression: c}
	in.ctx, in.cancel = context.WithCancelCause(ctx)
	in.raw, in.spool = sync.OnceValue(in.start), &spool{r: in, memoryLimit: spoolMemory}
	return in
}

func (in *input) start() *bufio.Reader {
	r, w := io.Pipe()
	context.AfterFunc(in.ctx, func() { w.CloseWithError(context.Cause(in.ctx)) })
	if in.ctx.Err() == nil {
		in.running.Go(func() {
			err := in.from.copyTo(in.ctx, w)
			w.CloseWithError(cmp.Or(context.Cause(in.ctx), err))
		})
	}
	return bufio.NewReader(stall.From(in.ctx).Reader(r))
}

// watch cancels the input if ctx ends before stop is called.
func (in *input) watch(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { in.cancel(ctx.Err()) })
}

func (in *input) Read(p []byte) (n int, err error) {
	if in.compression == format.ByName {
		if in.compression, err = detectCompression(in.raw()); err != nil {
			return 0, err
		}
	}
	if in.plain == nil {
		if in.plain, err = in.compression.NewReader(in.raw()); err != nil {
			return 0, err
		}
	}
	if n, err = in.plain.Read(p); err == io.EOF {
		// Only the producer can confirm the end, whatever the decompressor has seen.
		_, failed := io.Copy(io.Discard, in.raw())
		err = cmp.Or(failed, err)
	}
	return n, err
}

func (in *input) Close() error {
	in.cancel(nil)
	if in.from.stoppable {
		in.running.Wait()
	}
	if in.plain != nil {
		_ = in.plain.Close() // only frees memory
	}
	return in.spool.Close()
}

// detectCompression identifies a stream's compression by its magic bytes.
func detectCompression(r *bufio.Reader) (format.Compression, error) {
	start, err := r.Peek(textinput.MagicBytes)
	if err != nil && err != io.EOF {
		return format.ByName, err
	}
	if c := textinput.CompressionOf(start); c != "" {
		return format.Compression(c), nil
	}
	for magic, tool := range map[string]string{"\xfd7zXZ\x00": "xz -d", "\x04\x22\x4d\x18": "lz4 -d", "PK\x03\x04": "funzip"} {
		if bytes.HasPrefix(start, []byte(magic)) {
			return format.ByName, &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("unsupported compression"), Advice: advice.Textf("pipe the input through %s", tool)}
		}
	}
	return format.Uncompressed, nil
}
