package pgp

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/ProtonMail/go-crypto/openpgp/armor"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	openpgp "github.com/ProtonMail/go-crypto/openpgp/v2"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
)

// keyRing is serialized keys, with their private parts unlocked. Each message parses its own copy,
// because the library modifies the keys that it uses.
type keyRing []byte

func (r keyRing) entities() (openpgp.EntityList, error) {
	if len(r) == 0 {
		return nil, nil
	}
	return openpgp.ReadKeyRing(bytes.NewReader(r))
}

// A role is a setting that names keys.
type role struct {
	setting  string
	private  bool // it needs their private parts
	encrypts bool // false if it signs
	reads    bool // any one of them will do for a message
}

var (
	encryptTo   = role{setting: "encrypt_to", encrypts: true}
	signWith    = role{setting: "sign_with", private: true}
	decryptWith = role{setting: "decrypt_with", private: true, encrypts: true, reads: true}
	signedBy    = role{setting: "signed_by", reads: true}
)

// load reads the keys of a role.
func (s *Settings) load(r role, references []string) (all keyRing, _ error) {
	for _, reference := range references {
		ring, err := s.loadOne(r, reference)
		if err != nil {
			return nil, fmt.Errorf("pgp.%s %s: %w", r.setting, strings.TrimPrefix(secret.Display(reference), "file:"), err)
		}
		all = append(all, ring...)
	}
	return all, nil
}

// unlocked caches the results of unlock, by the hash of its arguments. A passphrase is slow to apply on
// purpose, and a job of many tables would apply it for each.
var unlocked sync.Map

func (s *Settings) loadOne(r role, reference string) (keyRing, error) {
	data, err := readSecret(reference)
	if err != nil {
		return nil, err
	}
	if !r.private {
		return publicKeys(data)
	}
	var passphrases [][]byte
	for _, reference := range s.Passphrases {
		passphrase, err := readSecret(reference)
		if err != nil {
			return nil, fmt.Errorf("key_passphrase: %w", err)
		}
		passphrases = append(passphrases, bytes.TrimRight(passphrase, "\r\n"))
	}
	id := sha256.Sum256(fmt.Appendf(nil, "%q %q", data, passphrases))
	if ring, ok := unlocked.Load(id); ok {
		return ring.(keyRing), nil
	}
	ring, err := unlock(data, passphrases)
	if err == nil {
		unlocked.Store(id, ring)
	}
	return ring, err
}

func readSecret(reference string) ([]byte, error) {
	data, err := secret.Read(reference)
	if failure, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, cause.Unequipped(fmt.Errorf("cannot read the file: %w", failure.Err))
	}
	return data, err
}

// parseKeys reads binary keys, or any number of armored blocks. The library's errors are dropped,
// since they may quote the input.
func parseKeys(data []byte) (all openpgp.EntityList, _ error) {
	invalid := errors.New("it holds no OpenPGP key that can be read; export one with gpg --armor --export, or --export-secret-keys for a private key")
	if len(data) > 0 && data[0]&0x80 != 0 && !bytes.Contains(data, []byte(armorStart)) {
		all, _ = openpgp.ReadKeyRing(bytes.NewReader(data))
		if len(all) == 0 {
			return nil, invalid
		}
		return all, nil
	}
	for _, text := range bytes.Split(data, []byte(armorStart))[1:] {
		block, err := armor.Decode(bytes.NewReader(slices.Concat([]byte(armorStart), text)))
		if err != nil {
			return nil, invalid
		}
		keys, err := openpgp.ReadKeyRing(block.Body)
		if err != nil {
			return nil, invalid
		}
		all = append(all, keys...)
	}
	if len(all) == 0 {
		return nil, invalid
	}
	return all, nil
}

func publicKeys(data []byte) (keyRing, error) {
	all, err := parseKeys(data)
	var ring bytes.Buffer
	for _, e := range all {
		err = errors.Join(err, e.Serialize(&ring))
	}
	return ring.Bytes(), err
}

func unlock(data []byte, passphrases [][]byte) (keyRing, error) {
	all, err := parseKeys(data)
	if err != nil {
		return nil, err
	}
	var ring bytes.Buffer
	for _, e := range all {
		if e.PrivateKey == nil {
			continue // such as the public block beside a private one
		}
		unlocks := func(passphrase []byte) bool { return e.DecryptPrivateKeys(passphrase) == nil }
		switch {
		case passphrases == nil && !unlocks(nil):
			return nil, errors.New("the key is locked; set pgp.key_passphrase to env:NAME or file:/path")
		case passphrases != nil && !slices.ContainsFunc(passphrases, unlocks):
			return nil, errors.New("pgp.key_passphrase does not unlock the key; correct the passphrase")
		}
		e.Subkeys = slices.DeleteFunc(e.Subkeys, func(k openpgp.Subkey) bool { return !isPresent(k.PrivateKey) })
		if err := e.SerializePrivateWithoutSigning(&ring, nil); err != nil {
			return nil, err
		}
	}
	if ring.Len() == 0 {
		return nil, errors.New("it holds only a public key; export the private one with gpg --armor --export-secret-keys")
	}
	return ring.Bytes(), nil
}

// isPresent reports whether a private key is more than the stub of one that is offline or on a card.
func isPresent(k *packet.PrivateKey) bool { return k != nil && !k.Dummy() }
