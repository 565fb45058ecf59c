//go:build integration

package s3_test

import (
	"bytes"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// proxied is a workspace that reaches a new bucket of the real server through a proxy.
type proxied struct {
	*harness.Workspace
	client *awss3.Client
	bucket string
}

// newProxied forwards the requests that answer leaves alone.
func newProxied(t *testing.T, answer func(http.ResponseWriter, *http.Request) (answered bool)) proxied {
	client, env := realServer(t)
	bucket, err := createBucket(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	target, err := url.Parse(env["AWS_ENDPOINT_URL"])
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.Transport = &http.Transport{DisableKeepAlives: true} // MinIO closes the connection after a 412
	front := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if !answer(rw, r) {
			forward.ServeHTTP(rw, r)
		}
	}))
	t.Cleanup(front.Close)
	w := harness.NewWorkspace(t)
	maps.Copy(w.Env, env)
	w.Env["AWS_ENDPOINT_URL"] = front.URL
	return proxied{w, client, bucket}
}

func (p proxied) export(command, to string, args ...string) harness.Result {
	return p.Wait(p.Start("clinkctl", append([]string{command, "--from", p.Path("orders.csv"), "--to", "s3://" + p.bucket + "/" + to}, args...)...))
}

func replyError(rw http.ResponseWriter, status int, code string) bool {
	http.Error(rw, "<Error><Code>"+code+"</Code></Error>", status)
	return true
}

// enforcesOnCompletion asks the server directly whether If-None-Match protects an object from an upload.
func (p proxied) enforcesOnCompletion() bool {
	ctx, key := p.T.Context(), aws.String("taken")
	_, putErr := p.client.PutObject(ctx, &awss3.PutObjectInput{Bucket: &p.bucket, Key: key, Body: strings.NewReader("a")})
	upload, err := p.client.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &p.bucket, Key: key})
	if err != nil || putErr != nil {
		p.T.Fatal(err, putErr)
	}
	part, err := p.client.UploadPart(ctx, &awss3.UploadPartInput{Bucket: &p.bucket, Key: key, UploadId: upload.UploadId,
		PartNumber: aws.Int32(1), Body: bytes.NewReader([]byte("b"))})
	if err != nil {
		p.T.Fatal(err)
	}
	_, err = p.client.CompleteMultipartUpload(ctx, &awss3.CompleteMultipartUploadInput{Bucket: &p.bucket, Key: key, UploadId: upload.UploadId,
		IfNoneMatch: aws.String("*"), MultipartUpload: &types.CompletedMultipartUpload{Parts: []types.CompletedPart{{PartNumber: aws.Int32(1), ETag: part.ETag}}}})
	if err != nil && !strings.Contains(err.Error(), "PreconditionFailed") {
		p.T.Fatal(err)
	}
	return err != nil
}

const caveat, finding = "exactly_once barring a concurrent write", "warn  conditional publish"

// prints checks that a command succeeded, and whether its output contains a text.
func (p proxied) prints(r harness.Result, text string, want bool) {
	p.T.Helper()
	r.Exits(0, "")
	if strings.Contains(r.Out, text) != want {
		p.T.Errorf("output should contain %q: %t\n%s", text, want, r.Out)
	}
}

// The reports match what the server does, and runs need no permission to delete to find out.
func TestServerConditionalCompletion(t *testing.T) {
	t.Parallel()
	p := newProxied(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete && !r.URL.Query().Has("uploadId") && strings.Contains(r.URL.Path, "/f/") {
			t.Errorf("a run deleted %s", r.URL.Path)
		}
		return false
	})
	weak := !p.enforcesOnCompletion()
	doctor := p.Start("clinkctl", "doctor", "--from", p.Path("orders.csv"), "--to", "s3://"+p.bucket+"/d/", "--state", p.Path("other"))
	p.prints(p.export("run", "f/a.csv", "--key", "k", "--verbose"), caveat, weak)
	p.prints(p.export("run", "f/", "--key", "k", "--set", "guarantee=exactly_once", "--verbose"), "barring", false)
	if weak { // Ceph ignores If-Match too
		p.export("run", "f/a.csv", "--key", "next", "--replace", "ours").Exits(64, "").Says("ignores If-Match")
	}
	report := p.Wait(doctor)
	p.prints(report, finding, weak)
	p.prints(report, "barring", false)
}

func TestRejectedConditionalCompletion(t *testing.T) {
	t.Parallel()
	p := newProxied(t, func(rw http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPost && r.Header.Get("If-None-Match") != "" && replyError(rw, http.StatusNotImplemented, "NotImplemented")
	})
	p.ExecShop("create table orders(id int); insert into orders values (1)")
	tables := func(command, to string) []string {
		return slices.Concat([]string{command}, p.ShopFlags(), []string{"--to", "s3://" + p.bucket + to, "--format", "csv", "--key", "k"})
	}
	doctor := p.Start("clinkctl", append(tables("doctor", "/d/{table}.csv"), "--state", p.Path("other"))...)
	p.export("run", "f/a.csv", "--key", "k", "--set", "guarantee=exactly_once").Exits(64, "").Says(caveat)
	p.prints(p.Wait(p.Start("clinkctl", append(tables("run", "/files/{table}.csv"), "--verbose")...)), caveat, true)
	p.prints(p.Wait(p.Start("clinkctl", append(tables("run", "/directories/{table}/"), "--verbose")...)), "barring", false)
	report := p.Wait(doctor)
	p.prints(report, finding, true)
	p.prints(report, caveat, true)
}

func TestVirtualHostedAddressingIsSuggested(t *testing.T) {
	t.Parallel()
	p := newProxied(t, func(rw http.ResponseWriter, _ *http.Request) bool {
		return replyError(rw, http.StatusForbidden, "SecondLevelDomainForbidden")
	})
	p.export("run", "o/").Says("--set sinks.0.s3.path_style=false")
	p.export("doctor", "o/").Prints("path_style")
	p.Wait(p.Start("clinkctl", "run", "--from", "s3://"+p.bucket+"/a.csv", "--to", p.Path("out")+"/")).Says("--set source.s3.path_style=false")
}
