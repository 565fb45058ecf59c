package pgp

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/spill"
)

// A Decrypter reads messages. It is safe for concurrent use.
type Decrypter struct {
	own, senders keyRing
	legacy       bool
}

// Decrypter loads the keys that read a message and verify its signature.
func (s *Settings) Decrypter() (_ *Decrypter, err error) {
	d := &Decrypter{legacy: s.Legacy}
	d.own, err = s.load(decryptWith, s.DecryptWith)
	if err != nil {
		return nil, err
	}
	d.senders, err = s.load(signedBy, s.SignedBy)
	return d, err
}

// maxSkew is how far the sender's clock may be ahead of ours.
const maxSkew = time.Hour

// NewReader returns the plaintext of a binary or armored message. The plaintext is authentic only once
// the reader has returned io.EOF. Any fault of the message is a *format.DataError without a File.
func (d *Decrypter) NewReader(message io.Reader, now time.Time) (io.Reader, error) {
	own, errOwn := d.own.entities()
	senders, errSenders := d.senders.entities()
	if err := cmp.Or(errOwn, errSenders); err != nil {
		return nil, err
	}
	r := &reader{stored: storedReader{Reader: message}, senders: senders}
	r.buffer = bufio.NewReaderSize(&r.stored, chunkBytes)
	start, _ := r.buffer.Peek(SniffBytes) // r.stored has the error
	start = bytes.Clone(start)
	body, err := r.unarmor(start)
	if err != nil {
		return nil, err
	}
	r.details, err = openpgp.ReadMessage(body, slices.Concat(senders, own), nil, config(now.Add(maxSkew), d.legacy))
	switch {
	case r.stored.err != nil:
		return nil, r.stored.err
	case errors.Is(err, pgperrors.ErrKeyIncorrect):
		return nil, cmp.Or(CheckKind(start), otherRecipient())
	case err != nil && strings.Contains(err.Error(), "not integrity protected"):
		return nil, invalid("the message has no integrity protection, so a change could go unnoticed", "have the sender turn on modification detection (MDC)")
	case err != nil:
		return nil, damaged()
	case !r.details.IsEncrypted:
		return nil, notEncrypted(r.details.IsSigned)
	}
	return r, r.checkSigner()
}

func otherRecipient() error {
	return &format.DataError{Offset: format.Unplaced, Cause: cause.OpenPGPKey,
		Reason: advice.Plain("the message is not encrypted to a key of pgp.decrypt_with, or it is damaged"),
		Advice: advice.Plain("have the sender use your current public key")}
}

// IsForOthers reports whether err means that a message has only other recipients.
func IsForOthers(err error) bool {
	e, ok := errors.AsType[*format.DataError](err)
	return ok && e.Cause == cause.OpenPGPKey
}

func invalid(reason, fix string) error {
	return &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(reason), Advice: advice.Plain(fix)}
}

func damaged() error {
	return invalid("the OpenPGP message is truncated or damaged", "if it was still being uploaded, set min_age; otherwise have it sent again")
}

// storedReader retains a failure of the storage, which the library would report as damage.
type storedReader struct {
	io.Reader
	err error
}

func (r *storedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

type reader struct {
	stored  storedReader
	buffer  *bufio.Reader // of stored
	armored bool
	senders openpgp.EntityList
	details *openpgp.MessageDetails
	end     error // io.EOF or the failure, once the message has ended
}

// unarmor returns the packets of the message, given its first bytes.
func (r *reader) unarmor(start []byte) (io.Reader, error) {
	// Decoding armor would skip whatever precedes it, such as another message.
	isText := startsWithArmor(start)
	if len(start) > 0 && start[0]&0x80 != 0 && !isText {
		return r.buffer, nil
	}
	if len(start) == 0 {
		return nil, cmp.Or(r.stored.err, damaged())
	}
	if !isText {
		const fix = "have the sender encrypt it, or narrow the source's path to the encrypted files"
		return nil, cmp.Or(r.stored.err, CheckKind(start), invalid("the file is not an OpenPGP message", fix))
	}
	block, err := armor.Decode(r.buffer) // it adopts the buffer, which therefore keeps what follows
	if err != nil {
		return nil, cmp.Or(r.stored.err, damaged())
	}
	r.armored = true
	return block.Body, nil
}

// checkSigner fails early if the message does not even claim a signature of a sender.
func (r *reader) checkSigner() error {
	if len(r.senders) == 0 {
		return nil
	}
	if !r.details.IsSigned {
		return invalid("the message is not signed, but pgp.signed_by is set", "have the sender sign it")
	}
	for _, claim := range r.details.SignatureCandidates {
		if slices.Contains(r.senders, claim.SignedByEntity) {
			return nil
		}
	}
	return invalid(fmt.Sprintf("the message is signed by the key %016X, which is not in pgp.signed_by", r.details.SignatureCandidates[0].IssuerKeyId),
		"ask the sender whether their key has changed")
}

func (r *reader) Read(p []byte) (n int, err error) {
	if r.end != nil {
		return 0, r.end
	}
	n, err = r.details.UnverifiedBody.Read(p)
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		err = cmp.Or(r.checkSignature(), r.checkRest(), io.EOF)
	default:
		err = damaged()
	}
	r.end = cmp.Or(r.stored.err, err)
	return n, r.end
}

// checkSignature requires a valid signature of a sender. The library also accepts our own keys.
func (r *reader) checkSignature() (err error) {
	for _, claim := range r.details.SignatureCandidates {
		if !slices.Contains(r.senders, claim.SignedByEntity) {
			continue
		}
		if claim.SignatureError == nil && claim.SignedBy != nil {
			return nil
		}
		advice := "have the file sent again"
		if isWeak(claim.CorrespondingSig) {
			advice = "it uses an outdated hash; have the sender use SHA-256, or set pgp.legacy_algorithms: true"
		}
		err = invalid(fmt.Sprintf("the signature is invalid (%v)", claim.SignatureError), advice)
	}
	return err
}

func isWeak(signature *packet.Signature) bool {
	return signature != nil && config(time.Time{}, false).RejectMessageHashAlgorithm(signature.Hash)
}

// checkRest refuses more than the end of the armor after a message: its rows would be lost. The library
// refuses further binary packets itself.
func (r *reader) checkRest() error {
	for {
		line, err := r.buffer.ReadSlice('\n')
		line = bytes.TrimSpace(line)
		isArmor := r.armored && bytes.HasPrefix(line, []byte("-----END "))
		if len(line) > 0 && !isArmor {
			return invalid("the file has data after its OpenPGP message", "have each message sent as a file of its own")
		}
		if err != nil && err != bufio.ErrBufferFull {
			return nil
		}
	}
}

// Spill writes a verified plaintext to an unlinked file in dir, and returns its size. The file's position
// is at its start. Release it with spill.Close.
func Spill(plaintext io.Reader, dir string) (_ *os.File, size int64, err error) {
	f, err := spill.Create(dir, "clinkctl-pgp-")
	if err == nil {
		size, err = io.Copy(f, plaintext)
	}
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err == nil {
		return f, size, nil
	}
	spill.Close(f)
	if spill.Failed(err, cmp.Or(dir, os.TempDir())) {
		err = spill.Advise(err)
	}
	return nil, 0, err
}
