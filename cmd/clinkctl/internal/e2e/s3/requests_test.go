package s3_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// What a run asks of a store that answers well.

// asked counts requests by verb: of artifacts, and of all else.
func (w *s3World) asked(from int) (artifacts, others map[s3test.Verb]int) {
	artifacts, others = map[s3test.Verb]int{}, map[s3test.Verb]int{}
	for _, r := range w.store.Requests()[from:] {
		if strings.Contains(r.Key, "/sub") {
			artifacts[r.Verb]++
			continue
		}
		others[r.Verb]++
	}
	return artifacts, others
}

// A file is created, uploaded, inspected before the decision (its key and its parts), completed and verified.
func TestRequestsOfRun(t *testing.T) {
	t.Parallel()
	for _, c := range quick(4, []struct{ artifacts, parts int }{{1, 1}, {2, 1}, {1, 3}, {3, 2}}) {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			w := newS3World(t)
			rows := 2
			w.WriteSource(c.artifacts*rows, rows, ((c.parts-1)*5<<20+1024)/rows)
			w.run().Exits(0, "")
			w.exactlyOnce()
			artifacts, others := w.asked(0)
			n := c.artifacts
			want := map[s3test.Verb]int{s3test.CreateMultipartUpload: n, s3test.UploadPart: n * c.parts, s3test.CompleteMultipartUpload: n,
				s3test.HeadObject: 2 * n, s3test.ListParts: n}
			if diff := cmp.Diff(want, artifacts); diff != "" {
				t.Errorf("of artifacts: %s", diff)
			}
			if diff := cmp.Diff(othersOfRun(), others); diff != "" {
				t.Errorf("of all else: %s", diff)
			}
			w.nothingDeleted()
		})
	}
}

// othersOfRun are the requests of a first run that are about no artifact.
func othersOfRun() map[s3test.Verb]int {
	return map[s3test.Verb]int{
		s3test.GetObject:             16,                                                                           // the id before and after it is made and to find the previous export, the manifest before the decision and read back, and the commit records
		s3test.PutObject:             5,                                                                            // the id, the same again to see that it is not replaced, the manifest, the commit record and its completion
		s3test.HeadObject:            2,                                                                            // the probe's: one object that is there, and one that is not
		s3test.CreateMultipartUpload: 1, s3test.UploadPart: 2, s3test.ListParts: 2, s3test.AbortMultipartUpload: 1, // the probe's
		s3test.ListMultipartUploads:            2,  // the probe's, and the sweep
		s3test.ListObjectsV2:                   10, // marks, before an ID is generated; manifests and forget notes, for the previous export, for duplicates and for existing rows
		s3test.GetBucketLifecycleConfiguration: 1,
	}
}

// nothingDeleted checks that no request deletes anything: the right to delete is not needed.
func (w *s3World) nothingDeleted() {
	w.T.Helper()
	if n := w.store.Count(s3test.DeleteObject) + w.store.Count(s3test.DeleteObjects); n > 0 {
		w.T.Errorf("%d requests delete", n)
	}
}

// A run that is done asks only whether it is.
func TestRequestsOfRunAgain(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.run().Exits(0, "")
	from := len(w.store.Requests())
	w.run().Exits(0, "")
	artifacts, others := w.asked(from)
	if !maps.Equal(artifacts, map[s3test.Verb]int{s3test.HeadObject: 2}) { // to notice a removed file
		t.Errorf("%v is asked of artifacts", artifacts)
	}
	for verb := range maps.Keys(others) {
		findsLastCommit := verb == s3test.ListObjectsV2 && others[verb] == 1
		if verb != s3test.GetObject && !findsLastCommit {
			t.Errorf("%v is asked", others)
		}
	}
}

// What is carried on after the decision asks for nothing that was there before.
func TestRequestsOfResume(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.decided()
	from := len(w.store.Requests())
	w.resume().Exits(0, "")
	artifacts, _ := w.asked(from)
	want := map[s3test.Verb]int{s3test.CompleteMultipartUpload: 2, s3test.HeadObject: 4}
	if diff := cmp.Diff(want, artifacts); diff != "" {
		t.Errorf("of artifacts: %s", diff)
	}
}
