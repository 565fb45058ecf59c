// Package slowdigest identifies a secret by a digest that is expensive to test guesses against.
//
// A digest is "pbkdf2-sha256:SALT:KEY", with both parts in hexadecimal (RFC 8018). Digests are stored, so
// the parameters must never change.
package slowdigest

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
)

const (
	prefix     = "pbkdf2-sha256:"
	iterations = 600_000
	size       = 16 // bytes of the salt and of the key
)

// derived caches digests by salt and secret, because each table, checkpoint and task checks its secrets.
var derived sync.Map

// Of returns the digest of a secret. Its salt derives from the context, so that equal arguments give equal
// digests, and guesses for one context are of no use for another.
func Of(secret, context string) string {
	sum := sha256.Sum256([]byte(context))
	return derive(secret, fmt.Sprintf("%x", sum[:size]))
}

// Matches reports whether digest is that of the secret, in any context.
func Matches(secret, digest string) bool {
	salt, _, _ := strings.Cut(strings.TrimPrefix(digest, prefix), ":")
	return derive(secret, salt) == digest
}

func derive(secret, salt string) string {
	digest, _ := derived.LoadOrStore([2]string{secret, salt}, sync.OnceValue(func() string {
		key, err := pbkdf2.Key(sha256.New, secret, []byte(salt), iterations, size)
		if err != nil { // only the salt of a damaged digest can be too short for FIPS mode
			return "invalid"
		}
		return fmt.Sprintf("%s%s:%x", prefix, salt, key)
	}))
	return digest.(func() string)()
}
