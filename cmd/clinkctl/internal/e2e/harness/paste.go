package harness

import (
	"os/exec"
	"regexp"
	"strings"
)

var suggestion = regexp.MustCompile("(?m)(?:`|^next: )clinkctl ([^`\n]*)")

// Suggested returns the arguments of the only command that a result suggests, as a shell reads them.
func (w *Workspace) Suggested(r Result) []string {
	w.T.Helper()
	found := suggestion.FindAllStringSubmatch(r.Err, -1)
	if len(found) != 1 {
		w.T.Fatalf("got %d suggested commands, want 1:\n%s", len(found), r.Err)
	}
	return w.Words(found[0][1])
}

// Words returns the words of a command line, as a shell reads them.
func (w *Workspace) Words(line string) []string {
	w.T.Helper()
	words, err := exec.Command("sh", "-c", `printf '%s\n' `+line).Output()
	if err != nil {
		w.T.Fatalf("%s: %v", line, err)
	}
	return strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")
}

// Offered returns the arguments of the command that a result offers for a purpose, which precedes it on its line.
func (w *Workspace) Offered(r Result, purpose string) []string {
	w.T.Helper()
	offer := regexp.MustCompile(purpose + "[^`\n]*`clinkctl ([^`]*)`").FindStringSubmatch(r.Err)
	if offer == nil {
		w.T.Fatalf("no command follows %q: %s", purpose, r.Err)
	}
	return w.Words(offer[1])
}
