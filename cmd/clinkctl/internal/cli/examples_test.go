package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every command has examples, and testdata/examples.txtar runs each verbatim, apart from run
// IDs.
func TestEveryCommandHasAnExample(t *testing.T) {
	script, err := os.ReadFile("../e2e/local/testdata/examples.txtar")
	if err != nil {
		t.Fatal(err)
	}
	token := regexp.MustCompile(`\d{8}t\d{6}z[0-9a-f]{8}`)
	ran := regexp.MustCompile(`(?m)^(?:exec|exits \d+) `).ReplaceAllString(string(script), "")
	for _, c := range allCommands() {
		if c.Example == "" && !c.HasSubCommands() {
			t.Errorf("the help of %s has no example", c.CommandPath())
		}
		if c.Name() == "worker" { // needs a server; e2e/temporal runs it
			continue
		}
		for line := range strings.Lines(c.Example) {
			line = token.ReplaceAllString(strings.TrimSpace(line), "$$RUN")
			if !strings.HasPrefix(line, "#") && !strings.Contains(ran, "\n"+line+"\n") {
				t.Errorf("../e2e/local/testdata/examples.txtar does not run: %s", line)
			}
		}
	}
}
