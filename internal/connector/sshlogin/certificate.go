package sshlogin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
)

// identities collects the keys that a login offers.
type identities struct {
	keys, certificates []ssh.Signer
	names              []string // for the message after a rejection
}

// addFile adds a key that was read from a file, and its certificate if there is one. Like ssh, it
// looks for that in FILE-cert.pub. An unusable certificate is skipped, since the key may work alone.
func (ids *identities) addFile(file string, key ssh.Signer) {
	ids.keys = append(ids.keys, key)
	ids.names = append(ids.names, file)
	if IsVariable(file) {
		return
	}

	name := strings.TrimPrefix(file, "file:") + "-cert.pub"
	certified, validity, err := readCertificate(name, key)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		ids.names = append(ids.names, fmt.Sprintf("%s (skipped: %v)", name, err))
	default:
		ids.certificates = append(ids.certificates, certified)
		ids.names = append(ids.names, name+validity)
	}
}

// method offers the certificates last. Servers limit the number of attempts, and a stale certificate
// must not use up those of a key that works.
func (ids *identities) method() ssh.AuthMethod {
	return ssh.PublicKeys(append(ids.keys, ids.certificates...)...)
}

// readCertificate returns a signer that presents the certificate in a file, and a remark on when it
// expires. Only the server's clock decides whether it has.
func readCertificate(file string, key ssh.Signer) (_ ssh.Signer, validity string, _ error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, "", err
	}

	public, _, _, _, err := ssh.ParseAuthorizedKey(data)
	certificate, ok := public.(*ssh.Certificate)
	if err != nil || !ok {
		return nil, "", errors.New("it is not an OpenSSH certificate")
	}

	signer, err := ssh.NewCertSigner(certificate, key)
	if err != nil {
		return nil, "", errors.New("it certifies another key")
	}

	if certificate.ValidBefore != ssh.CertTimeInfinity {
		validity = " (valid until " + time.Unix(int64(certificate.ValidBefore), 0).UTC().Format(time.RFC3339) + ")"
	}
	return signer, validity, nil
}
