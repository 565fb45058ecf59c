package files

import (
	"errors"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

func TestInOrderReportsTheFirstItemsError(t *testing.T) {
	items := make([]file, 3*pendingResults)
	for i := range items {
		items[i].Head = i
	}
	const bad = pendingResults + 5
	want, laterFailed := errors.New("first"), make(chan struct{})
	var used []int
	src := &fileSource{store: &sourcefiles.Archives{}, plan: plan.Plan{Source: plan.Source{Path: "s3://bucket/*"}}}
	err := inOrder(src, items, func(f file) (int, error) {
		item := f.Head
		switch item {
		case bad:
			<-laterFailed
			return 0, want
		case bad + 1:
			close(laterFailed)
			return 0, errors.New("second")
		}
		return item, nil
	}, func(i, item int) error {
		used = append(used, item)
		if i != item {
			t.Errorf("item %d has the index %d", item, i)
		}
		return nil
	})
	if err != want || len(used) != bad {
		t.Errorf("got %v after %d items, want %v after %d", err, len(used), want, bad)
	}
}
