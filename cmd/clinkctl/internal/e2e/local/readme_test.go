package local_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// snippet is a fenced code block: its info string and content.
type snippet struct{ info, text string }

func snippets(t *testing.T, page string) (all []snippet) {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?ms)^```(\\S[^\n]*)\n(.*?)^```$").FindAllStringSubmatch(string(data), -1) {
		all = append(all, snippet{m[1], m[2]})
	}
	return all
}

// TestDocumentedCommands runs the code blocks of the README and of the pages that need no server.
func TestDocumentedCommands(t *testing.T) {
	installOrTest := regexp.MustCompile(`(?m)^((CGO_ENABLED=0 )?go install|scripts/test) .*$`)
	sh := exampleShell(t)
	for _, page := range []string{"README.md", "docs/checkpoints.md", "docs/incremental.md", "docs/overwrite.md", "docs/retention.md"} {
		blocks := snippets(t, repoRoot+page)
		if len(blocks) == 0 {
			t.Errorf("%s has no code blocks", page)
		}
		for _, s := range blocks {
			switch s.info {
			case "sh":
				t.Log(sh(installOrTest.ReplaceAllString(s.text, "")))
			case "crontab":
				command, err := cronCommand(strings.TrimSpace(s.text))
				if err != nil {
					t.Fatal(err)
				}
				sh(command)
			case "console": // the crash demo, which scripts/quickstart-check runs and compares
			default:
				t.Errorf("%s: cannot run a %q block", page, s.info)
			}
		}
	}
}
