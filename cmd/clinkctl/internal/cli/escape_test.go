//go:build unix

package cli

import (
	"os"
	"strings"
	"testing"
)

func TestNamesCannotControlTheOutput(t *testing.T) {
	inEmptyDir(t)
	const name = "a\x1bc\nnext: b\rnext: c\u2028next: d"
	if err := os.WriteFile(name+".csv", []byte("id,\""+name+"\"\n1,x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		code int
		args []string
	}{
		{65, []string{"--from", "a*.csv", "--to", "out", "--columns", "missing:int64"}},
		{64, []string{"--from", "a*.csv", "--to", "out", "--where", "missing > 1"}},
		{1, []string{"--from", name + "-missing.csv", "--to", "out"}},
		{64, []string{"--from", "in.csv", "--to", name + ".csv/out"}},
		{0, []string{"--from", "in.csv", "--to", name}},
	} {
		code, stdout, stderr := call(append([]string{"run"}, c.args...)...)
		if text := stdout + stderr; code != c.code || !strings.Contains(text, `\x1bc`) || strings.ContainsAny(text, "\x1b\r\u2028") || strings.Contains(text, "\nnext: b") {
			t.Errorf("%q: exit %d: %q", c.args, code, text)
		}
	}

	_, guessed, _ := call("guess", name+".csv", "--to", "guessed/", "--format", "ndjson")
	if err := os.WriteFile("job.yaml", []byte(guessed), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, rows, stderr := call("preview", "job.yaml"); code != 0 || strings.ContainsAny(guessed, "\x1b\r\u2028") || !strings.Contains(rows, "next: d") {
		t.Errorf("exit %d: %s%s\n%q", code, rows, stderr, guessed)
	}
}
