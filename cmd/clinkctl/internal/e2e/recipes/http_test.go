//go:build integration

package recipes_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// download is a job that reads a URL, which redirects to the current handler.
type download struct {
	*fixture
	handler atomic.Pointer[http.HandlerFunc]
	command []string
}

func newDownload(t *testing.T) *download {
	d := &download{fixture: newFixture(t)}
	mux := http.NewServeMux()
	mux.HandleFunc("/rates.csv", func(w http.ResponseWriter, r *http.Request) { (*d.handler.Load())(w, r) })
	mux.HandleFunc("/latest", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"of the redirect"`)
		http.Redirect(w, r, "/rates.csv", http.StatusFound)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)

	d.command = []string{"clinkctl", "run", "--name", "rates", "--from-command", "configs/sources/from-http.sh " + server.URL + "/latest",
		"--from-format", "csv", "--incremental", "bookmark", "--to", "lake/"}
	return d
}

func (d *download) serve(handler http.HandlerFunc) { d.handler.Store(&handler) }

// file serves a text with an ETag, and answers conditional requests.
func file(etag, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", etag)
		http.ServeContent(w, r, "rates.csv", time.Time{}, strings.NewReader(text))
	}
}

func TestHTTPExportsEachVersionOnce(t *testing.T) {
	d := newDownload(t)
	d.serve(file(`"1"`, "id\n1\n2\n"))
	d.exec(0, d.command...).Prints("2 rows")

	d.serve(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("If-None-Match"); got != `"1"` {
			t.Errorf("If-None-Match is %q", got)
		}
		file(`"1"`, "id\n1\n2\n")(w, r)
	})
	d.LoseState()
	d.exec(0, d.command...).Prints("up to date")

	// This server ignores If-None-Match, and sends chunks.
	d.serve(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("ETag", `W/"2 $x"`)
		w.(http.Flusher).Flush()
		_, _ = io.WriteString(w, "id\n3\n") // the run reports a failure
	})
	d.exec(0, d.command...).Prints("1 row")
	d.exec(0, d.command...).Prints("up to date")

	d.equal(d.duckdb(":memory:", "SELECT id FROM 'lake/*.csv' ORDER BY id"), "[(1,), (2,), (3,)]")
}

func TestHTTPPublishesNoDoubtfulBody(t *testing.T) {
	d := newDownload(t)
	for _, c := range []struct {
		status int
		header http.Header
		want   string
	}{
		{http.StatusServiceUnavailable, http.Header{"Etag": {`"1"`}}, "503"},
		{http.StatusPartialContent, http.Header{"Etag": {`"1"`}}, "status 206"},
		{http.StatusOK, http.Header{"Etag": {`"1"`}, "Content-Length": {"100"}}, "curl: (18)"},
		{http.StatusOK, http.Header{"Etag": {`"1"`}, "Transfer-Encoding": {"identity"}}, "sends no length"},
		{http.StatusOK, nil, "sends no ETag"},
	} {
		d.serve(func(w http.ResponseWriter, _ *http.Request) {
			for name, values := range c.header {
				w.Header()[name] = values
			}
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, "id\n9\n") // the run reports a failure
		})
		d.exec(1, d.command...).Says(c.want)
	}
	if files, _ := filepath.Glob(d.Path("lake/sub*")); len(files) > 0 {
		t.Fatalf("published %v", files)
	}

	d.serve(file(`"1"`, "id\n1\n"))
	d.exec(0, d.command...).Prints("1 row")
}
