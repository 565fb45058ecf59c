//go:build integration

package sftp_test

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// mailbox is a directory on OpenSSH from which each file is removed when it is closed.
type mailbox struct {
	*partner
	dropAt int // the number of the read or close at which a command's connection breaks
}

func newMailbox(t *testing.T, pattern string) *mailbox {
	t.Parallel()
	m := &mailbox{partner: newPartner(t, "OPENSSH", "", false)}
	m.writeCollector(m.URL + "/" + pattern)
	return m
}

func (m *mailbox) direct(args ...string) harness.Result {
	var mu sync.Mutex
	open, requests := "", 0
	return m.Call(intercepting(func(r sftptest.Request, send func() error) error {
		mu.Lock()
		defer mu.Unlock()
		if open != "" && (r[4] == fxpRead || r[4] == fxpClose) {
			requests++
			if requests == m.dropAt {
				open = ""
				return errDropped
			}
		}
		switch {
		case r[4] == fxpOpen:
			open = path.Base(string(requestedPath(r)))
		case r[4] == fxpClose && open != "":
			_ = os.Remove(filepath.Join(m.Local, open)) // it may be gone
			open = ""
		}
		return send()
	}), args...)
}

func (m *mailbox) download(command string, flags ...string) harness.Result {
	return m.direct(append([]string{command, m.job, "--set", "source.download_to=" + m.Path("copies")}, flags...)...)
}

func (m *mailbox) send(name, rows string) { m.Write(name, harness.Header+rows) }

func (m *mailbox) sendZip(name, rows string, entries ...string) {
	var data strings.Builder
	w := zip.NewWriter(&data)
	for _, entry := range entries {
		f, err := w.Create(entry)
		must(m.T, err)
		_, err = fmt.Fprint(f, harness.Header+rows)
		must(m.T, err)
	}
	must(m.T, w.Close())
	m.Write(name, data.String())
}

// assertCopies checks the names of all local copies, and returns their paths.
func (m *mailbox) assertCopies(want string) (paths []string) {
	m.T.Helper()
	var names []string
	must(m.T, filepath.WalkDir(m.Path("copies"), func(at string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() && path.Ext(at) != ".lock" {
			names, paths = append(names, e.Name()), append(paths, at)
		}
		return err
	}))
	if strings.Join(names, " ") != want {
		m.T.Fatalf("the copies are %q, want %q", paths, want)
	}
	return paths
}

func TestMailboxWithoutDownloadsLosesOneFile(t *testing.T) {
	for _, c := range []struct{ ext, command string }{
		{"csv", "plan"}, {"csv", "run"}, {"csv", "run --incremental files"},
		{"zip", "run --incremental files"}, {"zip", "run --incremental files --from-format csv"},
	} {
		t.Run(c.ext+" "+c.command, func(t *testing.T) {
			m := newMailbox(t, "*."+c.ext)
			for _, name := range []string{"a", "b", "c"} {
				m.send(name+".csv", "1,a\n")
				m.sendZip(name+".zip", "1,a\n", "x.csv")
			}
			r := m.direct(append(strings.Fields(c.command), m.job)...).Says("source.download_to", "no longer has "+m.URL+"/a."+c.ext+". ")
			if left := len(m.Files("")); r.Code == 0 || left != 5 {
				t.Errorf("exit %d with %d files left", r.Code, left)
			}
		})
	}
}

func TestMailboxSurvivesInspection(t *testing.T) {
	m := newMailbox(t, "*.csv")
	m.send("guess.csv", "0,guess\n")
	m.direct("guess", m.URL+"/*.csv", "--set", "source.download_to="+m.Path("copies"),
		"--set", "source.sftp.key_file="+m.KeyFile, "--set", "source.sftp.host_key="+m.HostKey).Exits(0, "").Prints("download_to")
	want := "0,guess\n"
	for _, args := range [][]string{{"plan"}, {"preview"}, {"doctor"}, {"run", "--dry-run"}} {
		m.send(args[0]+".csv", "1,"+args[0]+"\n")
		want += "1," + args[0] + "\n"
		m.download(args[0], args[1:]...).Exits(0, "")
	}
	m.download("run").Exits(0, "").Prints("5 rows")
	m.assertCopies("")
	m.LoseState()
	m.download("run").Exits(0, "").Prints("up to date")
	m.assertLake(want)
}

func TestMailboxReusesAName(t *testing.T) {
	for _, commit := range []string{"run", "checkpoint"} {
		t.Run(commit, func(t *testing.T) {
			m := newMailbox(t, "a.csv")
			flags := []string{"--commit", commit, "--set", "checkpoint.rows=1"}
			m.send("a.csv", "1,a\n2,a\n")
			m.download("plan").Exits(0, "")
			for range 2 { // the same content is not a new delivery
				m.send("a.csv", "3,b\n4,b\n")
				m.download("run", flags...).Exits(0, "")
				m.assertLake("1,a\n2,a\n3,b\n4,b\n")
				m.assertCopies("")
			}
		})
	}
}

func TestMailboxSupersedesAHeader(t *testing.T) {
	m := newMailbox(t, "*.csv")
	for range 2 {
		m.send("a.csv", "")
		m.download("run", "--min-rows", "1").Exits(65, "")
	}
	m.send("a.csv", "1,a\n")
	m.download("run", "--min-rows", "1").Exits(0, "").Says(m.assertCopies("a.csv")[0])
	m.assertLake("1,a\n")

	m.send("b.csv", "")
	m.download("run").Exits(0, "")
	m.assertCopies("a.csv") // the commit has released the other
}

func TestMailboxKeepsBadFiles(t *testing.T) {
	m := newMailbox(t, "*.csv")
	typed := []string{"--sample-rows", "1"}
	m.send("a.csv", "1,a\n2,b,c\n")
	m.download("run", typed...).Says(m.Path("copies/pending"))
	must(t, os.WriteFile(m.assertCopies("a.csv")[0], []byte(harness.Header+"1,a\n"), 0o600))
	m.download("run", typed...).Exits(0, "")

	m.send("b.csv", "3,a\n4,b,c\n")
	m.download("run", typed...).Says("--skip-file")
	m.download("position", append(typed, "--skip-file", m.URL+"/b.csv", "--yes")...).Exits(0, "")
	m.send("b.csv", "5,a\n")
	m.download("run", typed...).Exits(0, "").Says(m.assertCopies("b.csv")[0])
	m.assertLake("1,a\n5,a\n")
}

func TestMailboxKeepsArchivesWithOtherFiles(t *testing.T) {
	m := newMailbox(t, "*.zip")
	m.sendZip("a.zip", "1,a\n", "x.csv", "y.csv")
	m.sendZip("b.zip", "2,b\n", "x.csv", "invoice.pdf")
	m.download("run").Says("format")
	m.download("run", "--from-format", "csv").Exits(0, "").Says("is kept as " + m.assertCopies("b.zip")[0])
	m.assertLake("1,a\n1,a\n2,b\n")
}

func TestMailboxLeavesUnfinishedUploads(t *testing.T) {
	m := newMailbox(t, "*.csv")
	m.send("a.csv", "1,")
	for _, command := range []string{"preview", "plan", "doctor", "run"} {
		m.download(command, "--set", "min_age=1h")
		m.assertCopies("")
	}
}

func TestMailboxSurvivesDroppedConnections(t *testing.T) {
	m := newMailbox(t, "*.csv")
	want := ""
	for at := 1; at <= 4; at++ {
		row := fmt.Sprintln(at, ",a")
		m.send("a.csv", row)
		want += row
		m.dropAt = at
		m.download("run")
		m.dropAt = 0
		m.download("run").Exits(0, "")
		m.assertLake(want)
		m.assertCopies("")
	}
	m.send("b.csv", "9,b\n")
	m.dropAt = 2
	m.download("run").Says("download " + m.URL + "/b.csv")
	must(t, os.Remove(m.Local+"/b.csv"))
	m.download("run").Says("b.csv: the server no longer offers it")
}

func TestMailboxIsExportedByOneProcess(t *testing.T) {
	m := newMailbox(t, "*.csv")
	m.send("a.csv", "1,a\n")
	m.download("plan").Exits(0, "")
	lock, err := vfs.OS().Lock(m.Path("copies/export.lock"))
	must(t, err)
	m.download("run").Says("another process is exporting")
	m.download("run", "--dry-run").Exits(0, "")
	m.assertCopies("a.csv")
	must(t, lock.Close())
	m.download("run", "--wait", "1m").Exits(0, "")
	m.assertLake("1,a\n")
}

func TestDownloadRefusals(t *testing.T) {
	m := newMailbox(t, "*.csv")
	m.send("a.csv", "1,a\n")
	for flags, want := range map[string]string{
		"--key 1":                "remove --key",
		"--on-changed-file skip": "use export or fail",
		"--start-from now":       "exports every file",
		"--from a.csv":           "only to an SFTP source",
	} {
		m.download("run", strings.Fields(flags)...).Says(want)
	}
	m.direct("run", m.job, "--set", "source.download_to=a/{run}").Says("fixed directory")
	if len(m.Files("")) != 1 {
		t.Error("a refused job has taken the file")
	}
}

func TestFileLayoutAtAURL(t *testing.T) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "orders.csv", false)
	url := p.URL + "/ORDERS.dat"
	p.call("plan", p.job, "--to", url).Says(".dat is not an output format")
	p.run("1", "--to", url, "--format", "csv").Exits(0, "")
	p.LoseState()
	p.call("verify", url, "--deep", "--set", "sinks.0.sftp.key_file="+p.KeyFile, "--set", "sinks.0.sftp.host_key="+p.HostKey).Exits(0, "").Prints("ok: ")
	p.assertRows(1)
}
