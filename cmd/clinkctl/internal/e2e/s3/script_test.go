//go:build integration

package s3_test

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/internal/testenv/awstest"
)

var realBuckets atomic.Int64

// realServer returns a client of the server that CLINKCTL_TEST_S3 names, and the environment in
// which clinkctl reaches it.
func realServer(t *testing.T) (*awss3.Client, map[string]string) {
	t.Helper()
	endpoint := os.Getenv("CLINKCTL_TEST_S3")
	if endpoint == "" {
		t.Fatal(`CLINKCTL_TEST_S3 is not set; run eval "$(scripts/services/versitygw start DIR)"`)
	}
	access, secret := os.Getenv("CLINKCTL_TEST_S3_ACCESS_KEY"), os.Getenv("CLINKCTL_TEST_S3_SECRET_KEY")
	client := awss3.New(awss3.Options{BaseEndpoint: aws.String(endpoint), Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(access, secret, "")})
	return client, map[string]string{"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret,
		"AWS_EC2_METADATA_DISABLED": "true"}
}

func createBucket(ctx context.Context, client *awss3.Client) (string, error) {
	name := fmt.Sprintf("s%d-%d-%d", os.Getpid(), time.Now().UnixNano(), realBuckets.Add(1))
	_, err := client.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name})
	return name, err
}

// TestServerScripts runs each script in a bucket of its own, $BUCKET.
func TestServerScripts(t *testing.T) {
	client, reach := realServer(t)
	harness.RunScripts(t, testscript.Params{
		Dir: "testdata",
		Setup: func(env *testscript.Env) error {
			name, err := createBucket(t.Context(), client)
			vars := map[string]string{"BUCKET": name, "CLINKCTL_STATE": filepath.Join(env.WorkDir, "state"),
				"HOME": env.WorkDir, "BEAT": "100ms", "GORACE": "atexit_sleep_ms=0"}
			maps.Copy(vars, reach)
			for k, v := range vars {
				env.Setenv(k, v)
			}
			return err
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"put-object":    func(ts *testscript.TestScript, _ bool, args []string) { cmdPutObject(ts, client, args) },
			"upload":        func(ts *testscript.TestScript, _ bool, args []string) { cmdUpload(ts, client, args) },
			"objects":       func(ts *testscript.TestScript, _ bool, args []string) { cmdObjects(ts, client, args) },
			"delete-prefix": func(ts *testscript.TestScript, _ bool, args []string) { cmdDeletePrefix(ts, client, args) },
			"abort-uploads": func(ts *testscript.TestScript, _ bool, args []string) { cmdAbortUploads(ts, client, args) },
		},
	})
}

// cmdPutObject puts a text behind the program's back: put-object KEY TEXT.
func cmdPutObject(ts *testscript.TestScript, client *awss3.Client, args []string) {
	_, err := client.PutObject(context.Background(), &awss3.PutObjectInput{Bucket: aws.String(ts.Getenv("BUCKET")), Key: aws.String(args[0]), Body: strings.NewReader(args[1])})
	ts.Check(err)
}

// cmdUpload copies a local directory, with its hidden files, to the prefix of the same name: upload DIR.
func cmdUpload(ts *testscript.TestScript, client *awss3.Client, args []string) {
	err := fs.WalkDir(os.DirFS(ts.MkAbs(".")), args[0], func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			cmdPutObject(ts, client, []string{name, ts.ReadFile(name)})
		}
		return err
	})
	ts.Check(err)
}

// cmdObjects prints keys and sizes below a prefix: objects PREFIX.
func cmdObjects(ts *testscript.TestScript, client *awss3.Client, args []string) {
	out, err := client.ListObjectsV2(context.Background(), &awss3.ListObjectsV2Input{Bucket: aws.String(ts.Getenv("BUCKET")), Prefix: aws.String(args[0])})
	ts.Check(err)
	for _, o := range out.Contents {
		_, _ = fmt.Fprintf(ts.Stdout(), "%s %d\n", aws.ToString(o.Key), aws.ToInt64(o.Size))
	}
	uploads, err := awstest.Uploads(context.Background(), client, ts.Getenv("BUCKET"), args[0])
	ts.Check(err)
	for _, u := range uploads {
		_, _ = fmt.Fprintf(ts.Stdout(), "upload of %s\n", aws.ToString(u.Key))
	}
}

// cmdDeletePrefix deletes the objects below a prefix: delete-prefix PREFIX.
func cmdDeletePrefix(ts *testscript.TestScript, client *awss3.Client, args []string) {
	bucket := aws.String(ts.Getenv("BUCKET"))
	out, err := client.ListObjectsV2(context.Background(), &awss3.ListObjectsV2Input{Bucket: bucket, Prefix: aws.String(args[0])})
	ts.Check(err)

	for _, o := range out.Contents {
		_, err := client.DeleteObject(context.Background(), &awss3.DeleteObjectInput{Bucket: bucket, Key: o.Key})
		ts.Check(err)
	}
}

// cmdAbortUploads aborts all uploads behind the program's back: abort-uploads PREFIX.
func cmdAbortUploads(ts *testscript.TestScript, client *awss3.Client, args []string) {
	uploads, err := awstest.Uploads(context.Background(), client, ts.Getenv("BUCKET"), args[0])
	ts.Check(err)
	if len(uploads) == 0 {
		ts.Fatalf("there is no upload to abort")
	}
	for _, u := range uploads {
		_, err := client.AbortMultipartUpload(context.Background(), &awss3.AbortMultipartUploadInput{Bucket: aws.String(ts.Getenv("BUCKET")), Key: u.Key, UploadId: u.UploadId})
		ts.Check(err)
	}
}
