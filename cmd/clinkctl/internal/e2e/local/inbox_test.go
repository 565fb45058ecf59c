package local_test

import (
	"io/fs"
	"os"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func newInbox(t *testing.T) (*harness.Workspace, harness.InboxStore) {
	w := harness.NewWorkspace(t)
	return w, harness.InboxStore{URL: w.Path("box"),
		Write: func(name, text string) {
			if err := os.MkdirAll(w.Path("box/in"), 0o755); err != nil {
				t.Fatal(err)
			}
			w.WriteFile("box/"+name, text)
		},
		Files: func() map[string][]byte {
			files := map[string][]byte{}
			names, _ := fs.Glob(os.DirFS(w.Path("box")), "*/*")
			for _, name := range names {
				if text, err := os.ReadFile(w.Path("box/" + name)); err == nil { // not a directory
					files[name] = text
				}
			}
			return files
		}}
}

func TestInbox(t *testing.T) {
	t.Parallel()
	w, store := newInbox(t)
	w.RunInbox(store, w.Run)
}

func TestKillInbox(t *testing.T) {
	t.Parallel()
	w, store := newInbox(t)
	w.KillInbox(store)
}
