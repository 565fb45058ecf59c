package webhdfs_test

import (
	"fmt"
	"strings"
	"testing"

	hdfs "github.com/clinkctl/clinkctl/stage/webhdfs/webhdfstest"
)

// Troubles of a NameNode that pass, and such that do not.

// Passing troubles that never end leave the run open; when they are over it goes on.
func TestNeverEnding(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		sw hdfs.Switch
		on hdfs.On
	}{
		"retriable":  {hdfs.Exception, hdfs.On{Code: "RetriableException"}},
		"safe mode":  {hdfs.SafeMode, hdfs.On{}},
		"standby":    {hdfs.Exception, hdfs.On{Code: "StandbyException"}},
		"plain text": {hdfs.PlainText, hdfs.On{}},
		"eof":        {hdfs.Exception, hdfs.On{Code: "EOFException"}},
		"dropped":    {hdfs.DropRequest, hdfs.On{}},
	} {
		if testing.Short() && name != "dropped" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newHDFSWorld(t)
			w.decided()
			w.set(c.sw, c.on)
			w.resume().Exits(3, w.ResumeCommand())
			w.AssertFiles(0, 2)
			w.unset()
			w.resume().Exits(0, "")
			w.AssertExactlyOnce()

			w = newHDFSWorld(t)
			w.prepared()
			w.set(c.sw, c.on)
			w.resume().Exits(3, w.ResumeCommand())
			w.unset()
			w.resume().Exits(0, "")
			w.AssertExactlyOnce()

			w = newHDFSWorld(t)
			w.set(c.sw, c.on)
			w.run().Exits(1, "")
			w.AssertFiles(0, 0)
			w.unset()
			w.run().Exits(0, "")
			w.AssertExactlyOnce()
		})
	}
}

// Every kind of passing trouble once, at every kind of request: it is asked again.
func TestPassing(t *testing.T) {
	t.Parallel()
	for _, verb := range []hdfs.Verb{hdfs.Mkdirs, hdfs.Create, hdfs.CreateData, hdfs.GetFileStatus, hdfs.GetFileChecksum, hdfs.GetFileChecksumData,
		hdfs.Rename, hdfs.Delete, hdfs.ListStatusBatch, hdfs.Open, hdfs.OpenData} {
		for _, code := range variants("RetriableException", "StandbyException", "") {
			t.Run(fmt.Sprint(verb, code), func(t *testing.T) {
				t.Parallel()
				w := newHDFSWorld(t)
				on := hdfs.On{Verb: verb, Code: code, Times: 1}
				if code == "" {
					w.set(hdfs.PlainText, on)
				} else {
					w.set(hdfs.Exception, on)
				}
				w.run("--key", "k").Exits(0, "")
				w.AssertExactlyOnce()
				w.unset()
			})
		}
	}
}

// A call that never gets through is tried as often as the option says.
func TestRetries(t *testing.T) {
	t.Parallel()
	for _, verb := range []hdfs.Verb{hdfs.GetFileStatus, hdfs.GetFileChecksum, hdfs.Open} {
		w := newHDFSWorld(t)
		if verb != hdfs.GetFileStatus {
			w.run("--key", "first").Exits(0, "")
		}
		w.Options["retries"] = "3"
		n, want := w.ns.Count(verb), 3
		if verb != hdfs.GetFileChecksum {
			want *= 2 // the run continues after it has failed to read the job's index
		}
		w.set(hdfs.PlainText, hdfs.On{Verb: verb})
		w.run("--key", "k", "--mode", "append").Exits(1, "").Says("503")
		if n = w.ns.Count(verb) - n; n != want {
			t.Errorf("%s: %d tries, and not %d", verb, n, want)
		}
		w.unset()
	}
}

// What will not pass is not tried again.
func TestPermanent(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"AccessControlException", "NSQuotaExceededException", "DSQuotaExceededException", "ParentNotDirectoryException"} {
		for _, verb := range variants(hdfs.CreateData, hdfs.Mkdirs) {
			t.Run(fmt.Sprint(code, verb), func(t *testing.T) {
				t.Parallel()
				w := newHDFSWorld(t)
				w.Options["retries"] = "7"
				w.prepared()
				n := w.ns.Count(verb)
				w.set(hdfs.Exception, hdfs.On{Verb: verb, Path: "-000002.", Code: code})
				w.resume().Exits(3, w.ResumeCommand()).Says(code)
				tries := 0
				for _, r := range w.ns.Requests(verb)[n:] {
					if strings.Contains(r.Path, "-000002.") {
						tries++
					}
				}
				if tries != 1 {
					t.Errorf("%d tries", tries)
				}
				w.unset()
			})
		}
	}
}
