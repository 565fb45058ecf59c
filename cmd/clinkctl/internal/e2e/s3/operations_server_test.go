//go:build integration

package s3_test

import (
	"maps"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestServerOperations(t *testing.T) {
	t.Parallel()
	ctx, w := t.Context(), harness.NewWorkspace(t)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	client, reach := realServer(t)
	bucket, err := createBucket(ctx, client)
	must(nil, err)
	maps.Copy(w.Env, reach)
	to := "s3://" + bucket + "/out/"
	call := func(code int, args ...string) harness.Result {
		t.Helper()
		return w.Wait(w.Start("clinkctl", args...)).Exits(code, "")
	}
	put := func(key, text string) {
		must(client.PutObject(ctx, &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(text)}))
	}

	call(0, "doctor", "--from", w.Path("orders.csv"), "--to", to, "--state", "sink").Prints("ok    publish", "margin")
	objects, err := client.ListObjectsV2(ctx, &awss3.ListObjectsV2Input{Bucket: &bucket})
	must(nil, err)
	if len(objects.Contents) > 0 {
		t.Errorf("doctor left %s", *objects.Contents[0].Key)
	}

	call(0, "run", "--from", w.Path("orders.csv"), "--to", to, "--key", "k", "--checkpoint-rows", "3")
	const other = "20200101t000000z00000000"
	for key, stays := range map[string]bool{
		"out/sub7-" + w.Token() + "-000001.csv": false,
		"out/.clinkctl/probe-" + other:          false,
		"out/sub0-" + other + "-000001.csv":     true,
		"out/foreign.csv":                       true,
	} {
		must(client.CreateMultipartUpload(ctx, &awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key}))
		r := call(0, "gc", to, "--yes")
		left, err := client.ListMultipartUploads(ctx, &awss3.ListMultipartUploadsInput{Bucket: &bucket, Prefix: &key})
		must(nil, err)
		if len(left.Uploads) > 0 != stays {
			t.Errorf("%d uploads of %s are left after:\n%s", len(left.Uploads), key, r.Out)
		}
	}

	verify := []string{"verify", to, "--source", "--state", w.Path("none")}
	call(0, verify...).Prints("source rows")
	first, text := "out/"+w.FirstHandle().Name, harness.Header+strings.Join(w.Rows[:3], "")
	put("out/copy.csv", text)
	put("out/a=b/stray.csv", "x")
	put(first, strings.Replace(text, "name-1", "name-9", 1))
	must(client.DeleteObject(ctx, &awss3.DeleteObjectInput{Bucket: &bucket, Key: new(strings.Replace(first, "1.csv", "2.csv", 1))}))
	call(4, verify...).Prints("duplicated: copy.csv", "unlisted: a=b/stray.csv", "altered: sub0", "missing: sub0", "mismatch: ")
}
