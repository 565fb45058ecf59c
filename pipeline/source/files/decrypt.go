package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/spill"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/stage"
)

// encrypted reports whether every file of the source is an OpenPGP message.
func (s *fileSource) encrypted() bool { return s.plan.Source.PGP != nil }

// plainName returns the name that shows a file's format and compression.
func (s *fileSource) plainName(f file) string { return s.plan.Source.PlainName(f.Path) }

// checkReadable refuses a message for which the source has no key, and one that holds an archive.
func (s *fileSource) checkReadable(ctx context.Context, f file) error {
	if s.encrypted() && sourcefiles.IsArchive(s.plainName(f)) {
		err := fmt.Errorf("source %s: a zip archive inside an OpenPGP message cannot be read; have its files sent separately, or compressed with gzip", f.Path)
		return &outcome.Failure{Code: outcome.Usage, Err: err}
	}
	if _, named := pgp.CutExtension(f.Path); !named || s.encrypted() {
		return nil
	}
	start, _ := s.bytes(ctx, f.Path, 0, min(f.Size, pgp.SniffBytes)) // reading the rows reports an error
	if err := pgp.CheckKind(start); err != nil && s.plan.Source.Format != "lines" {
		return s.inFile(f.Path, err)
	}
	return s.checkPlain(f, start)
}

// checkPlain fails if the start of a file's content is that of a message. The lines format may copy one.
func (s *fileSource) checkPlain(f file, start []byte) error {
	if !pgp.IsEncrypted(start) || s.plan.Source.Format == "lines" {
		return nil
	}
	if s.encrypted() {
		return &format.DataError{File: f.Path, Offset: format.Unplaced, Reason: advice.Plain("the file is encrypted twice"), Advice: advice.Plain("have the sender encrypt it once")}
	}
	if err := pgp.CheckKind(start); err != nil {
		return s.inFile(f.Path, err)
	}
	err := advice.Errorf("source %s is encrypted with OpenPGP; to read it, %s with your private key", f.Path, advice.Value("source.pgp.decrypt_with", "KEY_FILE").Set())
	return &outcome.Failure{Code: outcome.Usage, Err: err}
}

// decrypt returns the plaintext of a file's stored bytes. It is verified only at its end.
func (s *fileSource) decrypt(stored io.Reader) (io.Reader, error) {
	d, err := s.decrypter()
	if err != nil {
		return nil, stage.Refuse(err)
	}
	return d.NewReader(stored, time.Now())
}

// plaintext is the verified content of a message.
type plaintext struct{ *os.File }

func (p plaintext) Close() error {
	spill.Close(p.File)
	return nil
}

// openWhole opens the content of a file for a format that needs its size. That of a message is verified.
func (s *fileSource) openWhole(ctx context.Context, f file) (_ io.ReadCloser, size int64, err error) {
	stored, err := s.openBytes(ctx, f.Path, 0)
	if err != nil || !s.encrypted() {
		return stored, f.Size, err
	}
	defer stored.Close() // it is only read
	r, err := s.decrypt(io.LimitReader(stored, f.Size))
	if err != nil {
		return nil, 0, s.inFile(f.Path, err)
	}
	copied, size, err := s.spillPlaintext(ctx, f, r)
	if err != nil {
		return nil, 0, s.inFile(f.Path, err)
	}
	return plaintext{copied}, size, nil
}

// decryptStream is decrypt for the text of a stream, which releases the copy that verifyFirst needs.
func (s *fileSource) decryptStream(ctx context.Context, f file, text *stream, stored io.Reader) (io.Reader, error) {
	r, err := s.decrypt(stored)
	if err != nil || !f.verifyFirst {
		return r, err
	}
	text.verified, _, err = s.spillPlaintext(ctx, f, r)
	return text.verified, err
}

// cancelable reads until its context ends, since a small message may expand for a long time.
type cancelable struct {
	ctx context.Context
	io.Reader
}

func (r cancelable) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	stall.From(r.ctx).Advance()
	return r.Reader.Read(p)
}

// orDamage returns the damage of a message in place of an error in its rows, which that may have caused.
func (s *fileSource) orDamage(ctx context.Context, f file, refused error) error {
	if _, inRows := errors.AsType[*format.DataError](refused); !inRows || !s.encrypted() {
		return refused
	}
	stored, err := s.openBytes(ctx, f.Path, 0)
	if err != nil {
		return refused
	}
	defer stored.Close() // it is only read
	r, err := s.decrypt(io.LimitReader(stored, f.Size))
	if err == nil {
		_, err = io.CopyN(io.Discard, cancelable{ctx, r}, spill.MaxExpanded(f.Size))
	}
	if _, isDamage := errors.AsType[*format.DataError](err); isDamage {
		return err
	}
	return refused
}
