//go:build integration

package s3_test

import (
	"flag"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var unconditional = flag.Bool("unconditional", false, "the server has no conditional writes, so jobs need metadata_to")

func newSplitStore(t *testing.T) harness.SplitStore {
	w, store := newTableStore(t)
	return harness.SplitStore{Workspace: w, To: store.To, Files: store.Files, Settings: "metadata_to: " + w.Path("records")}
}

func TestServerMetadataTo(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	if !*unconditional {
		s.Settings = "metadata_to: " + newSplitStore(t).To
	}
	s.Exercise()
}

func TestServerMetadataToAndConditions(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	s.Deliver(1)
	plain := s
	plain.Settings = ""
	keyed := []string{"run", plain.Job("keyed", "in-1.csv", "/a/dt={key}/", "on_bad_row: reject", "rejects_to: "+s.To+"/rejects/"), "--key", "1"}
	files := []string{"run", plain.Job("files", "in-*.csv", "/b/", "incremental: files")}
	for _, run := range [][]string{keyed, files} {
		if *unconditional { // neither refusal may stand in the way of the corrected job
			s.Exec(64, run...).Says("set the sink's metadata_to")
			s.Exec(64, append(run, "--set", "sinks.0.metadata_to="+s.To+"/records")...).Says("on other storage")
		}
		s.Exec(0, append(run, "--set", "sinks.0.metadata_to="+s.Path("records"))...)
	}
	if *unconditional {
		s.Exec(64, "run", s.Job("fixed", "in-1.csv", "/c/orders.csv")).Says("export to a directory")
	}
	s.Exec(0, "run", s.Job("unique", "in-1.csv", "/c/orders-{run}.csv"))
	s.Has("", "1 1 1")
}

func TestServerCopyWithoutUserMetadata(t *testing.T) {
	t.Parallel()
	original, copied := newSplitStore(t), newSplitStore(t)
	original.Settings = ""
	copied.Settings = ""
	copied.Workspace = original.Workspace
	original.Deliver(1)
	original.Exec(0, "run", original.Job("job", "in-*.csv", "/out/", "incremental: files"))
	client, _ := realServer(t)
	for key, data := range original.Files() {
		in := &awss3.PutObjectInput{Bucket: new(strings.TrimPrefix(copied.To, "s3://")), Key: &key, Body: strings.NewReader(string(data))}
		if _, err := client.PutObject(t.Context(), in); err != nil {
			t.Fatal(err)
		}
	}
	copied.Deliver(2)
	copied.Exec(0, "run", copied.Job("job", "in-*.csv", "/out/", "incremental: files"))
	copied.Has("out", "1 2")
}

func TestServerMetadataToAndNewPath(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	if !*unconditional {
		s.Settings = "metadata_to: " + newSplitStore(t).To
	}
	s.ExerciseNewPath()
}
