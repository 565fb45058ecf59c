package rehearse

import (
	"crypto/rand"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

func TestDirectoriesWithTheSameMissingParent(t *testing.T) {
	root := t.TempDir()
	backend := file.Backend(vfs.OS(), rand.Reader)

	var buckets Buckets
	var tables sync.WaitGroup
	for i := range 16 {
		tables.Go(func() {
			at := stage.Place{To: fmt.Sprintf("%s/namespace/table%d/data", root, i), DataOnly: true}
			for _, check := range buckets.Files(t.Context(), backend, at, rand.Reader).Checks {
				if isIncomplete(check) {
					t.Errorf("%s: %+v", at.To, check)
				}
			}
		})
	}
	tables.Wait()

	if left, err := os.ReadDir(root); err != nil || len(left) > 0 {
		t.Errorf("the rehearsals have left %v: %v", left, err)
	}
}
