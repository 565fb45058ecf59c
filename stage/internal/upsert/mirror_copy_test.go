package upsert

import (
	"testing"

	"github.com/clinkctl/clinkctl/stage"
)

func TestBulkBackoff(t *testing.T) {
	for name, c := range map[string]struct {
		batches, every    int // every nth batch collides
		inserted, refused int
	}{
		"few collide":      {batches: 100, every: 10, inserted: 90, refused: 10},
		"all collide":      {batches: 100, every: 1, refused: 4},
		"all of many more": {batches: 1000, every: 1, refused: 6},
	} {
		var backoff bulkBackoff
		var inserted, refused int
		for i := range c.batches {
			done, err := backoff.try(func() error {
				if i%c.every != 0 {
					return nil
				}
				refused++
				return stage.ErrRejected
			})
			if err != nil {
				t.Fatal(err)
			}
			if done {
				inserted++
			}
		}

		if inserted != c.inserted || refused != c.refused {
			t.Errorf("%s: %d inserted and %d refused, want %d and %d", name, inserted, refused, c.inserted, c.refused)
		}
	}
}
