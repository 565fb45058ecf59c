//go:build integration

package s3_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var (
	kills    = flag.Int("kills", 5, "number of exports that TestServerKillDuringCommit kills")
	killSeed = flag.Uint64("kill-seed", 1, "seed of the delays before each kill")
)

// TestServerKillDuringCommit sends SIGKILL up to 250 ms after the commit decision, runs a plain
// resume, and counts the rows in the bucket with the AWS SDK. Every other export has a key.
func TestServerKillDuringCommit(t *testing.T) {
	t.Parallel()
	client, reach := realServer(t)
	bucket, err := createBucket(t.Context(), client)
	if err != nil {
		t.Fatal(err)
	}
	var killed, rebuilt, lost, duplicated atomic.Int64
	t.Cleanup(func() {
		t.Logf("seed %d: %d kills, %d needed a rebuild, %d rows lost, %d duplicated", *killSeed, killed.Load(), rebuilt.Load(), lost.Load(), duplicated.Load())
	})
	for round := range *kills {
		t.Run(strconv.Itoa(round), func(t *testing.T) {
			t.Parallel()
			delay := time.Duration(rand.New(rand.NewPCG(*killSeed, uint64(round))).Int64N(int64(250 * time.Millisecond)))
			for try := range 20 {
				w, dir := harness.NewWorkspace(t), fmt.Sprintf("%d-%d/", round, try)
				maps.Copy(w.Env, reach)
				w.WriteSource(10_000, 250, 0)
				args := []string{"run", "--from", w.Path("orders.csv"), "--to", "s3://" + bucket + "/" + dir, "--checkpoint-rows", "250"}
				if round%2 == 0 {
					args = append(args, "--key", "k")
				}
				if *unconditional {
					args = append(args, "--set", "sinks.0.metadata_to="+w.Path("records"))
				}
				if !killAfterDecision(w, delay>>try, args) {
					continue // the commit was faster, so this does not count
				}
				killed.Add(1)
				if r := w.Wait(w.Start("clinkctl", "resume")); r.Code != 0 {
					t.Errorf("resume: exit %d: %s", r.Code, r.Err)
				}
				if fileContains(filepath.Join(w.RunDirs()[0], "journal"), `"restaged"`) {
					rebuilt.Add(1)
				}
				missing, extra := compareRows(w, client, bucket, dir)
				lost.Add(missing)
				duplicated.Add(extra)
				if missing+extra > 0 {
					t.Errorf("%s%s: %d rows lost, %d duplicated", bucket+"/", dir, missing, extra)
				}
				return
			}
			t.Fatal("every export finished before it could be killed")
		})
	}
}

func fileContains(name, text string) bool {
	data, err := os.ReadFile(name)
	return err == nil && bytes.Contains(data, []byte(text))
}

// killAfterDecision starts an export and reports whether the kill left it incomplete.
func killAfterDecision(w *harness.Workspace, delay time.Duration, args []string) bool {
	p := w.Start("clinkctl", append(args, "--events", w.Path("events"))...)
	for start := time.Now(); !fileContains(w.Path("events"), `"decided"`); time.Sleep(2 * time.Millisecond) {
		if time.Since(start) > harness.Timeout {
			w.T.Fatalf("no commit decision: %s", p.Err.String())
		}
	}
	time.Sleep(delay)
	_ = p.Cmd.Process.Kill() // fails if the export has finished
	if r := w.Wait(p); r.Code > 0 {
		w.T.Fatalf("run: exit %d: %s", r.Code, r.Err)
	}
	return w.State().Ended == nil
}

// compareRows downloads every CSV file under dir and compares the rows with the source's.
func compareRows(w *harness.Workspace, client *awss3.Client, bucket, dir string) (missing, extra int64) {
	t := w.T
	list, err := client.ListObjectsV2(t.Context(), &awss3.ListObjectsV2Input{Bucket: &bucket, Prefix: &dir})
	if err != nil {
		t.Fatal(err)
	}
	surplus := map[string]int64{}
	for _, row := range w.Rows {
		surplus[row]--
	}
	for _, o := range list.Contents {
		if path.Ext(*o.Key) != ".csv" {
			continue
		}
		var data []byte
		out, err := client.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: o.Key})
		if err == nil {
			data, err = io.ReadAll(out.Body)
			err = errors.Join(err, out.Body.Close())
		}
		if err != nil {
			t.Errorf("read %s: %v", *o.Key, err)
		}
		for row := range strings.Lines(strings.TrimPrefix(string(data), harness.Header)) {
			surplus[row]++
		}
	}
	for _, n := range surplus {
		missing, extra = missing+max(-n, 0), extra+max(n, 0)
	}
	return missing, extra
}
