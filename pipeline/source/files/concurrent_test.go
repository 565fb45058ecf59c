package files

import (
	"errors"
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
)

func TestInOrderReportsTheFirstItemsError(t *testing.T) {
	items := make([]int, 3*pendingResults)
	for i := range items {
		items[i] = i
	}
	const bad = pendingResults + 5
	want, laterFailed := errors.New("first"), make(chan struct{})
	var used []int
	err := inOrder(plan.Plan{Source: plan.Source{Path: "s3://bucket/*"}}, items, func(item int) (int, error) {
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
	if err != want || !slices.Equal(used, items[:bad]) {
		t.Errorf("got %v after %d items, want %v after %d", err, len(used), want, bad)
	}
}
