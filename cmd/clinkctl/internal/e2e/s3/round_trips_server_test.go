//go:build integration

package s3_test

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// requestLog has the method and unescaped URL of each request to a workspace's server.
type requestLog struct {
	mu    sync.Mutex
	lines []string
}

func requestLine(r *http.Request) string {
	query, _ := url.QueryUnescape(r.URL.RawQuery)
	return r.Method + " " + r.URL.Path + "?" + query
}

func logRequests(w *harness.Workspace) *requestLog {
	log := &requestLog{}
	proxyServer(w, func(rw http.ResponseWriter, r *http.Request, server http.Handler) {
		log.mu.Lock()
		log.lines = append(log.lines, requestLine(r))
		log.mu.Unlock()
		server.ServeHTTP(rw, r)
	})
	return log
}

// expect checks that some requests match a regular expression, and at most limit.
func (l *requestLog) expect(t *testing.T, pattern string, limit int) {
	t.Helper()
	found := l.matching(pattern)
	if len(found) == 0 || len(found) > limit {
		t.Errorf("%d requests match %s, want 1 to %d:\n%s", len(found), pattern, limit, strings.Join(found, "\n"))
	}
}

// matching returns the requests that match a regular expression.
func (l *requestLog) matching(pattern string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()

	wanted := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(l.lines), func(line string) bool { return !wanted.MatchString(line) })
}

// thirdNight runs a job with its state in the bucket twice, and returns the arguments of its next run.
func thirdNight(t *testing.T) (harness.SplitStore, []string) {
	s := newSplitStore(t)
	s.Settings = ""
	s.Deliver(1, 2, 3)
	job := s.Job("job", "in-{key}.csv", "/out/")
	night := func(key string) []string { return []string{"run", job, "--state", s.To + "/state", "--key", key} }

	s.Exec(0, night("1")...)
	s.Exec(0, night("2")...)
	return s, night("3")
}

func TestServerRequestsOfOneFile(t *testing.T) {
	t.Parallel()
	s, run := thirdNight(t)
	log := logRequests(s.Workspace)
	s.Exec(0, run...)

	// The probe sends its part a second time to a server that does not verify a CRC32, such as Ceph.
	const probePart = `probe-.*partNumber=1`
	log.expect(t, probePart, 2)
	log.expect(t, `out/`, 41+len(log.matching(probePart)))
	log.expect(t, `^GET .*state/`, 26) // the number of heartbeats, which are writes, depends on the time
	log.expect(t, `state/job/index/latest`, 3)
}

// The first request of each group is answered only once the others have arrived.
func TestServerIndependentRequestsOverlap(t *testing.T) {
	t.Parallel()
	s, run := thirdNight(t)
	for _, group := range [][]string{
		{`lifecycle`, `prefix=state/$`},
		{`^GET .*/index-.*-000002`, `^GET .*/index-.*-000003`},
		{`^GET /\S+/out/.clinkctl/key-`, `prefix=out/.clinkctl/key-`, `keys-indexed`},
		{`^HEAD .*/id\?`, `^HEAD .*/probe-`, `^POST .*/probe-`},
		{`probe-.*partNumber=1`, `probe-.*partNumber=2`, `prefix=out/.clinkctl/probe-`},
		{`prefix=out/$`, `prefix=out/.clinkctl/$`},
	} {
		holdUntilAllArrive(s.Workspace, group)
	}
	s.Exec(0, run...)
}

// holdUntilAllArrive delays the requests that match one of some regular expressions until each has matched.
func holdUntilAllArrive(w *harness.Workspace, patterns []string) {
	var mu sync.Mutex
	missing := slices.Clone(patterns)
	complete := make(chan struct{})
	arrive := func(line string) (isAwaited bool) {
		mu.Lock()
		defer mu.Unlock()
		before := len(missing)
		missing = slices.DeleteFunc(missing, func(p string) bool { return regexp.MustCompile(p).MatchString(line) })
		if before > 0 && len(missing) == 0 {
			close(complete)
		}
		return len(missing) < before
	}

	w.T.Cleanup(func() {
		if len(missing) > 0 {
			w.T.Errorf("no request matches %q", missing)
		}
	})
	proxyServer(w, func(rw http.ResponseWriter, r *http.Request, server http.Handler) {
		if arrive(requestLine(r)) {
			select {
			case <-complete:
			case <-time.After(harness.Timeout / 2):
				w.T.Errorf("the requests %q do not overlap", patterns)
			}
		}
		server.ServeHTTP(rw, r)
	})
}

// A role that cannot list uploads has the same costs as a server that lists them only by key.
func TestServerRequestsPerCommittedFile(t *testing.T) {
	t.Parallel()
	const files, toStage, toCommit = 64, 2, 3
	for _, role := range []string{"owner", "confined"} {
		t.Run(role, func(t *testing.T) {
			w, store := newTableStore(t)
			if role == "confined" {
				confine(w)
			}
			log := logRequests(w)
			w.WriteFile("rows.csv", "id\n"+strings.Repeat("1\n", files))

			store.Run("--from", w.Path("rows.csv"), "--to", store.To+"/team/", "--checkpoint-rows", "1", "--verbose").Exits(0, "").Prints("64 files")
			log.expect(t, `team/sub`, files*(toStage+toCommit))
		})
	}
}
