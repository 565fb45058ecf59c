package local_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var fencedBlock = regexp.MustCompile("(?ms)^( *)```([^\n]*)\n(.*?)^ *```$")

// page is a Markdown file of the manual. Its name is relative to the repository's root.
type page struct {
	name     string
	text     string
	snippets []snippet
}

// snippet is a fenced code block.
type snippet struct {
	info   string // the text after the opening fence, such as "sh"
	text   string // without the indentation
	indent string // of a block in a list
	line   int    // of the opening fence, from 1
}

// step is one command of a console block, with the output that the page shows for it.
type step struct {
	command string
	output  string
	indent  string
	line    int // on which the command ends
}

// correction is a step whose command has printed something else.
type correction struct {
	step
	actual string
}

func readPage(t *testing.T, name string) page {
	t.Helper()
	data, err := os.ReadFile(repoRoot + name)
	if err != nil {
		t.Fatal(err)
	}

	p := page{name: name, text: string(data)}
	for _, at := range fencedBlock.FindAllStringSubmatchIndex(p.text, -1) {
		indent := p.text[at[2]:at[3]]
		p.snippets = append(p.snippets, snippet{
			info:   p.text[at[4]:at[5]],
			text:   regexp.MustCompile("(?m)^"+indent).ReplaceAllString(p.text[at[6]:at[7]], ""),
			indent: indent,
			line:   strings.Count(p.text[:at[0]], "\n") + 1,
		})
	}
	return p
}

// commands returns the text of the blocks that the tests run.
func (p page) commands() string {
	var all strings.Builder
	for _, s := range p.snippets {
		if s.info == "sh" || s.info == "console" {
			all.WriteString(s.text)
		}
	}
	return all.String()
}

// correct writes the page with the actual output of the given steps, which are in page order.
func (p page) correct(t *testing.T, corrections []correction) {
	if len(corrections) == 0 {
		return
	}

	// Going backwards keeps the line numbers of the remaining steps valid.
	lines := slices.Collect(strings.Lines(p.text))
	for _, c := range slices.Backward(corrections) {
		var actual []string
		for line := range strings.Lines(c.actual) {
			actual = append(actual, strings.TrimRight(c.indent+line, " \n")+"\n")
		}
		lines = slices.Replace(lines, c.line, c.line+strings.Count(c.output, "\n"), actual...)
	}

	if err := os.WriteFile(repoRoot+p.name, []byte(strings.Join(lines, "")), 0o644); err != nil {
		t.Fatal(err)
	}
}

// steps splits a console block into its commands. A command follows "$ ", and continues on the
// next line after a backslash.
func (s snippet) steps(t *testing.T, pageName string) []step {
	var steps []step

	number := s.line
	for line := range strings.Lines(s.text) {
		number++
		if command, isCommand := strings.CutPrefix(line, "$ "); isCommand {
			steps = append(steps, step{command: strings.TrimSpace(command), indent: s.indent, line: number})
			continue
		}
		if len(steps) == 0 {
			t.Fatalf("%s:%d: a console block must start with a command", pageName, number)
		}

		last := &steps[len(steps)-1]
		if strings.HasSuffix(last.command, `\`) {
			last.command += "\n" + strings.TrimRight(line, "\n")
			last.line = number
		} else {
			last.output += line
		}
	}

	// A blank line before the next command only separates the two.
	for i := range steps {
		steps[i].output = withOneNewline(steps[i].output)
	}
	return steps
}

// withOneNewline ends text with exactly one newline, unless it is blank.
func withOneNewline(text string) string {
	text = strings.TrimRight(text, " \n")
	if text == "" {
		return ""
	}
	return text + "\n"
}
