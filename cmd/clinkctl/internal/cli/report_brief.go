package cli

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// With report: brief, a success is a line or two. Anything else is reported in full.

// isBrief reports whether the output leaves out what a healthy job would say on every run.
func (c *console) isBrief() bool { return c.brief && !c.detailed() }

// shownName returns a job's name, or "" for a generated one in brief output. That would say nothing that
// the command line does not.
func (c *console) shownName(job string) string {
	if c.isBrief() && c.hasGeneratedName && job == c.jobName {
		return ""
	}
	return job
}

// routineNotices are the codes of the notices that a brief log omits.
var routineNotices = []message.Code{message.OfDestination, "nothing_recovered", "no_guarantee"}

// summarizedNotices are the codes of the notices that a brief summary has instead of the log.
var summarizedNotices = []message.Code{"rounded_column", "held_rows"}

// conditionList collects the distinct notices for a summary.
type conditionList struct {
	mu    sync.Mutex
	texts []string
}

func (l *conditionList) add(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.texts, text) {
		l.texts = append(l.texts, text)
	}
}

// take empties the list, and returns what it had. l may be nil.
func (l *conditionList) take() []string {
	if l == nil {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	texts := l.texts
	l.texts = nil
	return texts
}

// briefHandler is a log handler that holds back some notices while the console's output is brief.
type briefHandler struct {
	slog.Handler
	console *console
}

// Handle implements slog.Handler.
func (h briefHandler) Handle(ctx context.Context, r slog.Record) error {
	m, _ := message.Logged(ctx)
	isBriefNotice := m.Level == message.Notice && h.console.isBrief()

	switch {
	case isBriefNotice && slices.Contains(routineNotices, m.Code):
		return nil
	case isBriefNotice && slices.Contains(summarizedNotices, m.Code) && h.console.conditions != nil:
		h.console.conditions.add(m.Whole().In(h.console.spell))
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h briefHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return briefHandler{h.Handler.WithAttrs(attrs), h.console}
}

// summarize writes the summary of one run, briefly if the job asks for that.
func (c *console) summarize(text *strings.Builder, r outcome.Result) {
	if !c.isBrief() {
		summarize(text, r, c.detailed())
		return
	}

	r.Job = c.shownName(r.Job)
	notices := c.conditions.take()

	var lines strings.Builder
	switch {
	case r.Outcome == runstate.Done && !r.UpToDate:
		summarizeSuccess(&lines, r, c.took, notices)
	case r.UpToDate && len(notices) > 0:
		fmt.Fprintf(&lines, "%s: nothing to export yet\n  %s\n", displayName(r), ui.EscapeLine(strings.Join(notices, "; ")))
	default:
		summarize(&lines, r, false)
	}

	for line := range strings.Lines(lines.String()) {
		text.WriteString(strings.TrimPrefix(line, ": "))
	}
}

// summarizeSuccess writes the rows, destinations and duration of a committed run, and then its conditions.
func summarizeSuccess(text *strings.Builder, r outcome.Result, took time.Duration, notices []string) {
	rows := ui.Plural(r.Rows, "row", "rows")
	if len(r.Tables) > 0 {
		rows += " of " + ui.Plural(int64(len(r.Tables)), "table", "tables")
	}
	to := ui.EscapeLine(strings.Join(writtenSinks(r), " and "))

	switch name := displayName(r); {
	case r.Already && r.HasWarning():
		fmt.Fprintf(text, "%s: already exported %s to %s, but see the warning\n", name, rows, to)
	case r.Already:
		fmt.Fprintf(text, "%s: nothing to do: already exported %s to %s\n", name, rows, to)
	default:
		fmt.Fprintf(text, "%s: exported %s to %s in %s\n", name, rows, to, ui.FormatDuration(took))
	}

	if conditions := append(conditionsOf(r), notices...); len(conditions) > 0 && !r.Already {
		fmt.Fprintf(text, "  %s\n", ui.EscapeLine(strings.Join(conditions, "; ")))
	}
}

// conditionsOf lists what a run has deleted, what it has left out, and a guarantee that allows duplicates.
func conditionsOf(r outcome.Result) (conditions []string) {
	add := func(n int64, one, many, format string) {
		if n > 0 {
			conditions = append(conditions, fmt.Sprintf(format, ui.Plural(n, one, many)))
		}
	}

	var removed, deleted, skipped int64
	for _, c := range r.Removed {
		removed += c.Rows
	}
	for _, c := range r.Changes {
		deleted += c.Deletes + c.Missing
		skipped += c.Skipped
	}

	add(int64(r.Replaced()), "earlier export", "earlier exports", "replaced %s")
	add(removed, "row", "rows", "replaced %s")
	add(deleted, "row", "rows", "deleted %s")
	add(skipped, "older row", "older rows", "skipped %s")
	add(r.Filtered, "row", "rows", "filtered out %s")
	add(int64(r.Archived), "file", "files", "archived %s")
	if r.Rejected > 0 {
		conditions = append(conditions, fmt.Sprintf("rejected %s, written to %s", ui.Plural(r.Rejected, "row", "rows"), r.Rejects))
	}
	if mayDuplicate(r) {
		conditions = append(conditions, "at least once: a crash can duplicate rows at this destination")
	}
	return conditions
}

// mayDuplicate reports whether a run has a destination that can receive a row twice.
func mayDuplicate(r outcome.Result) bool {
	return slices.ContainsFunc(planOf(r).Sinks, func(s plan.Sink) bool { return s.Records != nil && s.Records.Guarantee == stage.AtLeastOnce })
}
