//go:build integration

package s3_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
)

// The members' directories look like partitions of the root, which is at the top of the bucket.
func TestServerTableSet(t *testing.T) {
	t.Parallel()
	st, a := realStore(t), artifactOfTests
	var clients, lifecycles, probes atomic.Int64
	backend := s3.Backend(st.env(func(next http.RoundTripper) http.RoundTripper {
		clients.Add(1)
		return roundTrip(func(r *http.Request) (*http.Response, error) {
			reply, err := next.RoundTrip(r)
			if err != nil { // MinIO closes the connection after a failed condition, so the next request may be repeated
				t.Log(r.Method, r.URL.Path, err)
				return nil, err
			}
			if r.URL.Query().Has("lifecycle") {
				lifecycles.Add(1)
			} else if r.Method == http.MethodPost && strings.Contains(r.URL.Path, "/probe-") {
				probes.Add(1)
			}
			return reply, nil
		})
	}))
	top := st.at("", nil)
	top.File, top.Tables = "tables", "t={table}"
	root, err := backend.Open(t.Context(), top, true)
	must(t, err)
	must(t, root.(stage.Prober).Probe(t.Context(), a.Run))
	for i := range 3 {
		at := st.at(fmt.Sprint("t=", i), nil)
		at.Under = top.To
		member, err := backend.Open(t.Context(), at, true)
		must(t, err)
		_, err = member.(stage.Limited).Limits(t.Context())
		must(t, err)
		w, err := member.(stage.Bytes).Create(t.Context(), a)
		must(t, err)
		h, err := prepare(t, w, []byte("row"))
		must(t, err)

		if found, err := root.(stage.Finder).Found(t.Context()); len(found) > 0 || err != nil {
			t.Errorf("the root claims %v, %v", found, err)
		}
		must(t, root.Sweep(t.Context(), a.Run, nil))
		must(t, member.Publish(t.Context(), h))
		must(t, member.Sweep(t.Context(), a.Run, nil))
		must(t, member.Close())
	}
	must(t, root.Close())
	if clients.Load() != 1 || lifecycles.Load() != 1 || probes.Load() != 1 {
		t.Errorf("%d clients, %d lifecycle requests and %d test uploads; want one of each", clients.Load(), lifecycles.Load(), probes.Load())
	}
}
