package s3_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func prepare(t *testing.T, w stage.ByteWriter, data []byte) (runstate.Handle, error) {
	t.Helper()
	_, err := w.Write(data)
	must(t, err)
	return w.Prepare(t.Context(), 1, runstate.DigestOf(data))
}

// With default options, the server rejects a part that changed in transit.
func testCorruptedPart(t *testing.T, st *store) {
	corrupt := func(next http.RoundTripper) http.RoundTripper {
		return roundTrip(func(r *http.Request) (*http.Response, error) {
			// MinIO resets the connection after rejecting a part, and this sink does not retry.
			r.Close = true
			if r.URL.Query().Has("partNumber") && strings.Contains(r.URL.Path, "/sub0-") {
				r.Body = io.NopCloser(strings.NewReader("201"))
			}
			return next.RoundTrip(r)
		})
	}
	s, err := s3.Backend(st.env(corrupt)).Open(t.Context(), st.at("x", map[string]any{"retries": 1}), true)
	must(t, err)
	if _, err := prepare(t, create(t, s), []byte("200")); err == nil {
		t.Error("the corrupted part was accepted with MD5")
	}
	must(t, s.(stage.Prober).Probe(t.Context(), monday))
	if _, err := prepare(t, create(t, s), []byte("200")); err == nil {
		t.Error("the corrupted part was accepted with the probed checksum")
	}
}

// An object that was published and then deleted must not be rebuilt automatically.
func testConsumedObject(t *testing.T, st *store) {
	s := st.sink(t, nil)
	h, err := prepare(t, create(t, s), []byte("row"))
	must(t, err)
	must(t, s.Publish(t.Context(), h))
	must(t, s.(stage.Directory).Remove(t.Context(), h.Name))
	if e, err := s.Inspect(t.Context(), h); err != nil || e.State != stage.Gone || e.NeverPublished {
		t.Errorf("Inspect: %+v, %v", e, err)
	}
}

// A rebuilt object satisfies the old handle too, even if the options have changed since.
func testRestage(t *testing.T, st *store) {
	data := make([]byte, 5*mib+1)
	ctx := t.Context()
	first := map[string]any{"part_size": "5MiB"}
	if st.fake != nil {
		first["checksum"] = "sha256" // depends on the part sizes
	}
	lost, err := prepare(t, create(t, st.sink(t, first)), data)
	must(t, err)
	s, a := st.sink(t, map[string]any{"part_size": "8MiB", "checksum": "crc32c"}), artifactOfTests
	a.Attempt++
	w, err := s.(stage.Restager).Restage(ctx, a, lost)
	must(t, err)
	rebuilt, err := prepare(t, w, data)
	must(t, err)
	must(t, s.Abort(ctx, lost))
	must(t, s.Publish(ctx, rebuilt))
	for _, h := range []runstate.Handle{lost, rebuilt} {
		if e, err := s.Inspect(ctx, h); err != nil || e.State != stage.Published {
			t.Errorf("attempt %d: %+v, %v", h.Attempt, e, err)
		}
	}
}

func testSpecialKeys(t *testing.T, st *store) {
	var want []string
	for _, name := range []string{"a\x01b", "a b", "a%2Fb", "a&b=c", "a+b", "größe"} {
		if st.fake == nil && strings.Contains(name, "\x01") {
			// versitygw cannot list this name correctly, but it must not break the listing.
			st.put(t, "in/a b/"+name, "x")
			continue
		}
		st.put(t, "in/"+name+"/"+name+".csv", "x")
		want = append(want, name)
	}
	if got, err := st.state(t, "in").List(t.Context(), ""); err != nil || !slices.Equal(got, want) {
		t.Errorf("directories: %q, %v; want %q", got, err, want)
	}
	for i, name := range want {
		want[i] = st.address("in/" + name + "/" + name + ".csv")
	}
	if got, err := st.open(t).List(t.Context(), st.address("in/*/*.csv")); err != nil || !slices.Equal(got, want) {
		t.Errorf("objects: %q, %v; want %q", got, err, want)
	}
}
