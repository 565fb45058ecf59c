//go:build integration

package s3_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

import awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

// proxyServer routes a workspace's requests to its server through handle.
func proxyServer(w *harness.Workspace, handle func(rw http.ResponseWriter, r *http.Request, server http.Handler)) {
	target, err := url.Parse(w.Env["AWS_ENDPOINT_URL"])
	if err != nil {
		w.T.Fatal(err)
	}
	server := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { handle(rw, r, server) }))
	w.T.Cleanup(front.Close)
	w.Env["AWS_ENDPOINT_URL"] = front.URL
}

// confine denies what a role for the prefix team/ may not do: anything outside it, and every request
// for the bucket but a listing of objects.
func confine(w *harness.Workspace) {
	proxyServer(w, func(rw http.ResponseWriter, r *http.Request, server http.Handler) {
		_, key, _ := strings.Cut(r.URL.Path[1:], "/")
		if r.URL.Query().Has("list-type") {
			key = r.URL.Query().Get("prefix")
		}
		if !strings.HasPrefix(key, "team/") {
			http.Error(rw, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		server.ServeHTTP(rw, r)
	})
}

func newConfinedStore(t *testing.T) harness.SplitStore {
	s := newSplitStore(t)
	s.Settings = ""
	s.Deliver(1)
	confine(s.Workspace)
	return s
}

const assumption = "assuming that staged files last 24h and commit records do not expire"

func TestServerConfinedRole(t *testing.T) {
	t.Parallel()
	s := newConfinedStore(t)
	job := s.Job("job", "in-{key}.csv", "/team/")
	s.Deliver(2, 3)

	s.Exec(0, "doctor", job, "--key", "1").Prints("warn  lifecycle rules", "warn  list uploads", assumption)
	first := s.Exec(0, "run", job, "--key", "1", "--state", "sink", "--verbose").Prints(assumption)
	if strings.Contains(first.Err, "WARN") {
		t.Errorf("an ordinary run has warnings:\n%s", first.Err)
	}

	s.Kill("inspect", "run", job, "--key", "3")
	abandoned := s.Token()
	s.Exec(0, "abandon", abandoned)
	s.Kill("publish", "run", job, "--key", "2")
	s.Exec(0, "resume")
	s.Has("team", "1 2")

	s.Exec(0, "gc", job, "--yes").Says("skipping staged files")
	s.Exec(1, "resume", "--from-sink", s.To+"/team/").Says("s3:ListBucketMultipartUploads")

	client, _ := realServer(t)
	left, err := client.ListMultipartUploads(t.Context(), &awss3.ListMultipartUploadsInput{Bucket: new(strings.TrimPrefix(s.To, "s3://"))})
	if err != nil {
		t.Fatal(err)
	}
	for _, upload := range left.Uploads {
		if strings.Contains(*upload.Key, abandoned) {
			t.Errorf("the upload of %s is left", *upload.Key)
		}
	}
}

func TestServerConfinedRoleAndManyTables(t *testing.T) {
	t.Parallel()
	s := newConfinedStore(t)
	s.ExecShop("create table a(id int); create table b(id int); insert into a values (1); insert into b values (2);")

	r := s.Exec(0, append(append([]string{"run"}, s.ShopFlags()...), "--to", s.To+"/team/{table}/", "--key", "1", "--verbose")...)
	if strings.Count(r.Out, "assuming") != 1 {
		t.Errorf("the guarantee should name the assumption once:\n%s", r.Out)
	}
}

func TestServerJobsThatNeedHolds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ flags, reason string }{
		"guarantee":      {"--key k --set guarantee=exactly_once", "requires guarantee"},
		"incremental":    {"--incremental files", "position"},
		"part numbers":   {"--key k --set sinks.0.file_name=f-{part}.csv", "{part}"},
		"downtime":       {"--key k --max-downtime 36h", "43h"},
		"shared options": {"--incremental files --set sinks.0.metadata_to=BUCKET/team/records", "position"},
		"own options":    {"--incremental files --set sinks.0.metadata_to=BUCKET/team/records --set sinks.0.metadata_options.retries=3", "position"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newConfinedStore(t)
			args := append(strings.Fields(strings.ReplaceAll(c.flags, "BUCKET", s.To)), s.Job("job", "in-*.csv", "/team/out/"))
			run := append([]string{"run", "--verbose"}, args...)

			refusal := s.Exec(64, run...).Says(c.reason, "s3:GetLifecycleConfiguration")
			remedy := regexp.MustCompile(`( --set \S+holds=\w+)+`).FindString(refusal.Err)
			s.Exec(4, append([]string{"doctor"}, args...)...).Prints("fail  lifecycle rules", remedy)

			if r := s.Exec(0, append(run, strings.Fields(remedy)...)...); strings.Contains(r.Out, "assuming") {
				t.Errorf("with%s, the guarantee is still qualified:\n%s", remedy, r.Out)
			}
			s.Has("team/out", "1")
		})
	}
}

func TestServerConfinedRoleAndRecordsElsewhere(t *testing.T) {
	t.Parallel()
	s := newConfinedStore(t)
	s.Settings = "metadata_to: " + s.Path("records")
	s.Exec(0, "run", s.Job("job", "in-*.csv", "/team/", "incremental: files"), "--verbose").Prints("assuming that staged files last 24h\n")
}
