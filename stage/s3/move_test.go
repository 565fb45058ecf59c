//go:build integration

package s3_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
)

func TestServerCopiesInParts(t *testing.T) {
	t.Parallel()
	st := realStore(t)
	text := strings.Repeat("0123456789abcde\n", 700_000) + "end"
	st.put(t, "in/a b+.csv", text)

	source := st.open(t)
	from, err := source.Stat(t.Context(), st.address("in/a b+.csv"))
	if err == nil {
		err = s3.CopyInParts(t.Context(), source, from, "done/a.csv")
	}
	if got := st.objects(t, "done")["a.csv"]; err != nil || string(got) != text {
		t.Errorf("the copy has %d of %d bytes: %v", len(got), len(text), err)
	}
}

func TestServerKeepsAReplacedObject(t *testing.T) {
	t.Parallel()
	st := realStore(t)
	st.put(t, "in/a.csv", "old")

	source := st.open(t)
	from, err := source.Stat(t.Context(), st.address("in/a.csv"))
	if err != nil {
		t.Fatal(err)
	}
	st.put(t, "in/a.csv", "new")

	err = source.(stage.Mover).Move(t.Context(), from, st.address("done/a.csv"))
	if got := st.objects(t, "in")["a.csv"]; !errors.Is(err, stage.ErrChanged) || string(got) != "new" {
		t.Errorf("the source has %q: %v", got, err)
	}
}
