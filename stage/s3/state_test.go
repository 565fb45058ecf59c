package s3_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects/objectstest"
	"github.com/clinkctl/clinkctl/stage/s3"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

func (st *store) state(t *testing.T, prefix string) runstate.Objects {
	t.Helper()
	s, err := s3.Backend(st.env(nil)).State(t.Context(), st.at(prefix, map[string]any{"retries": 1}))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func testState(t *testing.T, st *store) {
	objectstest.Conformance(t, func() runstate.Objects { return st.state(t, "deep/state") })
}

// A put that nobody has answered is unknown; it is not said that the name is taken, and not that it is free.
func TestStateUnknown(t *testing.T) {
	t.Parallel()
	st, fake := fakeStore(t)
	s := st.state(t, "state")
	fake.Set(s3test.DropReplyAfter, s3test.On{Verb: s3test.PutObject, Times: 1})
	if err := s.Create(t.Context(), "a", []byte("1")); err == nil || errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	fake.Set(s3test.ConditionalConflict, s3test.On{Verb: s3test.PutObject})
	if err := s.Create(t.Context(), "b", []byte("1")); err == nil || errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	fake.Set(s3test.SlowDown, s3test.On{Verb: s3test.GetObject, Times: 1})
	if _, err := s.Get(t.Context(), "none"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}
