//go:build integration

package sftp_test

import (
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// login exports with only the given options, in a process that has the workspace for its home.
func (p *partner) login(key string, options ...string) harness.Result {
	args := []string{"run", "--from", p.Path("orders.csv"), "--to", p.URL + "/{key}.csv", "--key", key}
	for _, option := range options {
		args = append(args, "--set", "sinks.0.sftp."+option)
	}
	return p.Wait(p.Start("clinkctl", args...))
}

func (p *partner) trust(key ssh.PublicKey) {
	must(p.T, os.MkdirAll(p.Path(".ssh"), 0o700))
	host := regexp.MustCompile(`@([^/]+)`).FindStringSubmatch(p.URL)[1]
	p.WriteFile(".ssh/known_hosts", knownhosts.Line([]string{knownhosts.HashHostname(knownhosts.Normalize(host))}, key)+"\n")
}

func TestHostKeys(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	key := "key_file=" + p.KeyFile
	suggested := regexp.MustCompile(`--set sinks\.0\.sftp\.(host_key=\S+)`).FindStringSubmatch(p.login("1", key).Exits(64, "").Says("is unknown", p.HostKey).Err)
	p.login("1", key, suggested[1]).Exits(0, "")

	data, err := os.ReadFile(p.KeyFile + ".pub")
	must(t, err)
	other, _, _, _, err := ssh.ParseAuthorizedKey(data)
	must(t, err)
	p.login("2", key, "host_key="+ssh.FingerprintSHA256(other)).Exits(64, "").Says("is not the trusted one")
	p.login("2", key, fmt.Sprintf("host_key=%s, %s", ssh.FingerprintSHA256(other), ssh.FingerprintSHA256(sftptest.HostKey(t, "rsa")))).Exits(0, "")
	p.trust(other)
	p.login("3", key).Exits(64, "").Says("is not the trusted one", p.HostKey)
	p.trust(sftptest.HostKey(t, "ecdsa"))
	p.login("3", key).Exits(0, "")
	p.login("4", key, "known_hosts="+p.Path("missing")).Exits(64, "").Says("missing")
	p.assertRows(3)
}

func TestKeys(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.trust(sftptest.HostKey(t, "ed25519"))
	p.login("1").Exits(1, "").Says("rejected the login", "no key")
	p.login("1", "key_file="+p.Path("missing")).Exits(64, "").Says("sftp.key_file")

	plain, err := os.ReadFile(p.KeyFile)
	must(t, err)
	p.WriteFile(".ssh/id_work", string(plain))
	p.login("1").Exits(0, "")

	p.Env["SSH_AUTH_SOCK"] = sftptest.Path(filepath.Base(p.Local) + ".sock")
	agent := exec.CommandContext(t.Context(), "ssh-agent", "-D", "-a", p.Env["SSH_AUTH_SOCK"])
	must(t, agent.Start())
	t.Cleanup(func() { _ = agent.Wait() })
	harness.Eventually(t, func() (bool, string) {
		r := p.Wait(p.Start("ssh-add", p.Path(".ssh/id_work")))
		return r.Code == 0, r.Err
	})
	key, err := ssh.ParseRawPrivateKey(plain)
	must(t, err)
	encrypted, err := ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte("open sesame"))
	must(t, err)
	p.WriteFile(".ssh/id_work", string(pem.EncodeToMemory(encrypted)))
	p.login("2").Exits(0, "")

	p.Env["SSH_AUTH_SOCK"], p.Env["PHRASE"] = "", "open sesame"
	p.login("3").Exits(1, "").Says("set sftp.key_passphrase")
	p.login("3", "key_passphrase=env:PHRASE").Exits(0, "")
	p.assertRows(3)
}

func TestPasswords(t *testing.T) {
	t.Parallel()
	const secret = "test-secret"
	p := newPartner(t, "RCLONE", "", false)
	p.trust(sftptest.HostKey(t, "ed25519"))
	p.Env["RIGHT"], p.Env["WRONG"] = secret, secret+"s"
	p.WriteFile("password", secret+"\n")
	results := []harness.Result{
		p.login("1", "password=env:WRONG").Exits(1, "").Says("rejected the login"),
		p.login("1", "password=env:"+secret).Exits(64, "").Says("sftp.password: the environment variable is not set"),
		p.login("1", "password="+secret).Exits(64, ""),
		p.call("run", "--from", p.Path("orders.csv"), "--to", strings.Replace(p.URL, "@", ":"+secret+"@", 1)).Exits(64, "").Says("without a password"),
		p.login("1", "password=env:RIGHT").Exits(0, ""),
		p.login("2", "password=file:"+p.Path("password")).Exits(0, ""),
	}
	texts := []string{fmt.Sprintf("%s", p.Files(""))}
	for _, r := range results {
		texts = append(texts, r.Out+r.Err)
	}
	must(t, filepath.WalkDir(p.Path("state"), func(name string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(name) // directories have no text
		texts = append(texts, string(data))
		return err
	}))
	for _, text := range texts {
		if strings.Contains(text, secret) {
			t.Errorf("the password is in %.200q", text)
		}
	}
	p.assertRows(2)
}

func TestCertificates(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.trust(sftptest.HostKey(t, "ed25519"))
	user := regexp.MustCompile(`//([^@]+)`).FindStringSubmatch(p.URL)[1]
	keygen := func(args ...string) { p.Wait(p.Start("ssh-keygen", args...)).Exits(0, "") }

	// The server accepts this key, and the certificates that it signs.
	authorized := p.Path("authorized")
	for _, suffix := range []string{"", ".pub"} {
		data, err := os.ReadFile(p.KeyFile + suffix)
		must(t, err)
		must(t, os.WriteFile(authorized+suffix, data, 0o600))
	}
	certify := func(key, validity string) {
		keygen("-s", authorized, "-I", "test", "-n", user, "-V", validity, key+".pub")
	}
	const current, expired = "-5m:+1h", "20200101:20200115"

	for _, kind := range []string{"ed25519", "rsa"} {
		key := p.Path(".ssh/id_" + kind)
		keygen("-N", "", "-t", kind, "-f", key)
		p.login(kind, "key_file="+key).Exits(1, "").Says("rejected the login")
		certify(key, expired)
		p.login(kind, "key_file="+key).Exits(1, "").Says("-cert.pub (valid until 2020-01-")
		certify(key, current)
		p.login(kind, "key_file="+key).Exits(0, "")
	}
	p.login("default").Exits(0, "")

	// A key that works alone still does beside an unusable certificate.
	certify(authorized, expired)
	for name, certificate := range map[string]string{
		"expired": p.ReadFile("authorized-cert.pub"),
		"foreign": p.ReadFile(".ssh/id_rsa-cert.pub"),
		"damaged": "not a certificate",
	} {
		p.WriteFile("authorized-cert.pub", certificate)
		p.login(name, "key_file="+authorized).Exits(0, "")
	}
	p.assertRows(6)
}
