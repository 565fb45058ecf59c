package s3_test

import (
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// The uploads of a run without state are listed, and aborted only when the user names the run. Other
// runs, also those that are known, and strangers stay.
func TestFromSink(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.set(s3test.Deny, s3test.On{Verb: s3test.CompleteMultipartUpload})
	w.set(s3test.SlowDown, s3test.On{Verb: s3test.UploadPart, Key: "-000002."})
	w.run().Exits(3, w.ResumeCommand())
	w.store.Unset()
	lost := w.Token()
	if err := os.RemoveAll(w.Path("state")); err != nil {
		t.Fatal(err)
	}
	w.set(s3test.SlowDown, s3test.On{Verb: s3test.UploadPart, Key: "-000002."})
	w.run("--key", "k").Exits(3, w.ResumeCommand())
	w.store.Unset()
	known := w.Token()
	w.WriteFile("job.yaml", w.ReadFile("orders.yaml"))

	out := w.call("resume", "--from-sink", w.Path("job.yaml")).Exits(0, "").Out
	if !strings.Contains(out, lost+"  s3://"+bucket+"/"+prefix+"  1") || strings.Contains(out, known) {
		t.Fatalf("it lists %s", out)
	}
	before := len(w.store.Uploads(bucket))
	w.call("abandon", "--from-sink", w.Path("job.yaml"), known).Exits(64, "clinkctl abandon "+known)
	w.call("abandon", "--from-sink", w.Path("job.yaml"), "../x").Exits(64, "")
	w.call("resume", "--from-sink", w.Path("job.yaml"), lost).Exits(64, "")
	if got := len(w.store.Uploads(bucket)); got != before {
		t.Fatalf("%d uploads are open, and were %d", got, before)
	}
	w.call("abandon", "--from-sink", w.Path("job.yaml"), lost, "--json").Exits(0, "")
	if got := len(w.store.Uploads(bucket)); got >= before || got == 0 {
		t.Fatalf("%d uploads are open, and were %d", got, before)
	}
	w.resume().Exits(0, "")
	w.exactlyOnce()
	if out := w.call("resume", "--from-sink", w.Path("job.yaml")).Exits(0, "").Out; strings.Contains(out, lost) || strings.Contains(out, known) {
		t.Fatal(out)
	}
}

// loseDecidedRun leaves a run with one of its two files published, deletes the state, and returns its ID.
func (w *s3World) loseDecidedRun(args ...string) string {
	w.T.Helper()
	w.set(s3test.SlowDown, s3test.On{Verb: s3test.CompleteMultipartUpload, Key: "000002"})
	w.run(args...).Exits(3, w.ResumeCommand())
	w.store.Unset()
	lost := w.Token()
	w.LoseState()
	return lost
}

// A run that has a commit record is never given up, and the same command finishes it.
func TestFromSinkOfDecidedKey(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	lost := w.loseDecidedRun("--key", "k")

	w.call("abandon", "--from-sink", w.Path("orders.yaml"), lost).Exits(4, "").Says("rerun the job with that key to finish it")
	w.call("abandon", "--from-sink", w.Path("orders.yaml"), lost, "--reason", "x").Exits(4, "")
	w.shows(1, 1)

	w.run("--key", "k").Exits(0, "")
	w.exactlyOnce()
}

func TestFromSinkFinishesDecidedPlainRun(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{nil, {"--mode", "append"}} {
		w := newS3World(t)
		lost := w.loseDecidedRun(args...)

		w.call("abandon", "--from-sink", w.Path("orders.yaml"), lost).Exits(64, "").Says("finished instead of abandoned")
		w.run(args...).Exits(0, "")
		w.exactlyOnce()
	}
}
