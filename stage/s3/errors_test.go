package s3_test

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
)

// Ceph RGW answers ListParts for an unknown upload with NoSuchKey. Here, every request does.
func TestNoSuchKeyMeansNoSuchUpload(t *testing.T) {
	t.Parallel()
	st, _ := fakeStore(t)
	var translated atomic.Int64
	translate := func(next http.RoundTripper) http.RoundTripper {
		return roundTrip(func(r *http.Request) (*http.Response, error) {
			reply, err := next.RoundTrip(r)
			if err != nil || reply.StatusCode != http.StatusNotFound || !r.URL.Query().Has("uploadId") {
				return reply, err
			}
			translated.Add(1)
			return answer(r, http.StatusNotFound, "NoSuchKey"), reply.Body.Close()
		})
	}
	s, err := s3.Backend(st.env(translate)).Open(t.Context(), st.at("x", nil), true)
	must(t, err)
	must(t, s.(stage.Prober).Probe(t.Context(), artifactOfTests.Run))
	h, err := prepare(t, create(t, s), []byte("row"))
	must(t, err)
	must(t, s.Abort(t.Context(), h))
	must(t, s.Abort(t.Context(), h)) // now AbortMultipartUpload gets the code too
	if err := s.Publish(t.Context(), h); err == nil {
		t.Error("publishing an aborted upload succeeded")
	}
	if e, err := s.Inspect(t.Context(), h); err != nil || e.State != stage.Gone || e.NeverPublished {
		t.Errorf("got %+v, %v; want gone, with no proof that it was never published", e, err)
	}
	if translated.Load() == 0 {
		t.Error("no reply was translated")
	}
}
