package local_test

import (
	"regexp"
	"strings"
	"testing"
)

var runID = regexp.MustCompile(`\d{8}t\d{6}z[0-9a-f]{8}`)

// varying lists the values that differ from run to run. In a page, each matches any of its kind.
var varying = []string{
	`\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?`, // a time
	`\b\d\d:\d\d:\d\d\b`,                      // the time of a log line
	`\b[0-9A-F]{1,8}/[0-9A-F]{6,8}\b`,         // a position in PostgreSQL's log
	`\b(?:\d+(?:\.\d+)?(?:h|ms|m|µs|s))+\b`,   // a duration
	`\b\d+(?:\.\d+)? ?(?:B|[kMG]B|[KMG]iB)\b`, // a size
	`-[0-9a-f]{8}\b`,                          // the end of a generated job name
}

// outputToken matches each part of a documented line that is not compared literally.
var outputToken = regexp.MustCompile(runID.String() + `|\.\.\.|` + strings.Join(varying, "|") + `| +`)

// runIDs maps the run IDs in a page to those of the runs that the test has made. A later command
// can therefore name a run as the page does.
type runIDs map[string]string

// match reports whether a command's actual output is the documented one, and learns its run IDs.
// In the documented output, "..." stands for any text in a line or, alone, for any lines.
func (ids runIDs) match(documented, actual string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(documented) {
		pattern.WriteString(linePattern(strings.TrimRight(line, " \n")))
	}

	groups := regexp.MustCompile(`\A` + pattern.String() + `\z`).FindStringSubmatch(actual)
	if groups == nil {
		return false
	}

	for i, id := range runID.FindAllString(documented, -1) {
		if known, isKnown := ids[id]; isKnown && known != groups[i+1] {
			return false
		}
		ids[id] = groups[i+1]
	}
	return true
}

// linePattern returns the regular expression for a documented line, with a group for each run ID.
func linePattern(line string) string {
	if strings.TrimSpace(line) == "..." {
		return `(?:.*\n)*?`
	}

	var pattern strings.Builder
	end := 0
	for _, at := range outputToken.FindAllStringIndex(line, -1) {
		pattern.WriteString(regexp.QuoteMeta(line[end:at[0]]))
		pattern.WriteString(tokenPattern(line[at[0]:at[1]]))
		end = at[1]
	}
	return pattern.String() + regexp.QuoteMeta(line[end:]) + ` *\n`
}

func tokenPattern(token string) string {
	if token == "..." {
		return `.*`
	}
	if runID.MatchString(token) {
		return "(" + runID.String() + ")"
	}

	for _, kind := range varying {
		if regexp.MustCompile(kind).MatchString(token) {
			return "(?:" + kind + ")"
		}
	}
	return ` +` // the width of a table's column depends on its values
}

// toActual replaces the page's run IDs in a command.
func (ids runIDs) toActual(command string) string {
	for documented, actual := range ids {
		command = strings.ReplaceAll(command, documented, actual)
	}
	return command
}

// toDocumented replaces the run IDs in output with those that the page already uses for them.
func (ids runIDs) toDocumented(output string) string {
	for documented, actual := range ids {
		output = strings.ReplaceAll(output, actual, documented)
	}
	return output
}

func TestOutputComparison(t *testing.T) {
	const first, second, third = "20261130t013000z7f3a9c1e", "20270101t000000z00000002", "20270101t000000z00000003"

	for _, c := range []struct {
		name, documented, actual string
		want                     bool
	}{
		{"another count", "20 rows\n", "21 rows\n", false},
		{"another key", "orders 2026-11-30\n", "orders 2026-11-29\n", false},
		{"an added line", "done\n", "warning\ndone\n", false},
		{"unexpected output", "", "warning\n", false},
		{"omitted lines", "a\n...\nd\n", "a\nb\nc\nd\n", true},
		{"an omission within one line", "a ... d\n", "a b\nc d\n", false},
		{"varying values", "2026-11-30 01:30  0/4481CD0  1.5s  2 KiB\n", "2027-01-01 09:00 1/A0000000 20ms 900 B\n", true},
		{"one run twice", first + " " + first + "\n", second + " " + second + "\n", true},
		{"two runs under one ID", first + " " + first + "\n", second + " " + third + "\n", false},
	} {
		if got := (runIDs{}).match(c.documented, c.actual); got != c.want {
			t.Errorf("%s: match is %v", c.name, got)
		}
	}
}
