//go:build integration

package s3_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

// assertDownloaded checks that the last export has read files of some size, and little else.
func (b *sourceBucket) assertDownloaded(bytes int) {
	b.T.Helper()
	const listings = 20 << 10
	if got := int(b.sent.Load()); got < bytes || got > bytes+listings {
		b.T.Errorf("downloaded %d bytes for files of %d", got, bytes)
	}
}

// Small files are fetched with one request, and large ones are streamed and split.
func TestIncrementalFilesAreDownloadedOnce(t *testing.T) {
	for _, rowsPerFile := range []int{1000, 40000} {
		t.Run(strconv.Itoa(rowsPerFile), func(t *testing.T) {
			const files = 3
			b := newSourceBucket(t)
			export := func() { b.export("*.csv", "lake", "--incremental", "files", "--subtasks", "1").Exits(0, "") }

			rows := b.putFiles(files, rowsPerFile)
			size := len(rows) + files*len(harness.Header)
			export()
			b.assertDownloaded(size)

			b.export("*.csv", "split", "--incremental", "files", "--subtasks", "8").Exits(0, "")
			b.assertDownloaded(size)

			// S3 reports modification times in whole seconds.
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + 50*time.Millisecond)))
			b.putFiles(files, rowsPerFile)
			export()
			b.assertDownloaded(size)

			b.LoseState()
			export()
			b.assertDownloaded(0)
			b.assertRows("lake", rows)
		})
	}
}

func TestIncrementalParquetIsDownloadedOnce(t *testing.T) {
	b := newSourceBucket(t)
	rows := hashedRows(0, 60000)
	b.WriteFile("rows.csv", harness.Header+rows)
	b.Run("run", "--from", b.Path("rows.csv"), "--to", b.Path("rows.parquet")).Exits(0, "")
	content := b.ReadFile("rows.parquet")
	b.put("rows.parquet", content)

	b.export("*.parquet", "lake", "--incremental", "files", "--format", "csv").Exits(0, "")
	b.assertDownloaded(len(content))
	b.assertRows("lake", rows)
}

// Without room for a copy, the file is downloaded again.
func TestIncrementalFilesWithoutTemporaryDirectory(t *testing.T) {
	b := newSourceBucket(t)
	rows := b.putFiles(1, 40000)
	b.WriteFile("not-a-directory", "")
	b.Env["TMPDIR"] = b.Path("not-a-directory")

	b.export("*.csv", "lake", "--incremental", "files", "--subtasks", "1").Exits(0, "")
	b.assertRows("lake", rows)
}
