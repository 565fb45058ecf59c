//go:build integration

package sftp_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func (p *partner) assertFile(name, want string) {
	p.T.Helper()
	if got := string(p.Files("")[name]); got != want {
		p.T.Errorf("%s has %.40q, want %q", name, got, want)
	}
}

// restock replaces stock.csv with one row.
func (p *partner) restock(key, row string, flags ...string) {
	p.T.Helper()
	p.WriteFile("orders.csv", harness.Header+row)
	p.run(key, append(flags, "--replace", "ours", "--verbose")...).Exits(0, "").Prints("concurrent changes to the file")
	p.assertFile("stock.csv", harness.Header+row)
}

func TestReplaceOurs(t *testing.T) {
	for _, mode := range []string{"OPENSSH", "INBOX rename", "NOPOSIX rename", "PROFTPD rename", "RCLONE rename", "PUTONLY direct"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			server, upload, elsewhere := strings.Cut(mode, " ")
			p := newPartner(t, server, "stock.csv", false)
			if elsewhere {
				p = newUploader(t, server, "stock.csv", upload)
			}
			p.run("1").Exits(0, "")
			p.run("2").Exits(64, "").Says("already exists", "ours")
			p.restock("2", "1,a\n")
			p.LoseState()
			p.restock("3", "1,a\n")
			p.restock("3", "1,b\n", "--overwrite")
			p.Verify(p.job, "--deep")
			p.collect()
			p.restock("4", "1,c\n")

			p.Write("stock.csv", harness.Header+"1,x\n")
			p.run("5", "--replace", "ours").Exits(4, "").Says("no manifest matches")
			p.assertFile("stock.csv", harness.Header+"1,x\n")
		})
	}
}

func TestLateRunDoesNotUndoNewerStock(t *testing.T) {
	for _, upload := range []string{"rename", "direct"} {
		t.Run(upload, func(t *testing.T) {
			t.Parallel()
			p := newUploader(t, "INBOX", "stock.csv", upload)
			p.killAt("publish[sftp:]=kill", "1", "--replace", "ours")
			late := p.Token()
			p.restock("2", "1,a\n", "--state", p.Path("other"))
			p.collect()
			p.call("resume", late).Exits(0, "")
			p.assertInbox()
		})
	}
}

func TestServerThatCannotReplace(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "NOREPLACE", "stock.csv", true)
	refuse := func(leftovers int) string {
		r := p.run("1", "--replace", "ours").Exits(64, "").Says("cannot be replaced")
		if len(p.leftovers()) != leftovers {
			t.Errorf("the inbox has %q, want %d files", p.leftovers(), leftovers)
		}
		return r.Err
	}
	refuse(2)
	must(t, os.Remove(regexp.MustCompile(`then delete (\S+)`).FindStringSubmatch(refuse(2))[1]))
	refuse(4) // it has probed again

	p = newPartner(t, "DROPBOX", "stock.csv", true)
	p.restock("1", "1,a\n")
	p.run("2", "--replace", "ours").Exits(4, "").Says("unreadable")
}
