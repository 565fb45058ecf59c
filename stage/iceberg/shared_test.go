//go:build !slim

package iceberg

import (
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

func TestFileCacheIsBounded(t *testing.T) {
	c := newFileCache()
	keyOf := func(i int) fileKey { return fileKey{location: fmt.Sprint("s3://lake/", i)} }
	data := make([]byte, maxLoadedBytes)
	for i := range 2 * maxCacheBytes / maxLoadedBytes {
		c.put(keyOf(i), data)
		c.put(keyOf(0), data)
	}

	_, hasRecent := c.get(keyOf(0))
	_, hasOld := c.get(keyOf(1))
	if c.files.Len()*len(data) != maxCacheBytes || !hasRecent || hasOld {
		t.Errorf("%d files; has the recent one: %v, the old one: %v", c.files.Len(), hasRecent, hasOld)
	}
}

func TestLargeCommitLeavesNoMemoryForOthers(t *testing.T) {
	set := newTestSet(t)
	a := set.open(set.member(stage.SourceTable{Name: "a"}, nil)).(*sink)
	b := set.open(set.member(stage.SourceTable{Name: "b"}, nil)).(*sink)
	set.commit(a, 1)

	for rows, want := range map[int64]bool{1000: true, maxKeySlots / 2: false} {
		release, err := a.reserve(t.Context(), []runstate.Handle{{Rows: rows}})
		set.check(err)
		hasRoom := b.storage.shared.memory.TryAcquire(1)
		if hasRoom {
			b.storage.shared.memory.Release(1)
		}
		release()

		if hasRoom != want {
			t.Errorf("beside %d rows, another table can commit: %v", rows, hasRoom)
		}
	}
}
