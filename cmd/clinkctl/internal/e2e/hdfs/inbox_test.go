//go:build integration

package hdfs_test

import (
	"errors"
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
				Write: func(name, text string) {
					w.WriteFile("upload", text)
					if err := errors.Join(h.client.MkdirAll(dir+"/in", 0o755), h.client.CopyToRemote(w.Path("upload"), dir+"/"+name)); err != nil {
						t.Fatal(err)
					}
				},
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
