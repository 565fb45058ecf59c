//go:build integration

package sftp_test

import (
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func (p *partner) inbox() harness.InboxStore {
	store := harness.InboxStore{URL: p.URL, Write: p.Write, Files: func() map[string][]byte { return p.Files("") }}
	for name, value := range p.Options {
		store.Flags = append(store.Flags, "--set", "source.sftp."+name+"="+value)
	}
	return store
}

func TestInbox(t *testing.T) {
	for _, server := range []string{"OPENSSH", "PROFTPD", "RCLONE"} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, server, "", false)
			p.RunInbox(p.inbox(), p.call)
		})
	}
}

func TestKillInbox(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.KillInbox(p.inbox())
}
