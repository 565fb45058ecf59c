//go:build integration

package databases

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// testRangeKills exports to S3 beside a writer. Every process is killed after a few checkpoints, and
// has a new, empty disk, so only the state in the bucket lets the export finish.
func testRangeKills(t *testing.T, db *database) {
	const rows = 600
	db.fill(rows)
	defer db.churnOddRows(rows)()
	bucket, dir := db.newBucket()
	random := rand.New(rand.NewPCG(*seed, 0))

	for export, killed := 0, 0; killed < *kills; export++ {
		to := fmt.Sprintf("s3://%s/%d/", bucket, export)
		published := func() string { return db.glob(fmt.Sprintf("%s/%d/*.ndjson", dir, export)) }

		for attempt := 0; ; attempt++ {
			if attempt == 50 {
				t.Fatal("the export makes no progress")
			}
			db.Env["HOME"] = t.TempDir()
			db.Env["XDG_STATE_HOME"] = db.Env["HOME"]
			db.Env["TMPDIR"] = db.Env["HOME"]
			db.Env["FAULTS"] = fmt.Sprintf("prepare@%d=%s", 4+random.IntN(4), []string{"kill", "kill-after"}[random.IntN(2)])

			r := db.Wait(db.Start("clinkctl-faulty", "run", "--name", "job", "--key", "k", "--from", "env:SOURCE", "--from-table", "t",
				"--set", "source.consistency=range", "--checkpoint-rows", "50", "--subtasks", fmt.Sprint(1+random.IntN(3)),
				"--to", to, "--format", "ndjson", "--state", "sink", "--lease", "1s", "--wait", "1m"))
			if r.Code != -1 {
				r.Exits(0, "")
				break
			}
			killed++
			equal(t, published(), "")
		}

		exported := versionsIn(t, published())
		for id := 2; id <= rows; id += 2 {
			if _, found := exported[id]; !found {
				t.Errorf("export %d lacks ID %d", export, id)
			}
		}
	}
}

// churnOddRows deletes, inserts and rekeys rows with odd IDs, and updates others, until stop is called.
func (db *database) churnOddRows(rows int) (stop func()) {
	ctx, cancel := context.WithCancel(db.T.Context())
	random := rand.New(rand.NewPCG(*seed, 1))

	var writer sync.WaitGroup
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			from, to := 1+2*random.IntN(rows), 1+2*random.IntN(rows)
			for _, statement := range []string{
				fmt.Sprintf("DELETE FROM t WHERE id IN (%d, %d)", from, to),
				fmt.Sprintf("INSERT INTO t VALUES (%d, 0, '')", from),
				fmt.Sprintf("UPDATE t SET id = %d WHERE id = %d", to, from),
				fmt.Sprintf("UPDATE t SET version = version + 1 WHERE id = %d", from+1),
			} {
				if err := db.session(statement); err != nil {
					db.T.Error(err)
					return
				}
			}
		}
	})

	return func() {
		cancel()
		writer.Wait()
	}
}

// newBucket creates a bucket for the workspace's commands, and returns the directory that has its objects.
func (db *database) newBucket() (name, dir string) {
	db.Env["AWS_ENDPOINT_URL"] = server(db.T, "S3")
	db.Env["AWS_ACCESS_KEY_ID"] = server(db.T, "S3_ACCESS_KEY")
	db.Env["AWS_SECRET_ACCESS_KEY"] = server(db.T, "S3_SECRET_KEY")
	db.Env["AWS_REGION"] = "us-east-1"

	name = strings.ReplaceAll(uniqueName(), "_", "-")
	dir = filepath.Join(server(db.T, "S3_DATA"), name)
	check(db.T, os.Mkdir(dir, 0o755))
	return name, dir
}
