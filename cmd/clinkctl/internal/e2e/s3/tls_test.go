package s3_test

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// No request leaves without TLS verification, and none goes where it was not meant to.

// overTLS puts the store behind TLS, with a certificate that no system trusts. It gives the option ca that trusts it.
func (w *s3World) overTLS() (ca string) {
	w.T.Helper()
	w.server = httptest.NewUnstartedServer(http.HandlerFunc(w.serve))
	w.server.Config.ErrorLog = harness.DiscardLog()
	w.server.StartTLS()
	w.T.Cleanup(w.server.Close)
	w.Options["endpoint"] = w.server.URL
	w.WriteFile("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: w.server.Certificate().Raw})))
	return w.Path("ca.pem")
}

func TestTLSIsVerified(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	ca := w.overTLS()
	w.Options["retries"] = "5" // it is not asked again: trust does not come by waiting
	var tries atomic.Int64
	w.around = harness.Observe(func(*http.Request) { tries.Add(1) })
	w.run().Exits(1, "").Says("certificate cannot be verified", "the ca option")
	if n := tries.Load(); n != 1 {
		t.Errorf("%d tries", n)
	}
	w.around = nil
	if n := len(w.store.Requests()); n != 0 {
		t.Fatalf("%d requests were answered", n)
	}
	w.Options["ca"] = ca
	w.run().Exits(0, "")
	w.exactlyOnce()
	for _, r := range w.store.Requests() {
		if !r.TLS {
			t.Errorf("%s came without TLS", r.Verb)
		}
	}
}

func TestTLSByAWSCABundle(t *testing.T) {
	w := newS3World(t)
	t.Setenv("AWS_CA_BUNDLE", w.overTLS())
	w.run().Exits(0, "")
	w.exactlyOnce()
	w.Options["ca"] = w.Path("orders.csv")
	w.run("--key", "k").Exits(64, "").Says("orders.csv")
}

// A certificate for another name proves nothing, however well it is signed.
func TestTLSOtherName(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.Options["ca"] = w.overTLS()
	w.Options["endpoint"] = strings.Replace(w.server.URL, "127.0.0.1", "localhost", 1)
	w.run().Exits(1, "").Says("certificate cannot be verified")
	if n := len(w.store.Requests()); n != 0 {
		t.Errorf("%d requests were answered", n)
	}
}

func TestTLSOldVersion(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.Options["ca"] = w.overTLS()
	old := httptest.NewUnstartedServer(http.HandlerFunc(w.serve))
	old.Config.ErrorLog = harness.DiscardLog()
	old.TLS = &tls.Config{MaxVersion: tls.VersionTLS11}
	old.StartTLS()
	t.Cleanup(old.Close)
	w.Options["endpoint"] = old.URL
	w.run().Exits(1, "").Says("protocol version")
}

// A store that sends elsewhere is not followed: no request, and no signature, reaches the other place. Neither does one
// leave https for http.
func TestRedirectIsNotFollowed(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusTemporaryRedirect, http.StatusMovedPermanently} {
		for _, verb := range quick(4, []s3test.Verb{s3test.GetObject, s3test.CreateMultipartUpload, s3test.CompleteMultipartUpload, s3test.HeadObject}) {
			t.Run(http.StatusText(status)+" "+string(verb), func(t *testing.T) {
				w := newS3World(t)
				w.Options["ca"] = w.overTLS()
				var strayed atomic.Int64
				elsewhere := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { strayed.Add(1) }))
				t.Cleanup(elsewhere.Close)
				w.around = harness.RequireTLS(t)
				w.set(s3test.Redirect, s3test.On{Verb: verb, Status: status, Location: elsewhere.URL + "/lake", Region: "eu-north-1"})
				e := w.run()
				if e.Code != 1 && e.Code != 3 && e.Code != 64 {
					t.Errorf("exit %d: %s", e.Code, e.Err)
				}
				if n := strayed.Load(); n != 0 {
					t.Errorf("%d requests went elsewhere", n)
				}
				w.unset()
				w.run().Exits(0, "")
				w.exactlyOnce()
			})
		}
	}
}

// A bit flips after TLS has ended, as in a load balancer.
func TestCorruptionBehindTLS(t *testing.T) {
	t.Parallel()
	for _, sum := range []string{"auto", "md5", "crc32c"} {
		w := newS3World(t)
		w.Options["ca"], w.Options["checksum"] = w.overTLS(), sum
		flip := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			if matches(s3test.UploadPart, r) && strings.Contains(r.URL.Path, "/sub0-") {
				data, _ := io.ReadAll(r.Body) // a short read corrupts the part too
				r.Body = io.NopCloser(bytes.NewReader(bytes.Replace(data, []byte("name"), []byte("oame"), 1)))
			}
			w.store.ServeHTTP(rw, r)
		})
		w.handle.Store(&flip)
		w.run().Exits(3, w.ResumeCommand())
		w.handle.Store(nil)
		w.resume().Exits(0, "")
		w.exactlyOnce()
	}
}
