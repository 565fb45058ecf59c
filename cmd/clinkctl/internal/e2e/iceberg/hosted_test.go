//go:build integration && !slim

package iceberg

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestHeaders(t *testing.T) {
	f := newFixture(t, "rest")
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Polaris-Realm") == "main" && r.Header.Get("X-Api-Key") == "key-4711" {
			next.ServeHTTP(w, r)
		} else {
			http.Error(w, fmt.Sprintf(`{"error": {"message": "no realm for %s"}}`, r.Header.Get("X-Api-Key")), http.StatusForbidden)
		}
	})))
	t.Setenv("API_KEY", "key-4711")
	output := f.run(64, "--set", "sinks.0.iceberg.headers=[X-Api-Key=key-4711]").Says("env:NAME").Err
	output += f.run(64, "--set", "sinks.0.iceberg.headers=[X-Api-Key=env:API_KEY]").Says("no realm").Err
	output += f.run(0, "-v", "--set", "sinks.0.iceberg.headers=[Polaris-Realm=main, X-Api-Key=env:API_KEY]").Err
	if output += string(f.State().Begun.Plan); strings.Contains(output, "key-4711") {
		t.Errorf("a secret was disclosed: %s", output)
	}
}

// Like Glue, the proxy refuses a table without a location.
func TestCatalogWithoutDefaultLocation(t *testing.T) {
	f := newFixture(t, "rest")
	f.name = strings.Replace(f.name, "shop.", "", 1) + ".orders"
	f.python(fmt.Sprintf(`catalog.create_namespace(name.split(".")[0], {"location": %q})`, "file://"+f.Path("namespace")))
	hidden := true
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/tables") && !bytes.Contains(peek(r), []byte(`"location":"file`)):
			w.WriteHeader(http.StatusBadRequest)
		case hidden && r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, strings.TrimSuffix(f.name, ".orders")):
			w.WriteHeader(http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})))
	f.run(64).Says("iceberg.location")
	hidden = false
	f.run(0)
	f.expect("t.location()", "file://"+f.Path("namespace/orders"))
}

// keyGate is in front of the S3 server. It accepts only the keys that it has issued, for one prefix, and like the
// policies of hosted catalogs, it does not let them list or abort uploads.
type keyGate struct {
	t              *testing.T
	server, prefix string

	mu       sync.Mutex
	issued   int
	revoked  int // keys up to this number
	lastUsed int
}

var vendedKey = regexp.MustCompile(`Credential=VENDED(\d+)/`)

func (g *keyGate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.mu.Lock()
	defer g.mu.Unlock()
	key := 0
	query := r.URL.Query()
	code := ""
	if m := vendedKey.FindStringSubmatch(r.Header.Get("Authorization")); m != nil && r.Header.Get("X-Amz-Security-Token") == "session-"+m[1] {
		_, _ = fmt.Sscan(m[1], &key)
	}
	uploads := query.Has("uploads") && r.Method == http.MethodGet || query.Has("uploadId") && (r.Method == http.MethodGet || r.Method == http.MethodDelete)
	switch {
	case key == 0 || uploads || !strings.HasPrefix(strings.TrimSuffix(r.URL.Path, "/")+"/"+query.Get("prefix"), g.prefix):
		w.WriteHeader(http.StatusForbidden)
		code = "AccessDenied"
	case key <= g.revoked:
		w.WriteHeader(http.StatusBadRequest)
		code = "ExpiredToken"
	default:
		g.lastUsed = key
		if query.Has("partNumber") && g.revoked == 0 {
			g.revoked = g.issued // in the middle of an upload
		}
		g.forward(w, r)
		return
	}
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (g *keyGate) forward(w http.ResponseWriter, r *http.Request) {
	body, out := peek(r), r.Clone(r.Context())
	out.RequestURI = ""
	out.Host = g.server
	out.URL.Scheme = "http"
	out.URL.Host = g.server
	out.Body = io.NopCloser(bytes.NewReader(body))
	if len(body) == 0 {
		out.Body = http.NoBody
	}
	out.Header.Del("X-Amz-Security-Token")
	sign(g.t, out, body, "s3", time.Now())
	reply, err := http.DefaultTransport.RoundTrip(out)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer reply.Body.Close()
	maps.Copy(w.Header(), reply.Header)
	w.WriteHeader(reply.StatusCode)
	_, _ = io.Copy(w, reply.Body) // the client notices a short reply
}

// vend adds a new key to every table that the catalog returns to a client that asks for one.
func (g *keyGate) vend(endpoint string) interceptor {
	return func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		r.Header.Del("Accept-Encoding")
		reply := httptest.NewRecorder()
		next.ServeHTTP(reply, r)
		var body map[string]any
		decoder := json.NewDecoder(bytes.NewReader(reply.Body.Bytes()))
		decoder.UseNumber()
		w.WriteHeader(reply.Code)
		if decoder.Decode(&body) != nil || body["metadata"] == nil || r.Header.Get("X-Iceberg-Access-Delegation") == "" {
			_, _ = reply.Body.WriteTo(w)
			return
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		g.issued++
		body["config"] = map[string]string{"s3.endpoint": endpoint, "s3.path-style-access": "true"}
		body["storage-credentials"] = []any{map[string]any{"prefix": "s3:/" + g.prefix, "config": map[string]string{
			"s3.access-key-id": fmt.Sprint("VENDED", g.issued), "s3.secret-access-key": "vended-secret", "s3.session-token": fmt.Sprint("session-", g.issued)}}}
		check(g.t, json.NewEncoder(w).Encode(body))
	}
}

func TestVendedCredentials(t *testing.T) {
	bucket, f := newFixture(t, "s3"), newFixture(t, "rest")
	_, warehouse, _ := strings.Cut(bucket.to, "?warehouse=s3:/")
	server, err := url.Parse(variable(t, "S3"))
	check(t, err)
	gate := &keyGate{t: t, server: server.Host, prefix: warehouse + "/orders"}
	front := httptest.NewServer(gate)
	defer front.Close()
	bucket.properties["uri"] = f.properties["uri"]
	f.properties = bucket.properties

	// The job's own credentials would reach only the gate.
	t.Setenv("AWS_ENDPOINT_URL", front.URL)
	f.flags = []string{"--set", "sinks.0.iceberg.vended_credentials=true", "--set", "sinks.0.iceberg.properties=[write.data.path=s3:/" + gate.prefix + "]"}
	f.run(64).Says("metadata_to")
	f.flags = append(f.flags, "--set", "sinks.0.iceberg.metadata_to="+f.Path("records"), "-v")
	f.run(64).Says("enable credential vending")

	t.Setenv("AWS_ENDPOINT_URL", "http://127.0.0.1:1")
	f.intercept.Store(new(gate.vend(front.URL)))
	output := f.run(0).Err
	f.expect(ids+", check_files(t)", allIDs+" 2")
	if gate.revoked == 0 || gate.lastUsed <= gate.revoked {
		t.Errorf("key %d was used last, and those up to %d have expired", gate.lastUsed, gate.revoked)
	}
	f.WriteFile("job.yaml", fmt.Sprintf("source: {path: %q}\nsinks: [{to: %q, table: %s, iceberg: {vended_credentials: true, metadata_to: %q}}]\non_existing: add\n",
		f.Path("orders.csv"), f.to, f.name, f.Path("records")))
	f.call(0, "doctor", f.Path("job.yaml"), "--key", "next").Prints("vended credentials")
	f.call(0, "run", f.Path("job.yaml"), "--key", "next")
	f.call(0, "verify", "--deep", f.Path("job.yaml"))
	found, _ := exec.Command("grep", "-rlE", "vended-secret|session-[0-9]", f.Dir).Output() // it fails without a match
	if len(found) > 0 || strings.Contains(output, "vended-secret") {
		t.Errorf("a secret was stored or logged: %s%s", found, output)
	}
}

// Like Polaris, the proxy refuses the default location, which a renamed table still has.
func TestCatalogRefusesOverlap(t *testing.T) {
	f := newFixture(t, "rest")
	f.name = strings.Replace(f.name, "shop.", "", 1) + ".orders"
	f.python(fmt.Sprintf(`catalog.create_namespace(name.split(".")[0], {"location": %q})`, "file://"+f.Path("namespace")))
	f.intercept.Store(new(interceptor(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/tables") && !bytes.Contains(peek(r), []byte("/orders-")) {
			http.Error(w, `{"error": {"message": "Unable to create table at location because it conflicts with existing table or namespace"}}`, http.StatusForbidden)
		} else {
			next.ServeHTTP(w, r)
		}
	})))
	f.run(0)
	f.expect("t.location()[:-8]", "file://"+f.Path("namespace/orders-"))
}
