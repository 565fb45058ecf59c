package sshlogin

import (
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// algorithms returns what a login offers, in order of preference. Three SHA-1 algorithms need no
// option, because existing jobs rely on them.
func (l Login) algorithms() ssh.Algorithms {
	weak := ssh.Algorithms{KeyExchanges: []string{ssh.InsecureKeyExchangeDH14SHA1}, MACs: []string{ssh.InsecureHMACSHA196}, HostKeys: []string{ssh.KeyAlgoRSA}}
	if l.Legacy {
		weak = ssh.InsecureAlgorithms()
	}
	secure := ssh.SupportedAlgorithms()
	return ssh.Algorithms{
		KeyExchanges: slices.Concat(secure.KeyExchanges, weak.KeyExchanges),
		Ciphers:      slices.Concat(secure.Ciphers, weak.Ciphers),
		MACs:         slices.Concat(secure.MACs, weak.MACs),
		HostKeys:     slices.Concat([]string{ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoRSASHA512}, secure.HostKeys, weak.HostKeys),
	}
}

// incompatible names the legacy option only if it would help.
func (l Login) incompatible(e *ssh.AlgorithmNegotiationError) error {
	fix := advice.Plain("ask its owner to enable one of " + strings.Join(e.SupportedAlgorithms, ", "))
	weak := ssh.InsecureAlgorithms()
	for _, name := range slices.Concat(weak.KeyExchanges, weak.Ciphers, weak.MACs, weak.HostKeys) {
		if l.Prefix == SFTP && slices.Contains(e.RequestedAlgorithms, name) {
			fix = advice.Textf("ask its owner for a secure one, or accept weak algorithms with %s",
				advice.ConnectorValue("sftp", "legacy_algorithms", "true"))
		}
	}
	return refuse("no common algorithm for the %s: %s offers only %s; %s", e.What, l.Host, strings.Join(e.RequestedAlgorithms, ", "), fix)
}
