//go:build integration

package hdfs_test

import (
	"testing"
)

// What becomes of single calls of a NameNode that are lost, in native HDFS.

// A connection that ends while a file is read is not the end of the file, and is said to have ended.
func TestConnectionEndsInRead(t *testing.T) {
	t.Parallel()
	w := newRealHDFS(t).world(t)
	w.proxy.set(loss{from: 1, of: naming("getBlockLocations", "/.clinkctl/id")}) // the library repeats the call
	w.run().Exits(1, "").Says("no response from the server")
	w.wasLost()
	w.run().Exits(0, "")
	w.AssertPublished()
}

// One call that is lost is no matter where calls are tried again, also where it was done and the next try meets what it did.
func TestOneCallIsLost(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	for name, l := range map[string]loss{
		"read of the id":       {of: naming("getBlockLocations", "/.clinkctl/id")},
		"read of the mark":     {of: naming("getBlockLocations", "/tmp-key-")},
		"read of the manifest": {of: naming("getBlockLocations", "/tmp-_manifest-")},
		"file of the id":       {done: true, of: naming("create", "/tmp-id-")},
		"file of the mark":     {done: true, of: naming("create", "/tmp-key-")},
		"file of the manifest": {done: true, of: naming("create", "/tmp-_manifest-")},
		"file of the probe":    {done: true, of: naming("create", "/probe-")},
		"block of the probe":   {of: naming("addBlock", "/probe-")},
		"end of the probe":     {done: true, of: naming("complete", "/probe-")},
		"rename of the probe":  {done: true, of: naming("rename2", "/probe-", "/three")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := h.world(t)
			w.Options["retries"] = "3"
			l.from, l.once = 1, true
			w.proxy.set(l)
			w.run("--key", "k").Exits(0, "")
			w.wasLost()
			w.AssertExactlyOnce()
		})
	}
}
