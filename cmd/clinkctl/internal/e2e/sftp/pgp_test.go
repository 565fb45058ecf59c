//go:build integration

package sftp_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/pgp"
	"github.com/clinkctl/clinkctl/internal/testenv/gnupg"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
	"github.com/clinkctl/clinkctl/runstate"
)

func newKeys(t *testing.T) gnupg.Home {
	keys := gnupg.New(t)
	keys.Generate("partner", gnupg.Curve25519, "")
	keys.Generate("ours", gnupg.Curve25519, "")
	return keys
}

// newEncryptingPartner has a job that encrypts to the key in $RECIPIENT.
func newEncryptingPartner(t *testing.T, keys gnupg.Home) *partner {
	p := newPartner(t, "OPENSSH", "", false)
	p.WriteFile("job.yaml", strings.Replace(p.ReadFile("job.yaml"), "sftp: {", `pgp: {encrypt_to: "env:RECIPIENT", sign_with: "env:OUR_KEY"}, sftp: {`, 1))
	p.useKey("RECIPIENT", keys.Path("partner.asc"))
	p.useKey("OUR_KEY", keys.Path("ours.key"))
	return p
}

func (p *partner) useKey(variable, file string) {
	key, err := os.ReadFile(file)
	must(p.T, err)
	p.Env[variable] = string(key)
}

// killAtRequest runs the job until its modification with the given number, and reports whether it got there.
func (p *partner) killAtRequest(at int, sends bool) bool {
	p.Env["KILL_AT"], p.Env["KILL_SENDS"] = strconv.Itoa(at), fmt.Sprint(sends)
	return p.Wait(p.Start("clinkctl-victim", "run", p.job, "--key", "k")).Code == -1
}

func (p *partner) assertDecrypted(keys gnupg.Home) {
	p.T.Helper()
	p.collect()
	for name, copies := range p.collected {
		for i := 0; i < len(copies) && !strings.HasPrefix(name, "_"); i++ {
			copies[i] = string(keys.Run([]byte(copies[i]), "--decrypt"))
		}
	}
	p.assertRows(1)
}

func TestKillEncrypted(t *testing.T) {
	keys := newKeys(t)
	var total atomic.Int64
	first := newEncryptingPartner(t, keys)
	first.Call(intercepting(func(r sftptest.Request, send func() error) error {
		if r.Modifies() {
			total.Add(1)
		}
		return send()
	}), "run", first.job, "--key", "k", "--set", "sinks.0.pgp.encrypt_to="+keys.Path("partner.asc"), "--set", "sinks.0.pgp.sign_with="+keys.Path("ours.key")).Exits(0, "")
	random := rand.New(rand.NewPCG(1, 1))
	keyless := 0
	n := int(total.Load())
	rounds := max(*kills, 6)
	for round := range rounds {
		p := newEncryptingPartner(t, keys)
		at := 1 + (round*n+random.IntN(n))/rounds
		if !p.killAtRequest(at, random.IntN(3) > 0) {
			t.Fatalf("not killed at %d", at)
		}
		if found, _ := exec.Command("grep", "-rlE", "name-[0-9]|PRIVATE KEY", p.Local, p.Path("state")).Output(); len(found) > 0 {
			t.Fatalf("killed at %d, these have plaintext: %s", at, found)
		}
		if len(p.RunDirs()) > 0 && p.State().Decision == runstate.Commit {
			p.Env["RECIPIENT"], p.Env["OUR_KEY"] = "", ""
			keyless++
		}
		if random.IntN(3) == 0 {
			p.LoseState()
		}
		p.Wait(p.Start("clinkctl", "run", p.job, "--key", "k")).Exits(0, "")
		p.assertDecrypted(keys)
	}
	t.Logf("%d kills, %d finished without keys", rounds, keyless)
	if keyless == 0 {
		t.Error("no run was killed after its decision")
	}
}

// killWhen returns a partner whose run was killed as early as possible in a state.
func killWhen(t *testing.T, keys gnupg.Home, reached func(*runstate.State) bool) *partner {
	for at := 1; ; at++ {
		p := newEncryptingPartner(t, keys)
		if !p.killAtRequest(at, false) {
			t.Fatal("the run has ended")
		}
		if len(p.RunDirs()) > 0 && reached(p.State()) {
			return p
		}
	}
}

func TestRunNeverMixesKeys(t *testing.T) {
	t.Parallel()
	keys := newKeys(t)
	p := killWhen(t, keys, func(s *runstate.State) bool { return len(s.Attempts) > 0 })
	p.Env["RECIPIENT"] = ""
	p.Wait(p.Start("clinkctl", "resume")).Exits(3, p.ResumeCommand()).Says("pgp.encrypt_to")
	p.useKey("RECIPIENT", keys.Path("ours.asc"))
	p.Wait(p.Start("clinkctl", "resume")).Exits(64, "").Says("keys have changed")
	p.Wait(p.Start("clinkctl", "run", p.job, "--key", "k")).Exits(0, "")
	p.assertDecrypted(keys)
}

func TestEncryptingJobAbortsItsPlainRun(t *testing.T) {
	t.Parallel()
	keys := newKeys(t)
	p := newEncryptingPartner(t, keys)
	encrypting := p.ReadFile("job.yaml")
	p.writeJob("")
	for at := 1; len(p.RunDirs()) == 0; at++ {
		p.killAtRequest(at, false)
	}
	p.WriteFile("job.yaml", encrypting)
	p.Wait(p.Start("clinkctl", "run", p.job, "--key", "next")).Exits(4, "").Says("the job now encrypts")
	p.assertDecrypted(keys)
	check := func() harness.Result { return p.Wait(p.Start("clinkctl", "status", "--check", "--failed-keys", p.job)) }
	check().Exits(4, "clinkctl status "+p.job).Prints("never committed: orders k")
	p.Wait(p.Start("clinkctl", "history", "orders")).Exits(0, "").Prints("the job now encrypts")
	p.Wait(p.Start("clinkctl", "run", p.job, "--key", "k", "--set", "on_existing=add")).Exits(0, "")
	check().Exits(0, "")
}

func TestDecidedRunOfAnEditedJobIsResumed(t *testing.T) {
	t.Parallel()
	keys := newKeys(t)
	p := killWhen(t, keys, func(s *runstate.State) bool { return s.Decision == runstate.Commit })
	p.writeJob("")
	p.Wait(p.Start("clinkctl", "run", p.job, "--key", "k")).Exits(64, "").Says("finished with its own settings")
	p.assertDecrypted(keys)
}

func TestLostMessageIsRebuilt(t *testing.T) {
	t.Parallel()
	keys := newKeys(t)
	p := killWhen(t, keys, func(s *runstate.State) bool { return s.Decision == runstate.Commit })
	for name, data := range p.Files("") {
		if pgp.IsEncrypted(data) {
			must(t, os.Remove(p.Local+"/"+name))
		}
	}
	p.Wait(p.Start("clinkctl", "resume", p.Token(), "--rebuild")).Exits(0, "")
	p.assertDecrypted(keys)
}
