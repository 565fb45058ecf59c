package objects_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func TestPrunedJournalFencesStalledProcess(t *testing.T) {
	store, c := objectstest.New(), &clock{}
	stalled := begin(t, process(store, c), "begun\n")
	add(t, begin(t, process(store, c), "begun\n"), "ended\n")
	ok(t, process(store, c).Prune(t.Context(), dir))

	_, err := stalled.Write([]byte("decided\n"))
	ok(t, err)
	if err := stalled.Sync(); !errors.Is(err, vfs.ErrFenced) {
		t.Errorf("append to a pruned journal: %v", err)
	}
	if _, err := process(store, c).Open(dir + "/journal"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("open a pruned journal: %v", err)
	}
}
