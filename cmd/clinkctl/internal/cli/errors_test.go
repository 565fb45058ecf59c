package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every message quoted in docs/operations/recovery.md must occur in the source or in a script, and
// the page must explain every exit code.
func TestErrorsPage(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/operations/recovery.md")
	if err != nil {
		t.Fatal(err)
	}
	said := saidTexts(t)
	row := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|")
	open := regexp.MustCompile(`\.\.\.|FILE|LINE`) // placeholders
	messages := row.FindAllStringSubmatch(string(page), -1)
	if len(messages) < 5 {
		t.Fatalf("there are %d messages", len(messages))
	}
	for _, m := range messages {
		longest := 0
		for _, part := range open.Split(m[1], -1) {
			part = strings.Trim(part, " :;,()")
			longest = max(longest, len(part))
			if !strings.Contains(said, part) {
				t.Errorf("nothing says %q, of %q", part, m[1])
			}
		}
		if longest < 4 {
			t.Errorf("%q says too little to be found", m[1])
		}
	}
	for _, code := range []string{"0", "1", "3", "4", "5", "64", "65", "141"} {
		if !strings.Contains(string(page), "\n| "+code+" | ") {
			t.Errorf("exit code %s is missing", code)
		}
	}
}

// saidTexts concatenates the Go sources and test scripts, with quotes unescaped.
func saidTexts(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir("../../../..", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		ext := filepath.Ext(name)
		if ext != ".txtar" && (ext != ".go" || strings.HasSuffix(name, "_test.go")) {
			return nil
		}
		text, err := os.ReadFile(name)
		all.WriteString(strings.ReplaceAll(string(text), `\"`, `"`))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
