//go:build integration

package sftp_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// assertDeliveryCost exports a key, which must take one login and at most so many requests.
func (p *partner) assertDeliveryCost(maxRequests int64, flags ...string) {
	p.T.Helper()

	var logins, requests atomic.Int64
	counting := intercepting(func(r sftptest.Request, send func() error) error {
		switch r[4] {
		case fxpInit:
			logins.Add(1)
		case fxpRealPath:
		default:
			requests.Add(1)
		}
		return send()
	})
	p.Call(counting, append([]string{"run", p.job, "--key", "k"}, flags...)...).Exits(0, "")

	if logins.Load() != 1 || requests.Load() > maxRequests {
		p.T.Errorf("%d logins and %d requests, want 1 and at most %d", logins.Load(), requests.Load(), maxRequests)
	}
}

func TestRequestsToDeliverOneFile(t *testing.T) {
	t.Parallel()
	for _, server := range []string{"OPENSSH", "PROFTPD"} {
		p := newPartner(t, server, "orders-{key}.csv", false)
		p.assertDeliveryCost(290)
		p.assertRows(1)
	}
}

func TestRequestsToDeliverPartitions(t *testing.T) {
	t.Parallel()
	const files = 100
	p := newPartner(t, "OPENSSH", "", false)
	p.WriteSource(files, files, 8)
	p.writeJob("")
	p.assertDeliveryCost(290+48*files, "--format", "csv", "--partition-by", "id")

	delivered := 0
	for name := range p.Files("") {
		if strings.HasPrefix(name, "id=") {
			delivered++
		}
	}
	if delivered != files {
		t.Errorf("%d files were delivered, want %d", delivered, files)
	}
}
