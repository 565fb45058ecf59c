package s3_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/allowlist"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// The bucket deletes each object 8 days after its last write, and the job is idle for much longer.
func TestPositionOutlivesAnExpirationRule(t *testing.T) {
	for _, mode := range []string{"files", "files stateless", "cursor", "cursor stateless"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			const period = 8
			w := newS3World(t)
			w.store.SetLifecycle(bucket, s3test.LifecycleRule{ID: "tidy", ExpireAfter: period})
			w.ExecShop("create table t(id integer primary key)")
			source := []string{"--from", w.Path("in-*.csv"), "--incremental", "files"}
			if strings.HasPrefix(mode, "cursor") {
				source = []string{"--from", "sqlite://" + w.Path("shop.db"), "--from-table", "t", "--incremental", "cursor", "--cursor", "id", "--lag", "0s", "--format", "csv"}
			}
			var exported []string
			written, modified := map[string]int{}, map[string]time.Time{}
			for day := 0; day <= 32; day += period / 2 {
				if day == 0 || day == 4 || day == 32 {
					w.WriteFile(fmt.Sprintf("in-%d.csv", day), fmt.Sprintf("id\n%d\n", day))
					w.ExecShop(fmt.Sprintf("insert into t values (%d)", day))
				}
				for key, since := range written {
					if day-since >= period {
						w.store.DeleteObject(bucket, key)
					}
				}
				if strings.HasSuffix(mode, "stateless") {
					w.LoseState()
				}
				later := w.wiring()
				later.Now = func() time.Time { return time.Now().AddDate(0, 0, day) }
				r := w.Call(later, append([]string{"run", "--quiet", "--to", "s3://lake/out/", "--set", "sinks.0.s3.endpoint=" + w.server.URL}, source...)...).Exits(0, "")
				if day == 0 {
					r.Says("at least every 4 days")
				} else if r.Err != "" {
					t.Errorf("day %d: %s", day, r.Err)
				}
				for _, key := range w.store.Keys(bucket) {
					o, _ := w.store.Object(bucket, key)
					if o.Modified.Equal(modified[key]) {
						continue
					}
					written[key], modified[key] = day, o.Modified
					if strings.HasSuffix(key, ".csv") {
						exported = append(exported, strings.Fields(string(o.Data))[1:]...)
					}
				}
			}
			if !slices.Equal(exported, []string{"0", "4", "32"}) {
				t.Errorf("exported %v", exported)
			}
		})
	}
}

func TestExpiredPositionIsNotANewJob(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.store.SetLifecycle(bucket, s3test.LifecycleRule{ID: "tidy", ExpireAfter: 30})
	w.JobLines = []string{"incremental: files"}
	w.run().Exits(0, "")
	later := w.wiring()
	for i, position := range []string{"now", "beginning"} {
		for _, key := range w.store.Keys(bucket) {
			w.store.DeleteObject(bucket, key)
		}
		later.Now = func() time.Time { return time.Now().AddDate(0, 0, 40*(i+1)) }
		w.Call(later, "run", w.job()).Exits(4, "").Says("has expired", "--move-to "+position)
		w.Call(later, "position", w.job(), "--move-to", position, "--yes").Exits(0, "")
		w.Call(later, "run", w.job()).Exits(0, "")
		if got := len(w.published()); got != i*len(w.Rows) {
			t.Errorf("%d rows after a move to %s", got, position)
		}
	}
}

func TestShortExpirationNeedsMetadataTo(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.store.SetLifecycle(bucket, s3test.LifecycleRule{ID: "tidy", Prefix: prefix, ExpireAfter: 3})
	w.JobLines = []string{"incremental: files"}
	w.call("doctor", w.job()).Exits(4, "")
	w.run().Exits(64, "").Says("at least 7 days", "metadata_to")
	flags := []string{"--set", "sinks.0.metadata_to=s3://lake/records", "--state", "sink"}
	w.run(flags...).Exits(0, "")
	for _, key := range w.store.Keys(bucket) {
		if strings.HasPrefix(key, prefix) {
			w.store.DeleteObject(bucket, key)
		}
	}
	w.run(flags...).Exits(0, "")
	if keys := w.store.Keys(bucket); slices.ContainsFunc(keys, func(key string) bool { return strings.HasSuffix(key, ".csv") }) {
		t.Errorf("the rows were exported again: %v", keys)
	}
}

func TestPartNumbersNeedLastingRecords(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.store.SetLifecycle(bucket, s3test.LifecycleRule{ID: "tidy", Prefix: prefix, ExpireAfter: 30})
	w.call("doctor", w.job()).Exits(0, "")
	const name, commit = "--set=sinks.0.file_name=orders_{part}.csv", "--commit=checkpoint"
	w.call("doctor", w.job(), name, commit, "--subtasks=1").Exits(4, "")
	w.run(name, commit, "--subtasks=1").Exits(64, "").Says("could start again at 1", "metadata_to")
}

func TestTransitionsThatArchiveRecords(t *testing.T) {
	t.Parallel()
	const old, current = "varies_by_storage_class", "all_storage_classes_128K"
	for _, c := range []struct {
		class, minimum, filter string
		warns                  bool
	}{
		{"GLACIER", old, "", true},
		{"GLACIER", current, "", false},
		{"GLACIER_IR", old, "", false},
		{"GLACIER", old, "<Prefix>out/sub</Prefix>", false},
		{"GLACIER", old, "<ObjectSizeGreaterThan>1000000</ObjectSizeGreaterThan>", false},
		{"DEEP_ARCHIVE", current, "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan>", true},
	} {
		w := newS3World(t)
		w.handle.Store(new(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			if !r.URL.Query().Has("lifecycle") {
				w.store.ServeHTTP(rw, r)
				return
			}
			rw.Header().Set("X-Amz-Transition-Default-Minimum-Object-Size", c.minimum)
			fmt.Fprintf(rw, "<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status><Filter>%s</Filter>"+
				"<Transition><Days>90</Days><StorageClass>%s</StorageClass></Transition></Rule></LifecycleConfiguration>", c.filter, c.class)
		})))
		for _, output := range []string{w.call("doctor", w.job()).Exits(0, "").Out, w.run("--key", "k").Exits(0, "").Err} {
			if strings.Contains(output, "are archived") != c.warns {
				t.Errorf("%+v: %s", c, output)
			}
		}
	}
}

func TestMetadataToOnALimitedServer(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	run := func(key string) harness.Result {
		return w.run("--key", key, "--mode", "append", "--marker", "_SUCCESS", "--set", "sinks.0.metadata_to="+w.Path("records"))
	}
	w.reject(http.StatusNotImplemented, "NotImplemented", func(r *http.Request) bool { return r.Header.Get("If-None-Match") != "" })
	run("rejects conditions").Exits(0, "")
	w.reject(http.StatusForbidden, "InvalidObjectState", func(r *http.Request) bool {
		return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, idKey)
	})
	run("has archived the ID").Exits(0, "")
}

func TestMetadataToOnAnotherServerMustBeAllowed(t *testing.T) {
	t.Parallel()
	w, other := newS3World(t), newS3World(t)
	run := func(option, allowed string) harness.Result {
		list, err := allowlist.Parse("s3://lake," + w.server.URL + ",file:" + w.Path("orders.csv") + allowed)
		if err != nil {
			t.Fatal(err)
		}
		return w.Call(list.Restrict(w.wiring()), "run", w.job(), "--key", "k", "--set", "sinks.0.metadata_to=s3://lake/records",
			"--set", "sinks.0.metadata_options={endpoint: '"+other.server.URL+"', "+option+": 1}")
	}
	run("retrys", "").Exits(64, "").Says("metadata_options", "retrys")
	run("retries", "").Exits(64, "").Says(other.server.URL)
	if n := len(other.store.Requests()); n > 0 {
		t.Errorf("%d requests reached a server that is not allowed", n)
	}
	run("retries", ","+other.server.URL).Exits(0, "")
	if _, ok := other.store.Object(bucket, "records/s3/lake/out/.clinkctl/id"); !ok {
		t.Errorf("the other server has %v", other.store.Keys(bucket))
	}
}

func TestReplaceOursAfterUserMetadataIsLost(t *testing.T) {
	t.Parallel()
	w := newS3World(t)
	w.JobLines = nil
	run := func(key string) harness.Result {
		return w.run("--key", key, "--to", "s3://lake/out/orders.csv", "--replace", "ours")
	}
	run("1").Exits(0, "")
	for _, key := range w.store.Keys(bucket) {
		o, _ := w.store.Object(bucket, key)
		w.store.PutObject(bucket, key, o.Data, nil)
	}
	w.WriteFile("orders.csv", harness.Header+"7,a\n")
	run("2").Exits(0, "")
	if o, _ := w.store.Object(bucket, "out/orders.csv"); string(o.Data) != harness.Header+"7,a\n" {
		t.Errorf("the file has %q", o.Data)
	}
	w.store.PutObject(bucket, "out/orders.csv", []byte(harness.Header+"7,b\n"), nil)
	run("3").Exits(4, "").Says("no manifest")
}
