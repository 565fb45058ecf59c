package files

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const (
	grownPath   = "sftp://server/in/a"
	refusedPath = "sftp://server/in/b"
)

// crowdedServer has files of one line, to one of which a second line was added. It refuses the first
// fingerprint of another.
type crowdedServer struct {
	stage.Store
	hasRefused atomic.Bool
}

func oneLineObject(path string) stage.Object {
	digest := runstate.DigestOf([]byte("1\n"))
	return stage.Object{Path: path, Size: 2, First: digest, Last: digest}
}

func (*crowdedServer) Stat(_ context.Context, path string) (stage.Object, error) {
	o := oneLineObject(path)
	if path == grownPath {
		o.Size = 4
	}
	return o, nil
}

func (s *crowdedServer) Fingerprint(ctx context.Context, path string) (stage.Object, error) {
	if path == refusedPath && !s.hasRefused.Swap(true) {
		return stage.Object{}, errors.New("too many open files")
	}
	return s.Stat(ctx, path)
}

func (*crowdedServer) Open(_ context.Context, _, _ string, offset int64) (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader("1\n2\n"[offset:])), nil
}

func TestGrowthIsReportedOnceAfterARepeatedBatch(t *testing.T) {
	server := &crowdedServer{}
	src := &fileSource{
		store:  &sourcefiles.Archives{Store: server},
		plan:   plan.Plan{Source: plan.Source{Path: "sftp://server/in/*"}},
		cache:  newCache(),
		splits: []runstate.Split{{Part: grownPath}, {Part: refusedPath}},
	}
	// Ignored files have no rows to compare, so the source needs no format.
	src.print.Files = []file{{Object: oneLineObject(grownPath), Ignored: true}, {Object: oneLineObject(refusedPath), Ignored: true}}
	src.store.NoteReadWhole(t.Context(), grownPath) // allows concurrent reads

	for i, want := range []int{1, 0} {
		warnings, err := src.Check(t.Context(), []runstate.Range{{Split: 0}, {Split: 1}})
		if err != nil || len(warnings) != want {
			t.Errorf("check %d: got %q, %v; want %d warnings", i+1, warnings, err, want)
		}
	}
}
