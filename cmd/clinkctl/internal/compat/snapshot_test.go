//go:build linux

package compat

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

const bucket = "lake"

// snapshot is a stored workspace. The object store is kept as the requests that modified it,
// because the parts of an incomplete upload cannot be read back.
type snapshot struct {
	Files    []file
	Requests []request
}

type file struct {
	Name     string
	Dir      bool
	Modified time.Time
	Data     []byte
}

type request struct {
	Method, URL string
	Header      http.Header
	Body        []byte
}

// objectStore is an in-memory S3 server that records successful modifications in order.
type objectStore struct {
	*s3test.Server
	url string

	mu       sync.Mutex
	requests []request
}

func newObjectStore(t *testing.T) *objectStore {
	s := &objectStore{Server: s3test.New(s3test.Options{Buckets: []string{bucket}})}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *objectStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client was killed
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := &statusWriter{w, http.StatusOK}
	s.Server.ServeHTTP(reply, r)
	if r.Method != http.MethodGet && r.Method != http.MethodHead && reply.status/100 == 2 {
		header := r.Header.Clone()
		header.Del("Authorization")
		header.Del("User-Agent")
		s.requests = append(s.requests, request{r.Method, r.URL.RequestURI(), header, body})
	}
}

type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// files reads the directory tree, ignoring entries that a running process removes meanwhile.
func (w *workspace) files() (files []file) {
	root := os.DirFS(w.dir)
	check(w.t, fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		var data []byte
		if err == nil {
			info, err = d.Info()
		}
		// The reserve only sets disk space aside for the journal.
		if err == nil && !d.IsDir() && d.Name() != "reserve" {
			data, err = fs.ReadFile(root, name)
		}
		if err == nil {
			files = append(files, file{name, d.IsDir(), info.ModTime().UTC(), data})
		} else if !os.IsNotExist(err) {
			return err
		}
		return nil
	}))
	return files
}

// contents returns the files and objects whose names start with prefix.
func (w *workspace) contents(prefix string) map[string]string {
	found := map[string]string{}
	for _, f := range w.files() {
		if !f.Dir && strings.HasPrefix(f.Name, prefix) {
			found[f.Name] = string(f.Data)
		}
	}
	for _, key := range w.store.Keys(bucket) {
		if o, ok := w.store.Object(bucket, key); ok && strings.HasPrefix(key, prefix) {
			found[key] = string(o.Data)
		}
	}
	return found
}

func snapshotPath(release, name string) string {
	return filepath.Join("testdata", release, name+".json.gz")
}

func (w *workspace) save(name string) {
	w.store.mu.Lock()
	defer w.store.mu.Unlock()
	var data bytes.Buffer
	z := gzip.NewWriter(&data)
	check(w.t, json.NewEncoder(z).Encode(snapshot{w.files(), w.store.requests}))
	check(w.t, z.Close())
	check(w.t, os.WriteFile(snapshotPath(*recording, name), data.Bytes(), 0o644))
}

// restore returns a workspace as a release left it.
func restore(t *testing.T, release, name string) *workspace {
	data, err := os.ReadFile(snapshotPath(release, name))
	check(t, err)
	z, err := gzip.NewReader(bytes.NewReader(data))
	check(t, err)
	var s snapshot
	check(t, json.NewDecoder(z).Decode(&s))

	w := newWorkspace(t, name)
	for _, f := range s.Files {
		at := filepath.Join(w.dir, f.Name)
		if f.Dir {
			check(t, os.MkdirAll(at, 0o755))
		} else {
			w.write(f.Name, string(f.Data))
			check(t, os.Chtimes(at, f.Modified, f.Modified))
		}
	}
	for _, r := range s.Requests {
		req, reply := httptest.NewRequest(r.Method, r.URL, bytes.NewReader(r.Body)), httptest.NewRecorder()
		req.Header = r.Header
		w.store.ServeHTTP(reply, req)
		if reply.Code/100 != 2 {
			t.Fatalf("replay %s %s: %d %s", r.Method, r.URL, reply.Code, reply.Body)
		}
	}
	return w
}
