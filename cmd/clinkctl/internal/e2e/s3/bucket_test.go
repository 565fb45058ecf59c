package s3_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// Bucket configurations: lifecycle rules, policies, regions, storage classes and bucket types.

// reject answers the matching requests with an S3 error.
func (w *s3World) reject(status int, code string, match func(*http.Request) bool) {
	handle := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if match(r) {
			http.Error(rw, "<Error><Code>"+code+"</Code></Error>", status)
			return
		}
		w.store.ServeHTTP(rw, r)
	})
	w.handle.Store(&handle)
}

// download exports from the bucket to a local directory.
func (w *s3World) download(glob string) harness.Result {
	return w.call("run", "--from", "s3://"+bucket+"/"+glob, "--to", w.Path("copy"), "--set", "source.s3.endpoint="+w.server.URL)
}

const idKey = prefix + "/" + stage.IDNote

func TestExpiredIDKeepsKeysCommitted(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.set(s3test.DropRequest, s3test.On{Verb: s3test.CompleteMultipartUpload})
	w.run("--key", "k").Exits(3, w.ResumeCommand())
	w.unset()
	w.store.DeleteObject(bucket, idKey)
	w.resume().Exits(0, "")
	w.store.DeleteObject(bucket, idKey)
	w.run("--key", "k", "--state", w.Path("new-state")).Exits(0, "")
	w.exactlyOnce()
}

func TestIDOutlivesMarks(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.store.SetLifecycle(bucket, s3test.LifecycleRule{ID: "monthly", ExpireAfter: 30})
	if r := w.run("--key", "k", "--json").Exits(0, ""); !strings.Contains(r.Out, "30 days") {
		t.Errorf("the guarantee does not mention the rule: %s", r.Out)
	}
	id, _ := w.store.Object(bucket, idKey)
	for _, key := range w.store.Keys(bucket) {
		if o, _ := w.store.Object(bucket, key); o.Modified.After(id.Modified) {
			t.Errorf("%s is younger than the ID", key)
		}
	}
	w.run("--key", "k", "--state", "sink").Exits(0, "").Says("run state expires", "monthly")
}

func TestStateUsesTheSinksEncryption(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"sink", "s3://" + bucket + "/state"} {
		w := newS3World(t)
		w.Options["sse"], w.Options["storage_class"] = "aws:kms", "GLACIER"
		w.run("--state", state).Exits(0, "")
		w.carries(header{"sse", "", "X-Amz-Server-Side-Encryption", "aws:kms", onMaking})
		w.carries(header{"storage_class", "", "X-Amz-Storage-Class", "GLACIER", onUpload})
	}
}

func TestPolicyRequiresConditionalWrites(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.reject(http.StatusForbidden, "AccessDenied", func(r *http.Request) bool {
		return r.Method == http.MethodPut && !r.URL.Query().Has("uploadId") && r.Header.Get("If-None-Match") == ""
	})
	w.run("--state", "sink").Exits(64, "").Says("heartbeats")
	w.run("--key", "k").Exits(0, "")
	w.exactlyOnce()
}

func TestObjectLockRequiresChecksums(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.reject(http.StatusBadRequest, "InvalidRequest", func(r *http.Request) bool {
		return r.Method == http.MethodPut && r.Header.Get("Content-MD5") == ""
	})
	w.run("--key", "k").Exits(0, "")
	w.exactlyOnce()
}

func TestDenialNamesThePermissions(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.Options["sse"] = "aws:kms"
	w.Options["acl"] = "private"
	w.Options["tags"] = "[a=b]"
	w.set(s3test.Deny, s3test.On{Verb: s3test.CreateMultipartUpload})
	w.run().Exits(1, "").Says("allow s3:PutObject, s3:PutObjectAcl, s3:PutObjectTagging, kms:GenerateDataKey, kms:Decrypt:")
	w.unset()
	w.run("--key", "k").Exits(0, "")
	w.set(s3test.Deny, s3test.On{Verb: s3test.DeleteObject})
	w.call("forget", w.job(), "--key", "k", "--yes").Says("allow s3:DeleteObject:")
}

func TestArchivedObjectIsReplacedAndForgotten(t *testing.T) {
	t.Parallel()
	w, _, today := newDay(t)
	w.set(s3test.Deny, s3test.On{Verb: s3test.GetObject, Key: partnerKey, Code: "InvalidObjectState"})
	w.replaces("today").Exits(0, "")
	if w.partner() != today {
		t.Errorf("the object holds %q", w.partner())
	}
	w.download(partnerKey).Says("archived")
	w.call("forget", w.Path("one.yaml"), "--key", "today", "--yes").Exits(0, "")
	if w.partner() != "" {
		t.Error("the object was not deleted")
	}
}

func TestDirectoryBucketIsASourceOnly(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.run("--to", "s3://lake--usw2-az1--x-s3/out").Exits(64, "").Says("general purpose bucket")
	w.reject(http.StatusBadRequest, "InvalidRequest", func(r *http.Request) bool {
		p := r.URL.Query().Get("prefix")
		return p != "" && !strings.HasSuffix(p, "/")
	})
	w.run().Exits(64, "").Says("general purpose bucket")
	w.run("--key", "k").Exits(64, "").Says("general purpose bucket")
	w.shows(0, 0)
	w.store.PutObject(bucket, "in/a1.csv", []byte("id\n1\n"), nil)
	w.store.PutObject(bucket, "in/b1.csv", []byte("id\n2\n"), nil)
	w.download("in/a*.csv").Exits(0, "")
	if got := w.ReadFile("copy/" + w.FirstHandle().Name); got != "id\n1\n" {
		t.Errorf("exported %q", got)
	}
}

func TestWrongRegionIsNamed(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.set(s3test.Redirect, s3test.On{Status: http.StatusMovedPermanently, Region: "eu-north-1"})
	w.run().Exits(64, "").Says("eu-north-1")
	w.download("in.csv").Exits(64, "").Says("eu-north-1")
}

// Without an endpoint, the region also decides the host. The transport sends every host's requests to the store.
func TestRegionOfTheReplyChoosesTheHost(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	delete(w.Options, "endpoint")
	w.around = harness.Observe(func(r *http.Request) {
		r.Host = r.URL.Host
		r.URL.Scheme = "http"
		r.URL.Host = strings.TrimPrefix(w.server.URL, "http://")
	})
	var redirects atomic.Int64
	w.handle.Store(new(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Host, bucket+".s3.eu-north-1.") {
			w.store.ServeHTTP(rw, r)
			return
		}
		redirects.Add(1)
		rw.Header().Set("X-Amz-Bucket-Region", "eu-north-1")
		rw.WriteHeader(http.StatusMovedPermanently)
		fmt.Fprint(rw, "<Error><Code>PermanentRedirect</Code></Error>")
	})))

	w.run().Exits(0, "")
	w.exactlyOnce()
	if redirects.Load() == 0 {
		t.Error("no request was redirected")
	}
}

// AWS lists control characters as character references, which are not valid in XML 1.0.
func TestUploadListingFallsBackToURLEncoding(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	handle := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.Query().Has("uploads") && !r.URL.Query().Has("encoding-type") {
			http.Error(rw, "<ListMultipartUploadsResult><Upload><Key>&#x1;</Key></Upload></ListMultipartUploadsResult>", http.StatusOK)
			return
		}
		w.store.ServeHTTP(rw, r)
	})
	w.handle.Store(&handle)
	w.run().Exits(0, "")
	w.exactlyOnce()
}
