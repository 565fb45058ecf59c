// Package gnupg makes OpenPGP keys with GnuPG, for tests.
package gnupg

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Home is a GnuPG directory. It also has each key as NAME.asc, and its private form as NAME.key.
type Home struct {
	Dir string
	t   testing.TB
}

// New returns a directory without keys. Its agent ends with the test.
func New(t testing.TB) Home {
	dir, err := os.MkdirTemp("", "gpg") // the path of the agent's socket must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = exec.Command("gpgconf", "--homedir", dir, "--kill", "all").Run() // it also ends when its socket is removed
		_ = os.RemoveAll(dir)
	})
	h := Home{dir, t}
	h.write("gpg.conf", []byte("batch\nyes\ntrust-model always\npinentry-mode loopback\ndisable-dirmngr\n"))
	h.write("gpg-agent.conf", []byte("s2k-count 65536\n"))
	return h
}

// Path returns the path of a file in the directory.
func (h Home) Path(name string) string { return filepath.Join(h.Dir, name) }

func (h Home) write(name string, data []byte) {
	if err := os.WriteFile(h.Path(name), data, 0o600); err != nil {
		h.t.Fatal(err)
	}
}

// Run runs gpg and returns its output.
func (h Home) Run(input []byte, args ...string) []byte {
	h.t.Helper()
	cmd := exec.Command("gpg", append([]string{"--homedir", h.Dir}, args...)...)
	var messages bytes.Buffer
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &messages
	out, err := cmd.Output()
	if err != nil {
		h.t.Fatalf("gpg %q: %v: %s", args, err, &messages)
	}
	return out
}

// The parameters of Generate for the kinds of keys.
const (
	Curve25519 = "Key-Type: eddsa\nKey-Curve: ed25519\nKey-Usage: sign\nSubkey-Type: ecdh\nSubkey-Curve: cv25519\n"
	RSA        = "Key-Type: RSA\nKey-Length: 2048\nKey-Usage: sign\nSubkey-Type: RSA\nSubkey-Length: 2048\nSubkey-Usage: encrypt\n"
	DSA        = "Key-Type: DSA\nKey-Length: 1024\nSubkey-Type: ELG-E\nSubkey-Length: 1024\n"
)

// Generate makes the key NAME@example.com from the parameters of gpg --generate-key. The passphrase may be "".
func (h Home) Generate(name, parameters, passphrase string) {
	h.t.Helper()
	protection := "%no-protection\n"
	if passphrase != "" {
		protection = "Passphrase: " + passphrase + "\n"
	}
	h.Run([]byte(parameters+"Name-Email: "+name+"@example.com\n"+protection), "--generate-key")
	h.Export(name, passphrase)
}

// Export writes the files of a key.
func (h Home) Export(name, passphrase string) {
	h.t.Helper()
	id := "<" + name + "@example.com>"
	h.write(name+".asc", h.Run(nil, "--armor", "--export", id))
	h.write(name+".key", h.Run(nil, "--passphrase", passphrase, "--armor", "--export-secret-keys", id))
}
