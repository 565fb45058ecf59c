// Package sshlogin opens SSH connections, for SFTP and for bastions. It always checks the host key.
package sshlogin

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// Login is how to reach and trust a server. It holds references to secrets, never their values.
type Login struct {
	User, Host                    string // Host has a port
	KeyFile, Passphrase, Password string
	KnownHosts, HostKey           string
	Timeout                       time.Duration
	Legacy                        bool
	Secrets                       *Secrets
	// Prefix precedes the names of options in messages. Only those of SFTP include password and legacy_algorithms.
	Prefix string
}

// SFTP is the Prefix of that connector's options.
const SFTP = "sftp."

// ErrUnreachable marks the temporary errors of Dial. Any other needs different settings.
var ErrUnreachable = errors.New("the SSH server cannot be reached")

// refuse returns a refusal. Callers do not wrap a cause, since a missing key file must not look like a
// missing remote file.
func refuse(format string, args ...any) error { return stage.Refuse(advice.Errorf(format, args...)) }

// Dial connects, checks the host key and authenticates.
func (l Login) Dial(ctx context.Context) (*ssh.Client, error) {
	trust, algorithms, known, err := l.trust()
	if err != nil {
		return nil, refuse("read the known hosts: %v", err)
	}
	methods, tried, closeAgent, err := l.credentials()
	if err != nil {
		return nil, err
	}
	defer closeAgent()
	offered := l.algorithms()
	config := ssh.Config{KeyExchanges: offered.KeyExchanges, Ciphers: offered.Ciphers, MACs: offered.MACs}
	var untrusted error
	for { // a server has several host keys, and shows only the one that is negotiated
		var rejected ssh.PublicKey
		check := func(host string, remote net.Addr, key ssh.PublicKey) error {
			err := trust(host, remote, key)
			if err != nil {
				rejected = key
			}
			return err
		}
		client, err := l.handshake(ctx, &ssh.ClientConfig{Config: config, User: l.User, Auth: methods, HostKeyCallback: check, HostKeyAlgorithms: algorithms})
		mismatch, disagree := errors.AsType[*ssh.AlgorithmNegotiationError](err)
		switch {
		case err == nil:
			return client, nil
		case rejected == nil && disagree && untrusted != nil:
			return nil, untrusted
		case rejected == nil && disagree:
			return nil, l.incompatible(mismatch)
		case rejected == nil && strings.Contains(strings.ToLower(err.Error()), "authenticat"): // the library has no type for it
			return nil, l.rejected(tried, err)
		case rejected == nil:
			return nil, cause.Tag(fmt.Errorf("connect to %s: %v", l.Host, err), ErrUnreachable)
		case untrusted == nil:
			untrusted = l.untrusted(rejected, known)
		}
		algorithms = slices.DeleteFunc(algorithms, func(a string) bool { return keyType(a) == rejected.Type() })
		if !known || len(algorithms) == 0 {
			return nil, untrusted
		}
	}
}

func (l Login) rejected(tried string, err error) error {
	options := advice.Textf("%s", l.option("key_file"))
	if l.Prefix == SFTP {
		options = advice.Textf("%s or %s", options, l.option("password"))
	}
	return cause.Authentication.Mark(advice.Errorf("the server rejected the login of %s with %s; check the user, and set %s: %v", l.User, tried, options, err))
}

// option names an option in a message. Those of a bastion are parameters of the database's URL.
func (l Login) option(name string) advice.Setting {
	if l.Prefix == SFTP {
		return advice.ConnectorKey("sftp", name)
	}
	return advice.Verbatim(l.Prefix + name)
}

func (l Login) handshake(ctx context.Context, cfg *ssh.ClientConfig) (*ssh.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, l.Timeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", l.Host)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	conn, channels, requests, err := ssh.NewClientConn(socket, l.Host, cfg)
	if err != nil {
		return nil, errors.Join(ctx.Err(), err)
	}
	return ssh.NewClient(conn, channels, requests), nil
}

// keyType returns the type of the keys that sign with an algorithm.
var keyType = strings.NewReplacer(ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSA, ssh.KeyAlgoRSASHA256, ssh.KeyAlgoRSA).Replace

// trust returns the host key check, the algorithms in order of preference, and whether any key of
// the host is trusted.
func (l Login) trust() (check ssh.HostKeyCallback, algorithms []string, known bool, err error) {
	algorithms = l.algorithms().HostKeys
	if l.HostKey != "" {
		return func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if !strings.Contains(l.HostKey, ssh.FingerprintSHA256(key)) {
				return errors.New("unexpected host key")
			}
			return nil
		}, algorithms, true, nil
	}
	files := []string{l.KnownHosts}
	if l.KnownHosts == "" {
		system, _ := filepath.Glob("/etc/ssh/ssh_known_hosts") // the pattern is valid
		files = append(userFiles("known_hosts"), system...)
	}
	if check, err = knownhosts.New(files...); err != nil {
		return nil, nil, false, err
	}
	// The error for a key that nobody has lists the host's known keys.
	nobody, _, _, _, err := ssh.ParseAuthorizedKey([]byte("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + strings.Repeat("A", 43)))
	if err != nil {
		return nil, nil, false, err
	}
	var preferred []string
	if mismatch, ok := errors.AsType[*knownhosts.KeyError](check(l.Host, &net.TCPAddr{}, nobody)); ok {
		for _, a := range algorithms {
			if slices.ContainsFunc(mismatch.Want, func(k knownhosts.KnownKey) bool { return k.Key.Type() == keyType(a) }) {
				preferred = append(preferred, a)
			}
		}
	}
	return check, append(preferred, algorithms...), len(preferred) > 0, nil
}

func (l Login) untrusted(key ssh.PublicKey, known bool) error {
	problem := "is unknown"
	if known {
		problem = "is not the trusted one, so the key has changed or the connection is being intercepted"
	}

	fingerprint := ssh.FingerprintSHA256(key)
	option := advice.Textf("the option %shost_key=%s", l.Prefix, fingerprint)
	if l.Prefix == SFTP {
		option = advice.Textf("%s", advice.ConnectorValue("sftp", "host_key", fingerprint))
	}
	if l.KnownHosts != "" { // a job cannot have both
		option = advice.Textf("%s in place of %s", option, l.option("known_hosts"))
	}

	return refuse("the %s host key of %s %s. Only if the server's owner confirms its fingerprint, trust it with %s",
		key.Type(), l.Host, problem, option)
}

// userFiles returns the files in ~/.ssh that match a pattern.
func userFiles(pattern string) (files []string) {
	home, err := os.UserHomeDir()
	if err != nil {
		return nil
	}
	entries, _ := os.ReadDir(filepath.Join(home, ".ssh")) // it need not exist
	for _, e := range entries {
		if match, _ := filepath.Match(pattern, e.Name()); match && filepath.Ext(e.Name()) != ".pub" {
			files = append(files, filepath.Join(home, ".ssh", e.Name()))
		}
	}
	return files
}

// credentials returns the authentication methods and their description. Servers lock accounts after
// a few failures, so the default keys are offered only if no credential is configured.
func (l Login) credentials() (methods []ssh.AuthMethod, tried string, closeAgent func(), err error) {
	var ids identities
	closeAgent = func() {}
	// The reference is journaled, and an unset name may be the passphrase itself, as from env:$PASS.
	// SFTP has been released with a passphrase that is read only if a key needs it.
	if l.Passphrase != "" && l.Prefix != SFTP {
		if _, err := l.Secrets.read(l.Passphrase); err != nil {
			return nil, "", nil, refuse("%skey_passphrase: %v", l.Prefix, err)
		}
	}
	if l.KeyFile != "" {
		signer, err := l.readKey(l.KeyFile)
		if err != nil {
			return nil, "", nil, refuse("%skey_file: %v", l.Prefix, err)
		}
		ids.addFile(l.KeyFile, signer)
	} else if l.Password == "" {
		ids, closeAgent = l.defaultKeys()
	}
	methods = append(methods, ids.method())
	names := ids.names
	if l.Password != "" {
		password, err := l.Secrets.read(l.Password)
		if err != nil {
			return nil, "", nil, refuse("%spassword: %v", l.Prefix, err)
		}
		methods = append(methods, passwordMethods(password)...)
		names = append(names, "the password from "+l.Password)
	}
	if len(names) == 0 {
		names = []string{"no key, since neither ~/.ssh nor ssh-agent has one"}
	}
	return methods, strings.Join(names, ", "), closeAgent, nil
}

func (l Login) defaultKeys() (ids identities, closeAgent func()) {
	for _, file := range userFiles("id_*") {
		if signer, err := l.readKey(file); err != nil { // the agent may have it
			ids.names = append(ids.names, fmt.Sprintf("%s (skipped: %v)", file, err))
		} else {
			ids.addFile(file, signer)
		}
	}
	socket, err := net.Dial("unix", os.Getenv("SSH_AUTH_SOCK"))
	if err != nil {
		return ids, func() {}
	}
	_ = socket.SetDeadline(time.Now().Add(l.Timeout)) // the connection is open
	inAgent, _ := agent.NewClient(socket).Signers()   // the description shows that there are none
	ids.keys = append(ids.keys, inAgent...)
	ids.names = append(ids.names, fmt.Sprintf("ssh-agent (%d keys)", len(inAgent)))
	return ids, func() { _ = socket.Close() }
}

func (l Login) readKey(file string) (ssh.Signer, error) {
	data, err := l.Secrets.read(file)
	if err != nil {
		return nil, err
	}
	if block, _ := pem.Decode([]byte(data)); block == nil {
		return nil, errors.New(`no key found; expected a private key in OpenSSH or PEM format, with real line breaks rather than spaces or \n`)
	}
	signer, err := ssh.ParsePrivateKey([]byte(data))
	if _, encrypted := errors.AsType[*ssh.PassphraseMissingError](err); !encrypted {
		return signer, err
	}
	if l.Passphrase == "" {
		return nil, fmt.Errorf("the key is encrypted; set %skey_passphrase", l.Prefix)
	}
	passphrase, err := l.Secrets.read(l.Passphrase)
	if err != nil {
		return nil, fmt.Errorf("%skey_passphrase: %w", l.Prefix, err)
	}
	return ssh.ParsePrivateKeyWithPassphrase([]byte(data), []byte(passphrase))
}

// passwordMethods also answers a password prompt, which is all that some servers offer.
func passwordMethods(password string) []ssh.AuthMethod {
	return []ssh.AuthMethod{ssh.Password(password), ssh.KeyboardInteractive(func(_, _ string, questions []string, _ []bool) ([]string, error) {
		if len(questions) > 1 {
			return nil, errors.New("authentication needs more than a password")
		}
		return slices.Repeat([]string{password}, len(questions)), nil
	})}
}
