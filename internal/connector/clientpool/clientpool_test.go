package clientpool

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clinkctl/clinkctl/stage"
)

// counter numbers its clients from 1.
type counter struct {
	Pool[int]
	closable       bool
	opened, closed int
}

func (c *counter) get(t *testing.T, at stage.Place, server string, want int) (release func() error) {
	t.Helper()
	got, release, err := c.Get(at, server, func() (int, func() error, error) {
		c.opened++
		if !c.closable {
			return c.opened, nil, nil
		}
		return c.opened, func() error { c.closed++; return nil }, nil
	})
	if err != nil || got != want {
		t.Fatalf("%+v at %s got client %d, %v; want %d", at, server, got, err, want)
	}
	return release
}

var member = stage.Place{To: "lake/a", Under: "lake"}

func TestWhichPlacesShare(t *testing.T) {
	var c counter
	c.get(t, stage.Place{To: "lake", Tables: "{table}", Reach: map[string]any{}}, "x", 1)
	c.get(t, member, "x", 1)
	c.get(t, member, "y", 2)
	c.get(t, stage.Place{Under: "pond"}, "x", 3)
	c.get(t, stage.Place{Under: "lake", Reach: map[string]any{"retries": 2}}, "x", 4)
	c.get(t, stage.Place{Under: "lake", Reach: map[string]any{"retries": 2.0}}, "x", 4)
	c.get(t, stage.Place{To: "lake"}, "x", 5)
	c.get(t, stage.Place{To: "lake"}, "x", 6)
}

func TestLastReleaseCloses(t *testing.T) {
	c := counter{closable: true}
	first, second := c.get(t, member, "", 1), c.get(t, member, "", 1)
	if err := errors.Join(first(), first()); err != nil || c.closed != 0 {
		t.Fatalf("a client in use was closed: %v", err)
	}
	if err := second(); err != nil || c.closed != 1 {
		t.Fatalf("closed %d times: %v", c.closed, err)
	}
	c.get(t, member, "", 2)
}

func TestUnusedClientExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c counter
		_ = c.get(t, member, "", 1)()
		held := c.get(t, member, "", 1)
		time.Sleep(2 * reuse)
		_, _ = c.get(t, member, "", 1)(), held()
		c.get(t, member, "", 2)
	})
}

func TestFailuresAreNotKept(t *testing.T) {
	var c counter
	failure := errors.New("refused")
	if _, _, err := c.Get(member, "", func() (int, func() error, error) { return 0, nil, failure }); err != failure {
		t.Fatal(err)
	}
	c.get(t, member, "", 1)

	var m Memo[int]
	_, _ = m.Get(t.Context(), func() (int, error) { return 0, failure })
	_, _ = m.Get(t.Context(), func() (int, error) { return 1, nil })
	if got, err := m.Get(t.Context(), func() (int, error) { return 2, nil }); got != 1 || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
}
