//go:build integration

package sftp_test

import (
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

// TestUpgrade continues deliveries of the released binaries to a partner who collects each file.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version030, harness.Slim, func(t *testing.T, release harness.Release) {
		t.Run("committed", func(t *testing.T) {
			t.Parallel()
			p := newPartner(t, "OPENSSH", "", false)
			p.Wait(p.startRelease(release, "--key", "k")).Exits(0, "")
			p.collect()
			p.LoseState()
			p.run("k").Exits(0, "")
			p.assertRows(1)
		})
		t.Run("position", func(t *testing.T) {
			t.Parallel()
			p := newIncrementalPartner(t)
			p.WriteFile("in/1.csv", p.ReadFile("orders.csv"))
			p.Wait(p.startRelease(release)).Exits(0, "")
			p.collect()
			p.LoseState()
			p.WriteFile("in/2.csv", p.ReadFile("orders.csv"))
			p.call("run", p.job).Exits(0, "")
			p.assertRows(2)
		})
		t.Run("staged", func(t *testing.T) { // without the source, only the temporary files have the rows
			t.Parallel()
			p := newPartner(t, "INBOX", "", true)
			p.killReleaseAfterDecision(release)
			p.collect()
			if len(p.collected) > 0 {
				t.Fatal("a file was delivered before the kill")
			}
			must(t, os.Remove(p.Path("orders.csv")))
			p.call("resume").Exits(0, "")
			p.assertRows(1)
		})
		t.Run("receipt", func(t *testing.T) { // without the state and the file, only the receipt proves the delivery
			t.Parallel()
			p := newPartner(t, "INBOX", "orders.csv", true)
			p.Wait(p.startRelease(release, "--key", "k")).Exits(0, "")
			p.collect()
			// No request lies between the receipt and these records, so a kill cannot be aimed there.
			for _, prefix := range []string{"_manifest-", "done-"} {
				names := p.findRecords(prefix)
				if len(names) != 1 {
					t.Fatalf("got the records %q, want one that starts with %s", names, prefix)
				}
				must(t, os.Remove(names[0]))
			}
			p.LoseState()
			p.run("k").Exits(0, "")
			p.assertRows(1)
		})
	})
}

// The release has downloaded a file that the server no longer has, so its copy is the only one.
// TestUpgradeSupersedesEmptyFiles continues a position that does not say which files had no records.
func TestUpgradeSupersedesEmptyFiles(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version040, harness.Slim, func(t *testing.T, release harness.Release) {
		p := newPartner(t, "OPENSSH", "", false)
		p.writeCollector(p.URL + "/*")
		flags := []string{"--incremental", "files", "--from-format", "csv"}
		run := func() harness.Result { return p.call(append([]string{"run", p.job}, flags...)...) }
		p.Write("grows.csv", harness.Header+"\n")
		p.Write("replaced.csv", "\ufeff"+harness.Header)
		p.Write("packed.csv.gz", gzipped(t, harness.Header))
		p.Write("full.csv", harness.Header+"1,a\n")
		p.Wait(p.startRelease(release, flags...)).Exits(0, "")
		p.LoseState()

		p.Write("grows.csv", harness.Header+"\n2,b\n")
		p.Write("replaced.csv", harness.Header+"3,ccc\n")
		p.Write("packed.csv.gz", gzipped(t, harness.Header+"4,d\n"))
		run().Exits(0, "").Prints("3 rows")
		p.Write("full.csv", harness.Header+"1,a\n5,e\n")
		run().Exits(4, "").Says("full.csv")
	})
}

func gzipped(t *testing.T, text string) string {
	var data strings.Builder
	w := gzip.NewWriter(&data)
	_, err := io.WriteString(w, text)
	must(t, errors.Join(err, w.Close()))
	return data.String()
}

func TestMailboxUpgrade(t *testing.T) {
	t.Parallel()
	harness.EachReleaseSince(t, harness.Version040, harness.Slim, func(t *testing.T, release harness.Release) {
		m := newMailbox(t, "*.csv")
		m.send("a.csv", "1,a\n")
		m.Wait(m.startRelease(release, "--dry-run", "--set", "source.download_to="+m.Path("copies"))).Exits(0, "")
		must(t, os.Remove(filepath.Join(m.Local, "a.csv")))
		m.assertCopies("a.csv")
		m.download("run").Exits(0, "")
		m.assertCopies("")
		m.assertLake("1,a\n")
	})
}

func (p *partner) startRelease(release harness.Release, flags ...string) (process *harness.Process) {
	p.Using(release, func() { process = p.Start("clinkctl", append([]string{"run", p.job}, flags...)...) })
	return process
}

// killReleaseAfterDecision exports the key k, and kills the release at its first request after it
// has stored the commit record. The requests are encrypted, so their content cannot be matched.
func (p *partner) killReleaseAfterDecision(release harness.Release) {
	p.T.Helper()
	_, location, _ := strings.Cut(p.URL, "@")
	server, _, _ := strings.Cut(location, "/")
	proxy := tcpproxy.Start(p.T, "127.0.0.1:0", server)
	p.URL = strings.Replace(p.URL, server, proxy.Addr, 1)
	p.writeJob("")

	victim := make(chan *harness.Process, 1)
	proxy.Intercept(func([]byte) tcpproxy.Action {
		if len(p.findRecords("key-")) == 0 {
			return tcpproxy.Forward
		}
		process := <-victim
		_ = process.Cmd.Process.Kill() // the exit code shows a failure
		victim <- process
		return tcpproxy.DropRequest
	})
	process := p.startRelease(release, "--key", "k")
	victim <- process
	p.Wait(process).Exits(-1, "")
	proxy.Intercept(nil)
}

// findRecords returns the files below metadata_to whose names start with prefix.
func (p *partner) findRecords(prefix string) (names []string) {
	// Errors are skipped, because a running process renames files.
	_ = filepath.WalkDir(p.Path("records"), func(name string, entry fs.DirEntry, err error) error {
		if err == nil && strings.HasPrefix(entry.Name(), prefix) {
			names = append(names, name)
		}
		return nil
	})
	return names
}
