//go:build integration

package hdfs_test

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestInbox(t *testing.T) {
	t.Parallel()
	h := newRealHDFS(t)
	for scheme, host := range map[string]string{"hdfs": h.node, "webhdfs": h.web} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			w, dir := harness.NewWorkspace(t), h.root+"/"+scheme
			store := harness.InboxStore{URL: scheme + "://" + host + dir, Flags: []string{"--set", "source." + scheme + ".user=root"},
				Write: func(name, text string) { h.deliver(t, dir+"/"+name, text) },
				Files: func() map[string][]byte {
					files := map[string][]byte{}
					for name, data := range (&realTree{t, h.client, h.web, dir}).Files() {
						files[strings.TrimPrefix(name, dir+"/")] = data
					}
					return files
				}}
			w.RunInbox(store, func(args ...string) harness.Result { return w.Call(nativeWiring(), args...) })
		})
	}
}

// deliver writes a file, and waits until it is closed.
func (h *realHDFS) deliver(t *testing.T, name, text string) {
	if err := h.client.MkdirAll(path.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := h.client.Create(name)
	if err == nil {
		_, err = f.Write([]byte(text))
	}
	if err != nil {
		t.Fatal(err)
	}

	harness.Eventually(t, func() (bool, string) {
		err := f.Close() // it fails while the last block is being replicated
		return err == nil, fmt.Sprint(err)
	})
}
