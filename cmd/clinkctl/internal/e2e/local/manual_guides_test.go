package local_test

import (
	"slices"
	"strings"
	"testing"
)

// TestGuidesShowOutput checks that every guide has a command with its output, and that no page
// shows a command's output in a block that is not compared.
func TestGuidesShowOutput(t *testing.T) {
	for _, p := range manualPages(t) {
		hasTranscript := slices.ContainsFunc(p.snippets, func(s snippet) bool { return strings.HasPrefix(s.info, "console") })
		if strings.HasPrefix(p.name, "docs/guides/") && !hasTranscript {
			t.Errorf("%s has no console block", p.name)
		}

		for i := 1; i < len(p.snippets); i++ {
			before, block := p.snippets[i-1], p.snippets[i]
			isAdjacent := block.line <= before.line+strings.Count(before.text, "\n")+3
			if isAdjacent && before.info == "sh" && block.info == "text" {
				t.Errorf("%s:%d: put this output and its command in a console block", p.name, block.line)
			}
		}
	}
}
