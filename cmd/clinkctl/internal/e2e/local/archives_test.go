package local_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// cmdZip writes an archive: zip [-store|-encrypted] a.zip FILE... An argument ENTRY=FILE renames a
// file. -encrypted only sets the entries' flag.
func cmdZip(ts *testscript.TestScript, _ bool, args []string) {
	header := zip.FileHeader{Method: zip.Deflate}
	switch args[0] {
	case "-store":
		header.Method, args = zip.Store, args[1:]
	case "-encrypted":
		header.Flags, args = 1, args[1:]
	}
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for _, file := range args[1:] {
		entry := header
		entry.Name = file
		if strings.Contains(file, "=") {
			entry.Name, file, _ = strings.Cut(file, "=")
		}
		w, err := z.CreateHeader(&entry)
		ts.Check(err)
		_, err = io.WriteString(w, ts.ReadFile(file))
		ts.Check(err)
	}
	ts.Check(z.Close())
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), out.Bytes(), 0o600))
}

// cmdGzip compresses a file: gzip TO FROM.
func cmdGzip(ts *testscript.TestScript, _ bool, args []string) {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := io.WriteString(z, ts.ReadFile(args[1]))
	ts.Check(err)
	ts.Check(z.Close())
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), out.Bytes(), 0o600))
}
