package local_test

import (
	"flag"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "replace outdated output in the manual's console blocks")

var (
	// needsTools matches the examples that need another program, PostgreSQL or the full build.
	needsTools = regexp.MustCompile(`\b(jq|xxhsum|duckdb|python3|sqlite3|gpg|psql|SHOP|REPORTS)\b|iceberg\+`)

	// quickStart replaces the README's two commands that compile and test the repository.
	// scripts/quickstart-check runs the first as it is written.
	quickStart = strings.NewReplacer("CGO_ENABLED=0 go run -trimpath -tags slim ./cmd/clinkctl", "clinkctl", "scripts/test quick\n", "")
)

// TestDocumentedCommands runs the sh and console blocks of the README and of every page under
// docs/, and compares the output with that in the console blocks. TestDocumentedCommandsWithTools
// takes the pages that need more than the slim build and a shell.
func TestDocumentedCommands(t *testing.T) {
	for _, p := range pagesWithExamples(t, false) {
		t.Run(p.name, func(t *testing.T) { runExamples(t, p, newReaderShell(t)) })
	}
}

// pagesWithExamples returns the pages that have commands to run, and that do or do not need tools.
func pagesWithExamples(t *testing.T, withTools bool) []page {
	var selected []page
	for _, p := range manualPages(t) {
		commands := p.commands()
		if commands != "" && needsTools.MatchString(commands) == withTools {
			selected = append(selected, p)
		}
	}

	if len(selected) == 0 {
		t.Fatal("no page has examples")
	}
	return selected
}

// runExamples runs a page's blocks in order. With -update, it rewrites the output that differs.
func runExamples(t *testing.T, p page, shell *readerShell) {
	ids := runIDs{}
	var corrections []correction

	for _, block := range p.snippets {
		switch block.info {
		case "sh":
			script := quickStart.Replace(ids.toActual(block.text))
			if output, code := shell.runScript(t, script); code != 0 {
				t.Fatalf("%s:%d: exit code %d\n%s", p.name, block.line, code, output)
			}
		case "console":
			corrections = append(corrections, runTranscript(t, p, block, shell, ids)...)
		}
	}

	if *update {
		p.correct(t, corrections)
		return
	}
	for _, c := range corrections {
		t.Errorf("%s:%d: the output differs; -update replaces it\n$ %s\n%s\nThe page has:\n%s", p.name, c.line, c.command, c.actual, c.output)
	}
}

// runTranscript runs the commands of a console block, and returns those whose output differs.
func runTranscript(t *testing.T, p page, block snippet, shell *readerShell, ids runIDs) []correction {
	var corrections []correction

	steps := block.steps(t, p.name)
	for i, s := range steps {
		output, code := shell.run(t, ids.toActual(s.command))

		showsCode := i+1 < len(steps) && steps[i+1].command == "echo $?"
		if code != 0 && !showsCode {
			t.Fatalf("%s:%d: exit code %d; if that is intended, show it with `echo $?`\n$ %s\n%s", p.name, s.line, code, s.command, output)
		}

		if !ids.match(s.output, output) {
			corrections = append(corrections, correction{step: s, actual: ids.toDocumented(output)})
		}
	}
	return corrections
}

func manualPages(t *testing.T) []page {
	pages := []page{readPage(t, "README.md")}
	err := fs.WalkDir(os.DirFS(repoRoot), "docs", func(name string, _ fs.DirEntry, err error) error {
		if path.Ext(name) == ".md" {
			pages = append(pages, readPage(t, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}
