package objectstest

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
)

// Conformance tests the contract of runstate.Objects. Each call of open returns a new client of the
// same, initially empty location.
func Conformance(t *testing.T, open func() runstate.Objects) {
	checkObjects(t, open)
	checkFolders(t, open())
	checkCreateRace(t, open)
}

// A folder is not an object, but an empty object is one.
func checkFolders(t *testing.T, s runstate.Objects) {
	ctx := t.Context()
	if err := s.Create(ctx, "job/folder/empty", nil); err != nil {
		t.Fatal(err)
	}

	if data, err := s.Get(ctx, "job/folder/empty"); err != nil || len(data) > 0 {
		t.Errorf("an empty object: %q, %v", data, err)
	}
	if _, err := s.Get(ctx, "job/folder"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a folder: %v", err)
	}
}

// An object is created once, and every later read or listing sees it.
func checkObjects(t *testing.T, open func() runstate.Objects) {
	s, ctx := open(), t.Context()
	if names, err := s.List(ctx, ""); err != nil || len(names) > 0 {
		t.Fatal(names, err)
	}
	for _, name := range []string{"job/run/journal-1/000001", "job/run/journal-1/000002", "job/run/beat", "job2/x"} {
		if _, err := s.Get(ctx, name); !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		if err := s.Create(ctx, name, []byte(name)); err != nil {
			t.Fatal(err)
		}
		if err := open().Create(ctx, name, []byte("other")); !errors.Is(err, fs.ErrExist) {
			t.Fatal(err)
		}
		if data, err := open().Get(ctx, name); err != nil || string(data) != name {
			t.Fatalf("%q, %v", data, err)
		}
	}
	for folder, want := range map[string][]string{"": {"job", "job2"}, "job": {"run"}, "job/run": {"beat", "journal-1"},
		"job/run/journal-1": {"000001", "000002"}, "none": nil} {
		if names, err := s.List(ctx, folder); err != nil || !slices.Equal(names, want) {
			t.Errorf("%q lists %q, %v", folder, names, err)
		}
	}
	for _, text := range []string{"1", "2"} {
		if err := s.Replace(ctx, "job/run/beat", []byte(text)); err != nil {
			t.Fatal(err)
		}
		if data, err := s.Get(ctx, "job/run/beat"); err != nil || string(data) != text {
			t.Fatalf("%q, %v", data, err)
		}
	}
}

// At most one of several concurrent creates succeeds, and a rejected one stores nothing. Any other
// error, such as SeaweedFS's occasional 500, leaves that writer's outcome unknown.
func checkCreateRace(t *testing.T, open func() runstate.Objects) {
	const rounds, writers = 3, 4
	decided := 0
	for round := 0; decided < rounds; round++ {
		name := fmt.Sprintf("job/keys/k/%06d", round)
		var all sync.WaitGroup
		errs := make([]error, writers)
		for i := range errs {
			s := open()
			all.Go(func() { errs[i] = s.Create(t.Context(), name, []byte(fmt.Sprint(i))) })
		}
		all.Wait()
		winner := slices.Index(errs, nil)
		unknown := slices.ContainsFunc(errs, func(err error) bool { return err != nil && !errors.Is(err, fs.ErrExist) })
		if winner < 0 && unknown && round < 3*rounds {
			continue
		}
		data, err := open().Get(t.Context(), name)
		if err != nil || winner < 0 || slices.Contains(errs[winner+1:], nil) || string(data) != fmt.Sprint(winner) {
			t.Fatalf("the writers got %v, and the object holds %q, %v", errs, data, err)
		}
		decided++
	}
}
