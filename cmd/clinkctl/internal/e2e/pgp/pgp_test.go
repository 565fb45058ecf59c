//go:build integration

// Package pgp_test exchanges files with GnuPG.
package pgp_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/gnupg"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

// TestScripts has the keys in keys/. The partners are rsa and curve, and the job's own key is ours.
func TestScripts(t *testing.T) {
	keys := gnupg.New(t)
	keys.Generate("rsa", gnupg.RSA, "")
	keys.Generate("curve", gnupg.Curve25519, "")
	keys.Generate("ours", gnupg.Curve25519, "")
	keys.Generate("locked", gnupg.Curve25519, "open sesame")
	keys.Generate("dsa", gnupg.DSA, "")
	keys.Generate("expiring", gnupg.Curve25519+"Expire-Date: 10d\n", "")
	keys.Generate("expired", gnupg.Curve25519+"Creation-Date: 20200101T000000\nExpire-Date: 1y\n", "")
	keys.Generate("revoked", gnupg.Curve25519, "")
	keys.Run([]byte("revkey\ny\n0\n\ny\nsave\n"), "--command-fd=0", "--no-tty", "--edit-key", "<revoked@example.com>")
	keys.Export("revoked", "")
	harness.RunScripts(t, testscript.Params{Dir: "testdata", Setup: func(env *testscript.Env) error {
		own, err := os.ReadFile(keys.Path("ours.key"))
		env.Setenv("OUR_KEY", string(own))
		env.Setenv("GNUPGHOME", keys.Dir)
		return errors.Join(err, os.Symlink(keys.Dir, filepath.Join(env.WorkDir, "keys")))
	}})
}

func newWorkspace(t *testing.T) (*harness.Workspace, gnupg.Home) {
	keys := gnupg.New(t)
	keys.Generate("ours", gnupg.Curve25519, "")
	return harness.NewWorkspace(t), keys
}

// peak runs a command, and returns its result and its greatest resident size in MiB.
func peak(w *harness.Workspace, args ...string) (harness.Result, int64) {
	p := w.Start("clinkctl", args...)
	r := w.Wait(p)
	return r, p.Cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss >> 10
}

func TestMemoryDoesNotGrowWithTheFile(t *testing.T) {
	w, keys := newWorkspace(t)
	var peaks [2][2]int64
	block := []byte(strings.Repeat(strings.Repeat("x", 1023)+"\n", 1024))
	for i, mib := range []int{32, 192} {
		f, err := os.Create(w.Path("in.txt"))
		for n := 0; n < mib && err == nil; n++ {
			_, err = f.Write(block)
		}
		if err != nil || f.Close() != nil {
			t.Fatal(err)
		}
		message := w.Path(fmt.Sprint(mib, ".txt.pgp"))
		var r harness.Result
		r, peaks[i][0] = peak(w, "run", "--from", w.Path("in.txt"), "--to", message, "--set", "sinks.0.pgp.encrypt_to="+keys.Path("ours.asc"))
		r.Exits(0, "")
		r, peaks[i][1] = peak(w, "run", "--from", message, "--to", w.Path(fmt.Sprint(mib, ".txt")), "--set", "source.pgp.decrypt_with="+keys.Path("ours.key"))
		r.Exits(0, "")
	}
	if peaks[1][0] > peaks[0][0]+32 || peaks[1][1] > peaks[0][1]+32 {
		t.Errorf("the peaks of encrypting and decrypting 32 and 192 MiB are %v MiB", peaks)
	}
}

func TestExpandingMessageMeetsTheRecordLimit(t *testing.T) {
	w, keys := newWorkspace(t)
	message := keys.Run(append([]byte("id\n1\n"), bytes.Repeat([]byte("x"), 100<<20)...), "-z", "1", "--encrypt", "-r", "ours@example.com")
	w.WriteFile("in.csv.pgp", string(message))
	w.Wait(w.Start("clinkctl", "run", "--from", w.Path("in.csv.pgp"), "--to", w.Path("out")+"/", "--set", "source.pgp.decrypt_with="+keys.Path("ours.key"))).
		Exits(65, "").Says("in.csv.pgp", "longer than 67108864 bytes")
}

// Whichever byte is changed or cut, no checkpoint may be published.
func TestDamageCommitsNothing(t *testing.T) {
	w, keys := newWorkspace(t)
	w.WriteSource(20_000, 1000, 20)
	message := keys.Run([]byte(w.ReadFile("orders.csv")), "-z", "0", "--sign", "--encrypt", "-r", "ours@example.com")
	for at := len(message) - 1; at > 0; at = at * 2 / 3 {
		changed := bytes.Clone(message)
		changed[at] ^= 4
		for i, damaged := range [][]byte{changed, message[:at]} {
			w.WriteFile("in.csv.pgp", string(damaged))
			w.Wait(w.Start("clinkctl", "run", "--from", w.Path("in.csv.pgp"), "--to", w.Path("out")+"/", "--key", fmt.Sprint(at, "-", i), "--format", "parquet",
				"--commit", []string{"checkpoint", "run"}[at%2], "--checkpoint-rows", "1000", "--on-bad-row", "reject", "--rejects-to", w.Path("rejects"),
				"--set", "source.pgp.decrypt_with="+keys.Path("ours.key"))).Exits(65, "").Says("in.csv.pgp")
			if published, _ := filepath.Glob(w.Path("*/sub*")); len(published) > 0 {
				t.Fatalf("with damage at byte %d of %d, these were published: %q", at, len(message), published)
			}
		}
	}
}

func TestTemporaryCopyIsBounded(t *testing.T) {
	w, keys := newWorkspace(t)
	for _, c := range []struct{ name, start, want string }{
		{"a.parquet.pgp", "", "does not have the format parquet"},
		{"a.xlsx.pgp", "", "does not have the format xlsx"},
		{"b.parquet.pgp", "PAR1", "the message expands to more than"},
		{"b.xlsx.pgp", "PK\x03\x04", "the message expands to more than"},
	} {
		message := keys.Run(append([]byte(c.start), make([]byte, 32<<20)...), "--encrypt", "-r", "ours@example.com")
		w.WriteFile(c.name, string(message))
		w.Wait(w.Start("clinkctl", "run", "--from", w.Path(c.name), "--to", w.Path("out")+"/", "--set", "source.pgp.decrypt_with="+keys.Path("ours.key"))).
			Exits(65, "").Says(c.name, c.want)
	}
}

func TestOtherKindsOfMessagesAreNamed(t *testing.T) {
	w, keys := newWorkspace(t)
	w.WriteSource(20_000, 1000, 20)
	const symmetric = "--symmetric --pinentry-mode loopback --passphrase secret --s2k-count 65536"

	for options, want := range map[string]string{
		"--sign": "signed, but not encrypted", "--sign --armor": "signed, but not encrypted",
		"--sign -z 0": "signed, but not encrypted", "--clearsign": "signed, but not encrypted",
		symmetric: "encrypted with a passphrase", symmetric + " --armor": "encrypted with a passphrase",
	} {
		w.WriteFile("in.csv.pgp", string(keys.Run([]byte(w.ReadFile("orders.csv")), strings.Fields(options)...)))
		run := []string{"run", "--from", w.Path("in.csv.pgp"), "--from-format", "csv", "--to", w.Path("out") + "/"}

		w.Wait(w.Start("clinkctl", run...)).Exits(65, "").Says(want)
		w.Wait(w.Start("clinkctl", append(run, "--set", "source.pgp.decrypt_with="+keys.Path("ours.key"))...)).Exits(65, "").Says(want)
	}
}
