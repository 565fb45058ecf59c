package pgp

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"
)

// noticeDays is how long before its expiry a key is reported.
const noticeDays = 30

// ErrUnusable matches the error for a key that was read, but is expired, revoked or of the wrong kind.
var ErrUnusable = errors.New("cannot be used")

// A Key is a usable key that a setting names.
type Key struct {
	Setting     string // such as encrypt_to
	Name        string // its user ID and fingerprint
	Fingerprint string
	Expires     time.Time // within a day, if that is within noticeDays; otherwise zero
	Renewal     string    // what to do before then
}

// Expiry describes the end of a key's validity, if that is near.
func (k Key) Expiry() (detail string, soon bool) {
	date := k.Expires.UTC().Format(time.DateOnly)
	return fmt.Sprintf("pgp.%s: the key %s or its subkey expires by %s", k.Setting, k.Name, date), !k.Expires.IsZero()
}

// SetID identifies the keys of a sink.
func SetID(keys []Key) string {
	var parts []string
	for _, k := range keys {
		parts = append(parts, k.Setting+":"+k.Fingerprint)
	}
	slices.Sort(parts)
	return strings.Join(parts, " ")
}

// Check returns the keys that a run uses. It fails if one cannot be read, or used at the given time.
func (s *Settings) Check(now time.Time) (keys []Key, _ error) {
	named := map[role][]string{encryptTo: s.EncryptTo, signWith: s.SignWith, decryptWith: s.DecryptWith, signedBy: s.SignedBy}
	roles := []role{encryptTo, signWith} // a sink's decrypt_with is only for verify
	if len(s.EncryptTo) == 0 {
		roles = []role{decryptWith, signedBy}
	}
	for _, r := range roles {
		ring, err := s.load(r, named[r])
		if err != nil {
			return nil, err
		}
		usable, err := s.check(r, ring, now)
		if err != nil {
			return nil, err
		}
		keys = append(keys, usable...)
	}
	return keys, nil
}

func (s *Settings) check(r role, ring keyRing, now time.Time) (keys []Key, _ error) {
	all, err := ring.entities()
	if err != nil {
		return nil, fmt.Errorf("pgp.%s: %w", r.setting, err)
	}
	hasCurrent := slices.ContainsFunc(all, func(e *openpgp.Entity) bool { return r.accepts(e, now, s.Legacy) })
	for _, e := range all {
		isRetired := r.reads && hasCurrent && !e.Revoked(now) && !r.accepts(e, now, true)
		if isRetired {
			continue // it still reads older files
		}
		k := Key{Setting: r.setting, Name: nameOf(e), Fingerprint: fmt.Sprintf("%X", e.PrimaryKey.Fingerprint), Renewal: r.renewal()}
		if !r.accepts(e, now, s.Legacy) {
			return nil, fmt.Errorf("pgp.%s: the key %s %w, because %s", r.setting, k.Name, ErrUnusable, r.objection(e, now))
		}
		for day := noticeDays; day > 0 && !r.accepts(e, now.AddDate(0, 0, day), s.Legacy); day-- {
			k.Expires = now.AddDate(0, 0, day)
		}
		keys = append(keys, k)
	}
	return keys, nil
}

func nameOf(e *openpgp.Entity) string {
	if _, id := e.PrimaryIdentity(time.Time{}, nil); id != nil {
		return fmt.Sprintf("%q (%X)", id.Name, e.PrimaryKey.Fingerprint)
	}
	return fmt.Sprintf("%X", e.PrimaryKey.Fingerprint)
}

// accepts reports whether a key or one of its subkeys can serve the role at a time.
func (r role) accepts(e *openpgp.Entity, at time.Time, legacy bool) bool {
	choose := e.SigningKey
	if r.encrypts {
		choose = e.EncryptionKey
	}
	k, ok := choose(at, config(at, legacy))
	return ok && (!r.private || isPresent(k.PrivateKey))
}

func (r role) renewal() string {
	if r.private {
		return "extend or replace it, and send the public key to the partner"
	}
	return "get the current key from its owner"
}

// objection says why accepts has failed, and what to do.
func (r role) objection(e *openpgp.Entity, now time.Time) string {
	if r.accepts(e, now, true) {
		return "it has an outdated algorithm or size; get a newer key, or set pgp.legacy_algorithms: true"
	}
	_, invalid := e.VerifyPrimaryKey(now, config(now, true))
	for i := range e.Subkeys {
		k := &e.Subkeys[i]
		binding, err := k.LatestValidBindingSignature(time.Time{}, nil)
		if invalid == nil && err == nil && binding.FlagSign != r.encrypts {
			_, invalid = k.Verify(now, config(now, true))
		}
	}
	switch {
	case errors.Is(invalid, pgperrors.ErrKeyRevoked):
		return "it is revoked; " + r.renewal()
	case errors.Is(invalid, pgperrors.ErrKeyExpired):
		return "it or its subkey has expired; " + r.renewal()
	case invalid != nil:
		return "it has no valid self-signature; check this machine's clock, or export the key again"
	case r.encrypts:
		return "it has no subkey for encryption; export the whole key"
	}
	return "it has no subkey for signing; add one"
}
