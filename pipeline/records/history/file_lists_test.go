package history

import (
	"context"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// singleNote has the same content under every name.
type singleNote struct {
	stage.Notes
	data []byte
}

func (n singleNote) Note(context.Context, string) ([]byte, error) { return n.data, nil }

func TestStoredPositionList(t *testing.T) {
	want := fileList{Format: 1, Commits: 8, First: "20261130t013000z7f3a9c1e", Slot: 16, Follows: "20261129t013000z0b41d2aa", note: ListPrefix, merged: true,
		Files: []runstate.SourceFile{{Path: "/in/a.csv", Bytes: 7, ModTime: time.Unix(1790000000, 5).UTC(), Version: "v", Digest: "xxh128:01"}}}
	data, err := os.ReadFile("testdata/position-list-1")
	if err != nil {
		t.Fatal(err)
	}
	got, err := readList(t.Context(), singleNote{data: data}, "")
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestNewerPositionListIsRefused(t *testing.T) {
	data, err := fileList{Format: listFormat + 1}.encode()
	if err != nil {
		t.Fatal(err)
	}
	_, err = readList(t.Context(), singleNote{data: data}, "")
	if err == nil || !strings.Contains(err.Error(), "upgrade clinkctl") {
		t.Errorf("got %v", err)
	}
}
