//go:build integration

package sftp_test

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/sftptest"
)

// requestedBytes runs the job incrementally, and returns how many bytes it has asked the server for.
func (p *partner) requestedBytes() (total int) {
	p.runWatching(func(kind byte, r sftptest.Request) {
		if kind == fxpRead { // the request ends with its length
			total += int(binary.BigEndian.Uint32(r[len(r)-4:]))
		}
	}, "--incremental", "files").Exits(0, "")
	return total
}

func TestIncrementalFilesAreDownloadedOnce(t *testing.T) {
	p, _ := newOutbox(t, 0)
	var rows strings.Builder
	for i := range 40000 {
		fmt.Fprintf(&rows, "%d,%0100d\n", i, i)
	}
	p.Write("kept/large.csv", harness.Header+rows.String())

	// Each check for changes reads the first and last block of the file.
	expectOneDownload := func(when string) {
		if got := p.requestedBytes(); got < rows.Len() || got > rows.Len()*11/10 {
			t.Errorf("%s: requested %d bytes of a file of %d", when, got, rows.Len())
		}
	}
	expectOneDownload("new")

	later := time.Now().Add(time.Minute)
	must(t, os.Chtimes(filepath.Join(p.Local, "kept/large.csv"), later, later))
	expectOneDownload("uploaded again")

	if got := p.requestedBytes(); got != 0 {
		t.Errorf("an idle run has requested %d bytes", got)
	}
	p.assertLake(rows.String())
}
