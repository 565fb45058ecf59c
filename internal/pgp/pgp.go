// Package pgp encrypts, signs and decrypts files as OpenPGP messages (RFC 9580).
package pgp

import (
	"bytes"
	"crypto"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/clinkctl/clinkctl/internal/message/secret"
)

// Settings is the pgp section of a source or sink. It is journaled, so it holds only references to
// keys and passphrases: env:NAME or file:/path.
type Settings struct {
	EncryptTo   []string `json:"encrypt_to,omitempty"`
	SignWith    []string `json:"sign_with,omitempty"`
	DecryptWith []string `json:"decrypt_with,omitempty"`
	SignedBy    []string `json:"signed_by,omitempty"`
	Passphrases []string `json:"key_passphrase,omitempty"`
	Legacy      bool     `json:"legacy_algorithms,omitempty"`
}

// References returns the variables and files that the settings name. s may be nil.
func (s *Settings) References() []string {
	if s == nil {
		return nil
	}
	return slices.Concat(s.EncryptTo, s.SignWith, s.DecryptWith, s.SignedBy, s.Passphrases)
}

// Displayed returns a copy of s, which may be nil, with secret.Display applied to every reference.
func (s *Settings) Displayed() *Settings {
	if s == nil {
		return nil
	}
	display := func(references []string) (shown []string) {
		for _, reference := range references {
			shown = append(shown, secret.Display(reference))
		}
		return shown
	}
	return &Settings{display(s.EncryptTo), display(s.SignWith), display(s.DecryptWith), display(s.SignedBy), display(s.Passphrases), s.Legacy}
}

// config returns the library's settings for an operation at the given time.
func config(now time.Time, legacy bool) *packet.Config {
	c := &packet.Config{
		DefaultCipher: packet.CipherAES256,
		Time:          func() time.Time { return now },
		// Other implementations print this notation as unknown, and some refuse it.
		NonDeterministicSignaturesViaNotation: new(false),
	}
	if legacy {
		c.MinRSABits = 1023
		c.RejectPublicKeyAlgorithms = map[packet.PublicKeyAlgorithm]bool{}
		c.RejectMessageHashAlgorithms = map[crypto.Hash]bool{crypto.MD5: true}
		c.InsecureAllowAllKeyFlagsWhenMissing = true
	}
	return c
}

// Extension ends the names that clinkctl gives to messages.
const Extension = ".pgp"

const armoredExtension = ".asc"

// CutExtension returns a file name without .pgp, .gpg or .asc, and whether it had one.
func CutExtension(name string) (plain string, found bool) {
	for _, ext := range []string{Extension, ".gpg", armoredExtension} {
		if hasExtension(name, ext) {
			return name[:len(name)-len(ext)], true
		}
	}
	return name, false
}

func hasExtension(name, ext string) bool { return strings.HasSuffix(strings.ToLower(name), ext) }

const (
	messageType = "PGP MESSAGE"
	armorStart  = "-----BEGIN PGP "
)

// IsEncrypted reports whether a file starts as an encrypted message does: with its armor, or with the
// packet of a session key, whose version byte does not occur in text.
func IsEncrypted(start []byte) bool {
	return startsWithArmor(start) || startsWithSessionKey(start)
}

func startsWithArmor(start []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(start), []byte("-----BEGIN "+messageType))
}

func startsWithSessionKey(start []byte) bool {
	if len(start) < 4 || !slices.Contains([]byte{0x84, 0x85, 0x8c, 0xc1, 0xc3}, start[0]) {
		return false
	}
	version := start[2]
	hasLongLength := start[0] == 0x85 || start[0] >= 0xc0 && start[1] >= 192
	if hasLongLength {
		version = start[3]
	}
	return version >= 3 && version <= 6
}
