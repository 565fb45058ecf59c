//go:build integration

package s3_test

import (
	"flag"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

var historyKeys = flag.Int("keys", 60, "number of keys with which TestServerCostOfHistory compares the requests")

// dailyJob exports a key a day to dt={key}, and has its state in the same bucket.
type dailyJob struct {
	*harness.Workspace
	client *awss3.Client
	bucket string
	days   int // how many have been exported

	requests, laterPages atomic.Int64 // the first page of a listing counts as a request
	began                time.Time    // when they were reset
}

func newDailyJob(t *testing.T, days int) *dailyJob {
	client, reach := realServer(t)
	bucket, err := createBucket(t.Context(), client)
	j := &dailyJob{Workspace: harness.NewWorkspace(t), client: client, bucket: bucket}
	j.check(err)

	maps.Copy(j.Env, reach)
	j.Env["CLINKCTL_STATE"] = "s3://" + bucket + "/state"
	j.WriteFile("daily.yaml", fmt.Sprintf("name: daily\nsource: {path: %q}\nsinks: [{to: 's3://%s/out/dt={key}'}]\n", j.Path("in-{key}.csv"), bucket))
	j.export(days)

	proxyServer(j.Workspace, func(rw http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("continuation-token") {
			j.laterPages.Add(1)
		} else {
			j.requests.Add(1)
		}
		server.ServeHTTP(rw, r)
	})
	return j
}

func (j *dailyJob) check(err error) {
	j.T.Helper()
	if err != nil {
		j.T.Fatal(err)
	}
}

// dayKey returns the key of a day, counted from 0.
func dayKey(day int) string {
	return time.Date(2015, time.January, 1+day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
}

// export runs the job for the next days.
func (j *dailyJob) export(days int) {
	const daysPerCommand = 50
	for end := j.days + days; j.days < end; {
		first := j.days
		for j.days < min(end, first+daysPerCommand) {
			j.WriteFile("in-"+dayKey(j.days)+".csv", fmt.Sprintf("id\n%d\n", j.days))
			j.days++
		}
		j.command("run", "--keys", dayKey(first)+".."+dayKey(j.days-1), "--quiet")
	}
}

func (j *dailyJob) resetCounts() {
	j.requests.Store(0)
	j.laterPages.Store(0)
	j.began = time.Now()
}

// command runs a command for the job, and counts its requests.
func (j *dailyJob) command(name string, flags ...string) harness.Result {
	j.T.Helper()
	j.resetCounts()
	return j.Run(append([]string{name, j.Path("daily.yaml")}, flags...)...).Exits(0, "")
}

// forget keeps the last days, and checks how many it deletes.
func (j *dailyJob) forget(keep, deleted int) {
	j.T.Helper()
	out := j.command("forget", "--keep-last", strconv.Itoa(keep), "--by-key-date", "--yes").Out
	if strings.Count(out, "kept: ") != keep || strings.Count(out, " deleted\n") != deleted {
		j.T.Fatalf("forget should keep %d exports and delete %d:\n%s", keep, deleted, out)
	}
}

// nightlyCosts returns the requests of each scheduled command of a job with some keys.
func nightlyCosts(t *testing.T, keys int) map[string]int64 {
	j := newDailyJob(t, keys)
	costs := map[string]int64{}
	record := func(name string) {
		costs[name] = j.requests.Load()
		t.Logf("%d keys, %s: %d requests and %d further pages in %v", keys, name, j.requests.Load(), j.laterPages.Load(), time.Since(j.began))
	}

	j.command("resume").Says("nothing to resume")
	record("resume")

	// The first forget reads every record.
	j.forget(keys, 0)
	j.export(1)
	j.forget(keys, 1)
	record("forget with a long retention")

	j.forget(7, keys-7)
	j.command("gc").Prints("Nothing to remove")
	record("gc")

	j.export(1)
	j.forget(7, 1)
	record("forget with a short retention")

	j.resetCounts()
	j.Run("forget", "daily", "--keep-last", "7").Exits(0, "")
	record("forget by name")

	j.command("gc", "--prune", "--keep-journals", "0", "--yes")
	j.command("gc", "--prune", "--keep-journals", "0", "--yes")
	record("gc after pruning")
	return costs
}

func TestServerCostOfHistory(t *testing.T) {
	t.Parallel()
	const fewKeys = 20
	few, many := nightlyCosts(t, fewKeys), nightlyCosts(t, *historyKeys)

	// The limit catches a cost that both sizes share, such as a request for each kept key.
	const limit = 40
	for name, cost := range many {
		if cost > 2*few[name] || cost > limit {
			t.Errorf("%s: %d requests with %d keys, and %d with %d", name, few[name], fewKeys, cost, *historyKeys)
		}
	}
}

// manifestOf returns the object key of a day's manifest.
func (j *dailyJob) manifestOf(day int) *string {
	prefix := "out/dt=" + dayKey(day) + "/_manifest"
	page, err := j.client.ListObjectsV2(j.T.Context(), &awss3.ListObjectsV2Input{Bucket: &j.bucket, Prefix: &prefix})
	j.check(err)
	if len(page.Contents) != 1 {
		j.T.Fatalf("day %d has %d manifests", day, len(page.Contents))
	}
	return page.Contents[0].Key
}

func (j *dailyJob) put(key, text string) {
	_, err := j.client.PutObject(j.T.Context(), &awss3.PutObjectInput{Bucket: &j.bucket, Key: &key, Body: strings.NewReader(text)})
	j.check(err)
}

// What forget has read on an earlier night does not hide what has happened since.
func TestServerCachedHistoryIsCurrent(t *testing.T) {
	t.Parallel()
	j := newDailyJob(t, 5)
	j.forget(5, 0)

	// An export that has lost its manifest does not count toward the rule.
	_, err := j.client.DeleteObject(t.Context(), &awss3.DeleteObjectInput{Bucket: &j.bucket, Key: j.manifestOf(4)})
	j.check(err)
	j.forget(4, 0)

	j.put("state/daily/cache/records", "torn")
	j.forget(3, 1)

	// gc finds the upload of a lost run in the directory of a deleted key.
	const lostRun = "20200101t000000z0123abcd"
	upload := "out/dt=" + dayKey(0) + "/sub0-" + lostRun + "-000001.csv"
	_, err = j.client.CreateMultipartUpload(t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &j.bucket, Key: &upload})
	j.check(err)
	if out := j.command("gc").Out; strings.Count(out, lostRun) != 1 {
		t.Errorf("gc should list the upload once:\n%s", out)
	}

	j.put(*j.manifestOf(1), "damaged")
	if r := j.Run("forget", j.Path("daily.yaml"), "--keep-last", "1", "--yes").Says("_manifest-"); r.Code == 0 {
		t.Errorf("forget has overlooked a damaged manifest:\n%s", r.Out)
	}
}

func TestServerRequestsOfKeysOverlap(t *testing.T) {
	t.Parallel()
	j := newDailyJob(t, 3)
	for _, request := range []string{`^GET \S+dt=%s/.clinkctl/id`, `^GET \S+dt=%s/_manifest`, `^DELETE \S+dt=%s/sub`} {
		holdUntilAllArrive(j.Workspace, []string{fmt.Sprintf(request, dayKey(0)), fmt.Sprintf(request, dayKey(1))})
	}
	j.forget(1, 2)
}
