//go:build integration && !slim

package cloud_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/stage"
)

// command runs clinkctl in this process, against the bucket's current server.
func (b *bucket) command(w *harness.Workspace, name string, args ...string) harness.Result {
	args = append([]string{name, "--from", w.Path("orders.csv")}, args...)
	for option, value := range b.options(b.server) {
		args = append(args, "--set", "sinks.0."+b.backend().Name+"."+option+"="+fmt.Sprint(value))
	}
	return w.Call(production.Wiring(), args...)
}

// The commit succeeds, a consumer takes the file, and the reply is lost.
func TestGCSLostReplyDoesNotPublishTwice(t *testing.T) {
	t.Parallel()
	b, key := newGCS(t), "x/"+first.Name()
	var deliveries atomic.Int64
	b.intercept()(func(r *http.Request, _ []byte, forward func()) int {
		if !isCommit(r) || deliveries.Load() > 0 {
			return 0
		}
		forward()
		b.remove(key)
		deliveries.Add(1)
		return http.StatusServiceUnavailable
	})
	s := b.sink(b.place("x", nil))
	h, err := prepare(t, s, first, []byte("row"))
	must(t, err)
	for range 2 {
		if err := s.Publish(t.Context(), h); err == nil || len(b.keys(key)) > 0 {
			t.Fatalf("Publish: %v; objects: %q", err, b.keys(key))
		}
	}
	if e, err := s.Inspect(t.Context(), h); err != nil || e.State != stage.Gone || e.NeverPublished {
		t.Errorf("Inspect = %+v, %v", e, err)
	}
	if condition := s.(stage.Conditional).Condition(); condition != "" {
		t.Errorf("the retry's 404 was taken for a missing operation: %s", condition)
	}
}

func TestGCSWithoutMove(t *testing.T) {
	t.Parallel()
	const guarantee = "exactly_once barring removal of a file before its manifest appears"
	for _, status := range []int{http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound} {
		t.Run(strconv.Itoa(status), func(t *testing.T) {
			t.Parallel()
			b, w := newGCS(t), harness.NewWorkspace(t)
			b.intercept()(func(r *http.Request, _ []byte, _ func()) int {
				if isMove(r) {
					return status
				}
				return 0
			})
			to := []string{"--to", b.url + "/o.csv", "--key", "k"}
			b.command(w, "run", append(to, "--set", "guarantee=exactly_once")...).Exits(64, "").Says(guarantee)
			b.command(w, "run", append(to, "--verbose")...).Exits(0, "").Prints(guarantee).Says("lacks or denies objects.move")
			if got, left := string(b.get("o.csv")), b.keys(".clinkctl/staged/"); got != w.ReadFile("orders.csv") || len(left) > 0 {
				t.Errorf("o.csv holds %q; still staged: %q", got, left)
			}
		})
	}
}

// A run that has reported the full guarantee must not fall back to copying.
func TestGCSKeepsMovingAfterProbe(t *testing.T) {
	t.Parallel()
	b := newGCS(t)
	inject := b.intercept()
	s := b.sink(b.place("x", nil))
	must(t, s.(stage.Prober).Probe(t.Context(), first.Run))
	h, err := prepare(t, s, first, []byte("row"))
	must(t, err)
	inject(func(r *http.Request, _ []byte, _ func()) int {
		if isMove(r) {
			return http.StatusForbidden
		}
		return 0
	})
	if err := s.Publish(t.Context(), h); !errors.Is(err, fs.ErrPermission) || len(b.keys("x/sub")) > 0 {
		t.Errorf("Publish: %v; objects: %q", err, b.keys("x/sub"))
	}
	inject(nil)
	must(t, s.Publish(t.Context(), h))
}

// Earlier releases staged files without the metadata that proves their publication.
func TestGCSPublishesFileStagedWithoutToken(t *testing.T) {
	t.Parallel()
	b := newGCS(t)
	s := b.sink(b.place("x", nil))
	h, err := prepare(t, s, first, []byte("row"))
	must(t, err)
	b.put(b.keys("x/.clinkctl/staged/")[0], []byte("row"))
	must(t, s.Publish(t.Context(), h))
	if got, left := string(b.get("x/"+first.Name())), b.keys("x/.clinkctl/staged/"); got != "row" || len(left) > 0 {
		t.Errorf("the file holds %q; still staged: %q", got, left)
	}
}
