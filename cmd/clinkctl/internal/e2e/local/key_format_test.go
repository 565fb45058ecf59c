package local_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// Without a key, the formats stay in the URLs, where they are not valid escapes.
func TestKeyFormatsInURLs(t *testing.T) {
	serveExampleBucket(t)
	t.Chdir(t.TempDir())
	const job = "state: sink\nsource: {path: 's3://lake/in/{key:%Y}/{key:%m%d}.csv'}\nsinks: [{to: 's3://lake/out/{key:%Y}/m={key:%m}/'}]"
	if err := os.WriteFile("j.yaml", []byte(job), 0o600); err != nil {
		t.Fatal(err)
	}

	prints := func(count int, text, line string, more ...string) {
		t.Helper()
		var out, log bytes.Buffer
		code := cli.Main(append(strings.Fields(line), more...), production.Wiring(), cli.Streams{Out: &out, Err: &log})
		if code != 0 || strings.Count(out.String(), text) != count {
			t.Fatalf("%s: exit %d; want %d times %q:\n%s%s", line, code, count, text, &out, &log)
		}
	}

	const keys = " --keys 2020-01-30..2020-02-01"
	prints(1, "3 committed", "run --from-format csv --to s3://lake/in/{key:%Y}/{key:%m%d}.csv"+keys, "--from-command", "echo d; echo {key:%d}")
	prints(1, "3 committed", "run j.yaml --state sink"+keys)
	prints(3, " done ", "status j.yaml --state sink")
	prints(3, " ok: ", "verify j.yaml --source")
	prints(0, "error", "forget j.yaml --key 2020-01-30 --yes")
	prints(2, " done ", "history j.yaml")
}
