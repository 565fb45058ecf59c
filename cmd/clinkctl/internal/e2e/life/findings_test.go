package life_test

import (
	"regexp"
	"slices"
	"strings"
)

// reasons lists the findings that a run may report, and the events of which one must have happened
// before. Any other finding is a false alarm.
var reasons = []struct {
	cause *regexp.Regexp
	after []string
}{
	{regexp.MustCompile("the export failed and was never committed"),
		append([]string{"bad file", "unfinished file", "killed run", "abandon", "edit", "corrected file", "interrupted correction", "archived file", "lost key"}, damage...)},
	// A key of a backfill stays pending if its interrupted run cannot be finished.
	{regexp.MustCompile("a command with --keys ended early"), []string{"killed run"}},
	{regexp.MustCompile("the source has changed since this key"), []string{"corrected file", "interrupted correction", "unfinished file"}},
	{regexp.MustCompile("has lost the exported rows|its manifest is gone|before the run had finished|a restored destination lacks"), append([]string{"lost key"}, damage...)},
	{regexp.MustCompile("behind the job's position|the cursor has gone back"), []string{"restarted source"}},
	{regexp.MustCompile("its ID may have been used again"), []string{"restarted source", "deleted newest row"}},
	{regexp.MustCompile("the source no longer has it"), []string{"removed table"}},
	{regexp.MustCompile("the old rows were kept"), []string{"corrected file"}},
}

var (
	findingLine   = regexp.MustCompile(`(?m)^\S+: (?:also )?incomplete: (.*)$`)
	findingRemedy = regexp.MustCompile(`(?m)^.*level=WARN.*To accept this, run.*\n`)
)

// judgeFindings fails unless each finding of a run has a reason. It returns the exit code that the run would
// have had without them.
func (l *life) judgeFindings(r result) int {
	findings := findingLine.FindAllStringSubmatch(r.text, -1)
	for _, finding := range findings {
		isExplained := len(l.happened) == 0 // a test without steps does its own damage
		for _, reason := range reasons {
			hasHappened := slices.ContainsFunc(reason.after, func(event string) bool { return slices.Contains(l.happened, event) })
			isExplained = isExplained || hasHappened && reason.cause.MatchString(finding[1])
		}
		if !isExplained || r.Code == 0 {
			l.t.Fatalf("exit %d with the finding %q after %q", r.Code, finding[1], l.happened)
		}
	}
	if len(findings) > 0 && r.Code == 4 && !strings.Contains(r.text, "\nclinkctl: ") {
		return 0
	}
	return r.Code
}
