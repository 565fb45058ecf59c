package local_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^( *)```([^\n]*)\n(.*?)^ *```$")

	// needsTools matches the examples that need another program or the full build.
	needsTools = regexp.MustCompile(`\b(jq|xxhsum|duckdb|python3|sqlite3)\b|iceberg\+`)

	// quickStart replaces the README's opening commands, which compile and test the repository.
	// scripts/quickstart-check runs the first as it is written.
	quickStart = strings.NewReplacer("CGO_ENABLED=0 go run -trimpath -tags slim ./cmd/clinkctl", "clinkctl", "scripts/test quick\n", "")
)

// snippet is a fenced code block: its info string and content.
type snippet struct{ info, text string }

func snippets(t *testing.T, page string) (all []snippet) {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range fencedBlock.FindAllStringSubmatch(string(data), -1) {
		indent := regexp.MustCompile("(?m)^" + m[1]) // of a block in a list
		all = append(all, snippet{m[2], indent.ReplaceAllString(m[3], "")})
	}
	return all
}

// TestDocumentedCommands runs the sh blocks of the README and of every page under docs/.
// TestDocumentedCommandsWithTools takes the pages that need more than the slim build and a shell.
func TestDocumentedCommands(t *testing.T) { runPages(t, false) }

// runPages runs the sh blocks of each page as one script, in a fresh directory with its own state.
func runPages(t *testing.T, withTools bool) {
	ran := 0
	for _, page := range manualPages(t) {
		var script string
		for _, s := range snippets(t, repoRoot+page) {
			if s.info == "sh" {
				script += s.text
			}
		}
		if page == "README.md" {
			script = quickStart.Replace(script)
		}
		if script != "" && needsTools.MatchString(script) == withTools {
			ran++
			t.Run(page, func(t *testing.T) { t.Log(exampleShell(t)(script)) })
		}
	}
	if ran == 0 {
		t.Error("no page has examples")
	}
}

func manualPages(t *testing.T) []string {
	pages := []string{"README.md"}
	err := fs.WalkDir(os.DirFS(repoRoot), "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			pages = append(pages, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}
