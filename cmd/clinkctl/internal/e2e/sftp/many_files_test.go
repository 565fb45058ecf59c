//go:build integration

package sftp_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// The types of SFTP requests.
const (
	fxpInit     = 1
	fxpOpen     = 3
	fxpClose    = 4
	fxpRead     = 5
	fxpOpenDir  = 11
	fxpRealPath = 16 // the client's keepalive
)

// newOutbox returns a partner with files of one row, and all rows.
func newOutbox(t *testing.T, files int) (_ *partner, rows string) {
	t.Parallel()
	p := newPartner(t, "OPENSSH", "", false)
	p.writeCollector(p.URL + "/*/*.csv")
	for i := range files {
		row := fmt.Sprintf("%d,a\n", i)
		p.Write(fmt.Sprintf("kept/%03d.csv", i), harness.Header+row)
		rows += row
	}
	return p, rows
}

// runWatching runs the job, and shows each request to watch before it is sent.
func (p *partner) runWatching(watch func(kind byte, r sftptest.Request), flags ...string) harness.Result {
	var mu sync.Mutex
	return p.Call(intercepting(func(r sftptest.Request, send func() error) error {
		mu.Lock()
		defer mu.Unlock()
		watch(r[4], r)
		return send()
	}), append([]string{"run", p.job}, flags...)...)
}

func requestedPath(r sftptest.Request) []byte { return r[13:][:binary.BigEndian.Uint32(r[9:])] }

func TestRequestsOfManySourceFiles(t *testing.T) {
	const files = 100
	for flags, perFile := range map[string]int{"": 13, "--incremental files": 19} {
		t.Run(flags, func(t *testing.T) {
			p, rows := newOutbox(t, files)
			var requests, logins, open, mostOpen int
			p.runWatching(func(kind byte, _ sftptest.Request) {
				requests++
				switch kind {
				case fxpInit:
					logins++
				case fxpOpen, fxpOpenDir:
					open++
					mostOpen = max(mostOpen, open)
				case fxpClose:
					open--
				}
			}, strings.Fields(flags)...).Exits(0, "")

			if requests > perFile*files+40 || logins != 1 || mostOpen < 2 || mostOpen > 32 {
				t.Errorf("%d requests after %d logins, with up to %d open files", requests, logins, mostOpen)
			}
			names, err := filepath.Glob(p.Path("lake/sub*"))
			must(t, err)
			if got := p.ReadFile("lake/" + filepath.Base(names[0])); got != harness.Header+rows {
				t.Errorf("the export has other rows or another order:\n%s", got)
			}
		})
	}
}

func TestSourceFileChangesAfterItIsCached(t *testing.T) {
	for name, change := range map[string]func(file string) error{
		"deleted":   os.Remove,
		"truncated": func(file string) error { return os.Truncate(file, int64(len(harness.Header))) },
		"same size and time": func(file string) error {
			info, err := os.Stat(file)
			if err != nil {
				return err
			}
			if err := os.WriteFile(file, []byte(harness.Header+"2,b\n"), 0o644); err != nil {
				return err
			}
			return os.Chtimes(file, info.ModTime(), info.ModTime())
		},
	} {
		// The second open checks the checkpoint, and the third precedes the decision.
		for _, at := range []int{2, 3} {
			t.Run(fmt.Sprint(name, " at open ", at), func(t *testing.T) {
				p, _ := newOutbox(t, 4)
				opens := 0
				p.runWatching(func(kind byte, r sftptest.Request) {
					if kind != fxpOpen || !bytes.HasSuffix(requestedPath(r), []byte("002.csv")) {
						return
					}
					opens++
					if opens != at {
						return
					}
					if err := change(p.Local + "/kept/002.csv"); err != nil {
						t.Error(err)
					}
				}).Says("the source has changed", "002.csv")
				p.assertLake("")
			})
		}
	}
}

// Neither the files of another directory nor an empty file show that a mailbox keeps its files.
func TestMailboxBesideKeptFilesLosesOneFile(t *testing.T) {
	for _, flags := range []string{"", "--incremental files"} {
		t.Run(flags, func(t *testing.T) {
			p, _ := newOutbox(t, 5)
			p.Write("mail/0.csv", "")
			for i := range 9 {
				p.Write(fmt.Sprintf("mail/once%d.csv", i), harness.Header+"1,a\n")
			}

			var opened []string
			p.runWatching(func(kind byte, r sftptest.Request) {
				if kind == fxpOpen && bytes.Contains(r, []byte("/once")) {
					opened = append(opened, path.Base(string(requestedPath(r))))
				}
				if kind == fxpClose {
					for _, name := range opened {
						_ = os.Remove(p.Local + "/mail/" + name) // it may be gone
					}
				}
			}, strings.Fields(flags)...).Says("source.download_to", "once0.csv")

			if len(opened) != 1 {
				t.Errorf("the run opened %q", opened)
			}
		})
	}
}

func TestSourceWithOneOpenFileAtATime(t *testing.T) {
	p, rows := newOutbox(t, 100)
	var open, refused int
	p.runWatching(func(kind byte, r sftptest.Request) {
		switch {
		case kind == fxpOpen && open > 0:
			// The server answers an exclusive creation of an existing file with a plain failure.
			const createExclusively = 0x08 | 0x20
			r[len(r)-5] |= createExclusively
			refused++
		case kind == fxpOpen || kind == fxpOpenDir:
			open++
		case kind == fxpClose:
			open--
		}
	}).Exits(0, "")

	p.assertLake(rows)
	if refused == 0 {
		t.Error("no request was refused")
	}
}
