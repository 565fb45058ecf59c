package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// alertBody is what a third party gets: a text for chat services and, unless it is nil, a report.
type alertBody struct {
	Text string `json:"text"`
	*report
}

// Discord takes at most 2,000 characters, and ntfy 4 KB.
const (
	maxAlertLines = 10
	maxAlertBytes = 1900
)

// body returns the alert for a command's report.
func (al alerts) body(job string, full report) alertBody {
	body := alertBody{Text: forChat(alertText(job, full))}
	if al.onlyText {
		return body
	}

	body.report = &report{
		Results: []outcome.Result{},
		Code:    full.Code,
		Verdict: full.Verdict.WithoutRemedies(),
		Error:   full.Error,
		Keys:    full.Keys,
	}
	for _, r := range full.Results {
		body.Results = append(body.Results, publicResult(r))
	}
	return body
}

// alertText has the verdict in its first line, and then the other findings and what was committed.
func alertText(job string, r report) string {
	var lines []string

	for _, g := range health.Groups(r.Verdict.Findings, false) {
		lines = append(lines, strings.Split(g.Brief(), "\n")...)
	}
	lines = lines[min(1, len(lines)):] // the title already has the first line

	if r.Keys != nil {
		lines = slices.Insert(lines, 0, "keys: "+r.Keys.counts())
	}
	for _, result := range r.Results {
		name := displayName(result)
		if result.Outcome == runstate.Done && !result.Already {
			lines = append(lines, name+": committed "+ui.Plural(result.Rows, "row", "rows"))
		}
		if result.HasWarning() {
			lines = append(lines, name+": see the warnings in the log")
		}
	}

	if more := len(lines) - maxAlertLines; more > 0 {
		lines = append(lines[:maxAlertLines], fmt.Sprintf("and %d more", more))
	}

	title := fmt.Sprintf("clinkctl on %s: %s %s", hostname(), cmp.Or(job, "a job"), ending(r.Verdict, r.Code))
	lines = slices.Insert(lines, 0, title)
	for i, line := range lines {
		lines[i] = ui.EscapeLine(line)
	}
	return strings.Join(lines, "\n")
}

// ending completes a sentence about a job.
func ending(v health.Verdict, code outcome.Code) (text string) {
	switch v.State {
	case health.OK:
		text = "succeeded"
	case health.Incomplete:
		text = "is incomplete: " + v.Headline()
	case health.Failed:
		text = fmt.Sprintf("failed with exit code %d: %s", code, v.Headline())
	}
	if v.Rejected > 0 {
		text += " (" + ui.Plural(v.Rejected, "row", "rows") + " rejected)"
	}
	return text
}

// mention matches what notifies people in Discord and Mattermost, but not the user of a URL.
var mention = regexp.MustCompile(`(?i)@(everyone|here|channel|all)\b`)

// forChat bounds a text, and keeps the names in it, which partners may choose, from becoming links or
// mentions. Slack writes both in angle brackets.
func forChat(text string) string {
	text = strings.NewReplacer("<", "‹", ">", "›", "](", "] (").Replace(text)
	text = mention.ReplaceAllString(text, "@ $1")
	if len(text) > maxAlertBytes {
		text = strings.ToValidUTF8(text[:maxAlertBytes], "") + "..."
	}
	return text
}

// publicResult removes cursor values and all free text, which can quote a row, a partition or a server.
func publicResult(r outcome.Result) outcome.Result {
	r.Error = r.Reason
	r.Reason = ""
	r.Next = nil
	r.Warnings = nil
	r.Tables = slices.Clone(r.Tables)
	for i := range r.Tables {
		r.Tables[i].Position = ""
	}
	r.Losses = slices.Clone(r.Losses)
	for i, loss := range r.Losses {
		r.Losses[i] = cursorcheck.Loss{Table: loss.Table, Kind: loss.Kind, Rows: loss.Rows}
	}
	if r.Held != nil {
		r.Held = &cursorcheck.Hold{Rows: r.Held.Rows, Overdue: r.Held.Overdue}
	}
	return r
}
