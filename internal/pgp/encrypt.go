package pgp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// An Encrypter writes messages. It is safe for concurrent use.
type Encrypter struct {
	Keys []Key

	recipients, signers keyRing
	legacy              bool
	now                 func() time.Time
}

// Encrypter loads and checks the keys of a sink.
func (s *Settings) Encrypter(now func() time.Time) (_ *Encrypter, err error) {
	e := &Encrypter{legacy: s.Legacy, now: now}
	e.recipients, err = s.load(encryptTo, s.EncryptTo)
	if err != nil {
		return nil, err
	}
	e.signers, err = s.load(signWith, s.SignWith)
	if err != nil {
		return nil, err
	}
	recipients, err := s.check(encryptTo, e.recipients, now())
	if err != nil {
		return nil, err
	}
	signers, err := s.check(signWith, e.signers, now())
	e.Keys = slices.Concat(recipients, signers)
	return e, err
}

// Bytes returns a backend that stages each file as one message at to.
func (e *Encrypter) Bytes(to stage.Bytes) stage.Bytes { return encryptedBytes{e, to} }

type encryptedBytes struct {
	*Encrypter
	to stage.Bytes
}

// bufferBytes joins the library's small writes.
const bufferBytes = 256 << 10

func (b encryptedBytes) Create(ctx context.Context, a runstate.Artifact) (stage.ByteWriter, error) {
	staged, err := b.to.Create(ctx, a)
	if err != nil {
		return nil, err
	}
	w := &writer{ciphertext: ciphertext{ByteWriter: staged, digest: runstate.NewHasher()}}
	w.buffer = bufio.NewWriterSize(&w.ciphertext, bufferBytes)
	if err := b.begin(w, path.Base(a.Final())); err != nil {
		return nil, errors.Join(fmt.Errorf("encrypt: %w", err), staged.Discard(ctx))
	}
	return w, nil
}

// begin starts the message of a file with the given name.
func (e *Encrypter) begin(w *writer, name string) (err error) {
	var out io.Writer = w.buffer
	if hasExtension(name, armoredExtension) {
		w.armor, err = armor.Encode(out, messageType, nil)
		if err != nil {
			return err
		}
		out = w.armor
	}
	recipients, err := e.recipients.entities()
	if err != nil {
		return err
	}
	signers, err := e.signers.entities()
	if err != nil {
		return err
	}
	now := e.now()
	plain, _ := CutExtension(name)
	w.message, err = openpgp.EncryptWithParams(out, recipients, nil, &openpgp.EncryptParams{
		Signers: signers, Hints: &openpgp.FileHints{FileName: plain, ModTime: now}, Config: config(now, e.legacy)})
	return err
}

// ciphertext counts and hashes what is staged.
type ciphertext struct {
	stage.ByteWriter
	digest *runstate.Hasher
	size   int64
}

func (c *ciphertext) Write(p []byte) (int, error) {
	n, err := c.ByteWriter.Write(p)
	_, _ = c.digest.Write(p[:n]) // cannot fail
	c.size += int64(n)
	return n, err
}

// writer is a stage.Transcoder and a stage.ReadBack.
type writer struct {
	message, armor io.WriteCloser // armor may be nil
	buffer         *bufio.Writer
	ciphertext     ciphertext
	ends           ends
}

// chunkBytes bounds each write to the library, which allocates buffers of that size.
const chunkBytes = 64 << 10

func (w *writer) Write(p []byte) (written int, _ error) {
	w.ends.add(p)
	for chunk := range slices.Chunk(p, chunkBytes) {
		if _, err := w.message.Write(chunk); err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, nil
}

// Staged implements stage.Transcoder.
func (w *writer) Staged() int64 { return w.ciphertext.size }

// ReadBack implements stage.ReadBack for the two ends of the plaintext.
func (w *writer) ReadBack() (io.ReaderAt, int64, error) { return &w.ends, w.ends.size, nil }

func (w *writer) Prepare(ctx context.Context, rows int64, _ string) (runstate.Handle, error) {
	err := w.message.Close()
	if err == nil && w.armor != nil {
		err = w.armor.Close()
		_ = w.buffer.WriteByte('\n') // Flush reports an error
	}
	if err == nil {
		err = w.buffer.Flush()
	}
	if err != nil {
		return runstate.Handle{}, err
	}
	return w.ciphertext.Prepare(ctx, rows, w.ciphertext.digest.Digest())
}

func (w *writer) Discard(ctx context.Context) error { return w.ciphertext.Discard(ctx) }

// The lengths that ends retains at least: enough for the magic number and footer of most Parquet files.
const (
	headBytes = 16
	tailBytes = 256 << 10
)

// ends retains the first and last bytes of a file.
type ends struct {
	head, tail []byte
	size       int64
}

func (e *ends) add(p []byte) {
	e.size += int64(len(p))
	e.head = append(e.head, p[:min(len(p), headBytes-len(e.head))]...)
	p = p[max(0, len(p)-tailBytes):]
	if len(e.tail)+len(p) > 2*tailBytes || len(p) == tailBytes {
		e.tail = append(e.tail[:0], e.tail[len(e.tail)-min(len(e.tail), tailBytes-len(p)):]...)
	}
	e.tail = append(e.tail, p...)
}

func (e *ends) ReadAt(p []byte, at int64) (int, error) {
	end, tailAt := at+int64(len(p)), e.size-int64(len(e.tail))
	switch {
	case end > e.size:
		return 0, io.EOF
	case end <= int64(len(e.head)):
		return copy(p, e.head[at:]), nil
	case at >= tailAt:
		return copy(p, e.tail[at-tailAt:]), nil
	}
	return 0, errors.ErrUnsupported
}
