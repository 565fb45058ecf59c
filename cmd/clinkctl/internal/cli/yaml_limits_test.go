package cli

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/columnar"
)

func nested(depth int, inner string) string {
	return strings.Repeat("{a: ", depth) + inner + strings.Repeat("}", depth)
}

func repeated(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i, i+1)
	}
	return text.String()
}

func TestJobFileLimits(t *testing.T) {
	inEmptyDir(t)
	for _, c := range []struct{ text, want string }{
		{nested(64, "1"), "unknown key"},
		{"\n" + nested(65, "1"), "job.yaml:2: not a job file (nested more than 64 levels"},
		{nested(3000, "1"), "more than 64 levels"},
		{"a: &a " + nested(40, "1") + "\nb: " + nested(40, "*a"), "job.yaml:2: not a job file (nested more than 64 levels"},
		{"a: &a [*a]", "more than 64 levels"},
		{"k0: &k0 1\n" + repeated(30, "k%[2]d: &k%[2]d [*k%[1]d, *k%[1]d]\n"), "with aliases expanded"},
		{"a: &a " + strings.Repeat("x", 1<<20) + "\nb: [*a, *a, *a, *a, *a, *a, *a, *a]", "with aliases expanded"},
		{repeated(1001, "k%d: %d\n"), "more than 1000 keys"},
		{"#" + strings.Repeat("x", 8<<20), "larger than 8 MiB"},
	} {
		if err := os.WriteFile("job.yaml", []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if code, _, stderr := call("plan", "job.yaml"); code != 64 || !strings.Contains(stderr, c.want) {
			t.Errorf("%.40q: exit %d, want %q: %.300s", c.text, code, c.want, stderr)
		}
	}
}

func TestSetLimits(t *testing.T) {
	inEmptyDir(t)
	for _, set := range []string{"a=" + nested(3000, "1"), strings.Repeat("a.", 3000) + "a=1", strings.Repeat("a.", 40) + "a=" + nested(40, "1"), "a=&a [*a]"} {
		if code, _, stderr := call("plan", "--set", set); code != 64 || !strings.Contains(stderr, "more than 64 levels") || len(stderr) > 300 {
			t.Errorf("%.40s: exit %d: %.300s", set, code, stderr)
		}
	}
}

func TestGuessedJobIsWithinTheLimits(t *testing.T) {
	values := map[string]any{"source": map[string]any{"path": "in.ndjson"}, "sinks": []any{map[string]any{"to": "out/"}}}
	for _, c := range []struct {
		columns, nameBytes int
		listed             bool
	}{{1 << 16, 8, true}, {9, 1 << 20, false}} {
		columns := make([]columnar.Column, c.columns)
		for i := range columns {
			columns[i].Name = fmt.Sprint(strings.Repeat("c", c.nameBytes), i)
		}
		text := renderGuessedJob("in.ndjson", values, guessed{columns: columns})
		if err := config.CheckYAML([]byte(text)); err != nil || strings.Contains(text, "  columns:\n") != c.listed {
			t.Errorf("%d columns: %v: %.300s", c.columns, err, text)
		}
	}
}
