//go:build integration

package sql

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// A release ran both queries in DuckDB. The first now runs in the pipeline.
func TestDuckDBKeysOfReleasesStayCommitted(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version020, harness.Slim, func(t *testing.T, release harness.Release) {
		for _, order := range []string{"", " ORDER BY zip"} {
			w := harness.NewWorkspace(t)
			w.WriteFile("a.csv", "zip,price,name,day\n1067,133.92,Ann,2026-01-31\n10115,0.05,,2026-02-01\n20095,1.00,Éva,2026-02-02\n")
			job := fmt.Sprintf(`CREATE TABLE a (zip TEXT, price DECIMAL(9,2), name TEXT, day DATE) WITH (connector='file', path='%[1]s/a.csv');
				CREATE TABLE b (zip INT, gross DECIMAL(9,2), name TEXT, due DATE, half DOUBLE) WITH (connector='file', path='%[1]s/out/{key}/');
				INSERT INTO b (name, zip, gross, due, half) SELECT upper(name) || price, zip, price * 1.19, day + INTERVAL 1 MONTH, price / 2 FROM a WHERE length(zip) <= {digits}::INT AND price > 0.01%s`, w.Dir, order)
			w.WriteFile("job.sql", job)
			run := func(key string, flags ...string) harness.Result {
				return w.Wait(w.Start("clinkctl", append([]string{"run", w.Path("job.sql"), "--key", key, "--var", "digits=5"}, flags...)...))
			}
			w.Using(release, func() { run("old").Exits(0, "") })
			for _, state := range [][]string{nil, {"--state", w.Path("other")}} {
				if r := run("old", state...).Exits(0, ""); !strings.Contains(r.Out, "nothing to do") || strings.Contains(r.Err, "changed") {
					t.Errorf("the key is not simply committed: %s%s", r.Out, r.Err)
				}
			}
			run("old", "--var", "digits=4").Exits(64, "")
			run("new").Exits(0, "")
			read := func(key string) string {
				files := w.Path("out/" + key + "/*.parquet")
				return call(w, "guess", files).Exits(0, "").Out + call(w, "preview", "--from", files, "--to", "x.csv").Exits(0, "").Out
			}
			if old, now := strings.ReplaceAll(read("old"), "/old/", "/new/"), read("new"); old != now || !strings.Contains(now, "1067,159.36,ANN133.92,2026-02-28,66.96") {
				t.Errorf("the release wrote\n%s\nand this build\n%s", old, now)
			}
			w.WriteFile("job.sql", strings.Replace(job, "1.19", "1.07", 1))
			run("old").Exits(64, "")
			run("old", "--overwrite").Exits(0, "")
			if files, _ := filepath.Glob(w.Path("out/old/*.parquet")); len(files) != 1 {
				t.Errorf("an overwrite leaves %v", files)
			}
		}
	})
}

// The release ran all but the last query in DuckDB, and gave that one's product 18 digits.
func TestDuckDBJobsOfReleasesKeepKeysAndTypes(t *testing.T) {
	t.Parallel()
	harness.OnlyRelease(t, harness.Version030, harness.Slim, func(t *testing.T, release harness.Release) {
		for _, query := range []struct{ columns, value string }{
			{"", "to_timestamp(price) AT TIME ZONE 'Asia/Tokyo'"},
			{"", "tags[1]"},
			{"(price DOUBLE, tags TEXT[])", "len(tags)"},
			{"", "round(price * price, 2)"},
		} {
			w := harness.NewWorkspace(t)
			w.WriteFile("a.ndjson", `{"price":1.25,"tags":["a"]}`+"\n")
			w.WriteFile("job.sql", fmt.Sprintf(`CREATE TABLE a %s WITH (connector='file', path='%s/a.ndjson');
				CREATE TABLE b WITH (connector='file', path='%[2]s/out/{key}/') AS SELECT %s AS v FROM a`, query.columns, w.Dir, query.value))
			run := func(key, state string) string {
				return w.Wait(w.Start("clinkctl", "run", w.Path("job.sql"), "--key", key, "--state", w.Path(state))).Exits(0, "").Out
			}
			types := func(key string) string {
				return strings.ReplaceAll(call(w, "guess", w.Path("out/"+key+"/*.parquet")).Exits(0, "").Out, "/"+key+"/", "/")
			}
			w.Using(release, func() { run("old", "kept") })
			for _, state := range []string{"lost", "kept"} {
				run(state, state)
				if old, now := types("old"), types(state); old != now {
					t.Errorf("%s was\n%s\nand is\n%s", query.value, old, now)
				}
				if out := run("old", state); !strings.Contains(out, "nothing to do") {
					t.Errorf("the key of %s is not committed: %s", query.value, out)
				}
			}
		}
	})
}
