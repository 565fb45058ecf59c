package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/guarantee"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/runstate"
)

const jsonHelp = "Print the result as JSON"

func addJSON(cmd *cobra.Command) { cmd.Flags().Bool("json", false, jsonHelp) }

func wantsJSON(cmd *cobra.Command) bool {
	asks, err := cmd.Flags().GetBool("json")
	return err == nil && asks
}

// report is a command's --json output.
type report struct {
	Results  resultList        `json:"results"`
	Code     outcome.Code      `json:"code"`
	Verdict  health.Verdict    `json:"verdict"`
	Error    string            `json:"error,omitempty"`
	Problems []string          `json:"problems,omitempty"` // job validation errors
	Messages []message.Message `json:"messages,omitempty"` // logged warnings, and the code of Error if no result has it
	Next     string            `json:"next,omitempty"`     // suggested next command
	Aside    *runstore.Aside   `json:"aside,omitempty"`
	Keys     *keysReport       `json:"keys,omitempty"` // of a backfill
}

// resultList adds to the JSON of each result its messages, which have codes.
type resultList []outcome.Result

// resultJSON is the encoded form of an element of a resultList.
type resultJSON struct {
	outcome.Result
	Messages []message.Message `json:"messages,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (l resultList) MarshalJSON() ([]byte, error) {
	results := []resultJSON{}
	for _, r := range l {
		results = append(results, resultJSON{r, r.Messages()})
	}
	return message.Marshal(results)
}

// reportError prints a command-level error as JSON.
func (c *console) reportError(err error, code outcome.Code, next string) {
	r := report{Results: []outcome.Result{}, Code: code, Verdict: c.verdict, Error: err.Error(), Next: next}
	r.Messages = failedCommand(c.jobName, err).Messages()
	if problems, ok := errors.AsType[*job.Problems](err); ok {
		for _, p := range problems.List {
			r.Problems = append(r.Problems, p.String())
		}
	}
	_ = c.logWriteError(c.printReport(r)) // always nil
}

// printResults prints a summary of every run to Out, and errors and warnings to Err.
func (a *app) printResults(cmd *cobra.Command, results []outcome.Result, aside *runstore.Aside) error {
	if a.collect != nil {
		a.collect(results)
		return nil
	}

	a.alerts.report.Results = results
	a.printErrors(results)
	a.warnOfFindings(results)

	if wantsJSON(cmd) {
		if results == nil {
			results = []outcome.Result{}
		}
		return a.logWriteError(a.printReport(report{Results: results, Code: a.code, Verdict: a.verdict, Aside: aside}))
	}

	var text strings.Builder
	if aside != nil {
		summarizeQuarantine(&text, aside)
		results = nil // a quarantined run has no outcome
	}
	for _, r := range results {
		onlyHoldsRows := !slices.ContainsFunc(r.Warnings, func(m message.Message) bool { return m.Code != "held_rows" || m.Level != message.Notice })
		isUneventful := a.verdict.State == health.OK && onlyHoldsRows && r.Rejected == 0
		if a.quiet && isUneventful {
			continue
		}
		if r.Error == "" || r.Outcome != "" || r.Handles > 0 {
			a.summarize(&text, r)
		}
	}
	return a.logWriteError(ui.WriteAll(a.streams.Out, text.String()+a.verdictText()))
}

// printFailure is printResults for a command that has failed without calling execute.
func (a *app) printFailure(cmd *cobra.Command, r outcome.Result) error {
	results := []outcome.Result{r}
	a.code = r.Code
	a.verdict = withResults(a.verdict, results)
	return a.printResults(cmd, results, nil)
}

// errWriter writes until the first error and keeps it.
type errWriter struct{ err error }

func (l *errWriter) print(w io.Writer, text string, args ...any) {
	if l.err == nil {
		_, l.err = fmt.Fprintf(w, text, args...)
	}
}

// printErrors prints errors and warnings, and saves the worst result's next command.
func (c *console) printErrors(results []outcome.Result) {
	worst := outcome.Done
	for _, r := range results {
		c.logWarnings(r)
		if r.Error != "" {
			c.printError(r.Error, r)
		}
		next := c.nextAfter(r)
		isWorse := outcome.Worst(worst, r.Code) != worst
		if next != "" && (c.next == "" || isWorse) {
			c.next = next
			worst = r.Code
		}
	}

	for _, r := range results { // status does not list aborted runs, so each needs its command now
		if r.Outcome == runstate.Aborted && r.Next.String() != c.next {
			c.printNext(r.Next.String())
		}
	}
}

// logWarnings logs a result's warnings, except for the findings that warnOfFindings logs as a group.
func (c *console) logWarnings(r outcome.Result) {
	isGrouped := map[string]bool{}
	for _, g := range health.Groups(c.verdict.Findings, c.detailed()) {
		for _, f := range g {
			isGrouped[f.String()] = len(g) > 1
		}
	}

	attrs := []any{"job", r.Job}
	if r.Run != "" || c.jsonLog {
		attrs = append(attrs, "run", r.Run)
	}
	for _, w := range r.Warnings {
		if !isGrouped[w.String()] {
			w.Log(c.log, attrs...)
		}
	}
	c.repeats.Flush()
}

// displayName identifies a run by its job and key.
func displayName(r outcome.Result) string { return strings.Trim(r.Job+" "+r.Key, " ") }

// summarize writes the summary of one run. With detailed, it lists all tables.
func summarize(text *strings.Builder, r outcome.Result, detailed bool) {
	name := displayName(r)
	if r.Held != nil && r.Held.Rows > 0 {
		fmt.Fprintf(text, "%s: %s held back for a later run\n", name, ui.Plural(r.Held.Rows, "row", "rows"))
	} else if r.UpToDate && len(r.Findings) > 0 {
		fmt.Fprintf(text, "%s: no new data\n", name)
	} else if r.UpToDate {
		fmt.Fprintf(text, "%s: up to date: no new data\n", name)
	}

	if r.Run != "" {
		summarizeOutcome(text, r)
	}
	if r.Run != "" && r.Outcome != runstate.Aborted {
		summarizeOutput(text, r, detailed)
	}
	if r.Archived > 0 {
		fmt.Fprintf(text, "  archived %s\n", ui.Plural(int64(r.Archived), "file", "files"))
	}
}

// summarizeOutcome writes the line that says how a run has ended, or how far it has come.
func summarizeOutcome(text *strings.Builder, r outcome.Result) {
	name := displayName(r)
	rows := ui.Plural(r.Rows, "row", "rows")
	if r.WritesFiles() {
		rows += " in " + ui.Plural(int64(r.Handles), "file", "files")
	}

	published, stopped := r.PublishedRows()
	switch {
	case stopped && r.Outcome == runstate.Partial:
		fmt.Fprintf(text, "%s: run %s is a partial export: abandoned after publishing %s\n", name, r.Run, ui.Plural(published, "row", "rows"))
	case stopped:
		fmt.Fprintf(text, "%s: run %s is incomplete: %s published so far\n", name, r.Run, ui.Plural(published, "row", "rows"))
	case r.Already && r.Outcome == runstate.Done && r.HasWarning():
		fmt.Fprintf(text, "%s: already committed by run %s (%s), but see the warning\n", name, r.Run, rows)
	case r.Already && r.Outcome == runstate.Done:
		fmt.Fprintf(text, "%s: nothing to do: already committed by run %s (%s)\n", name, r.Run, rows)
	case r.Outcome == runstate.Done:
		fmt.Fprintf(text, "%s: committed by run %s: %s\n", name, r.Run, rows)
	case r.Outcome == runstate.Partial:
		fmt.Fprintf(text, "%s: run %s is a partial export: some rows are missing; see the manifests\n", name, r.Run)
	case r.Outcome == runstate.Aborted:
		fmt.Fprintf(text, "%s: run %s was aborted: nothing was published\n", name, r.Run)
	default:
		fmt.Fprintf(text, "%s: run %s is incomplete: %s staged, %d pending\n", name, r.Run, rows, r.Pending)
	}
}

// summarizeOutput writes what a run has written and where, its guarantee, and the rows that it left out.
func summarizeOutput(text *strings.Builder, r outcome.Result, detailed bool) {
	for i, to := range writtenSinks(r) {
		fmt.Fprintf(text, "  to %s\n", ui.EscapeLine(to))
		if r.Tables == nil {
			summarizeChanges(text, r, to)
		} else {
			summarizeTableChanges(text, r, i)
		}
	}
	summarizeTables(text, r.Tables, detailed)
	if n := r.Replaced(); n > 0 && !r.Already {
		fmt.Fprintf(text, "  replaced the output of %s\n", ui.Plural(int64(n), "earlier run", "earlier runs"))
	}

	if r.Label != "" && r.Outcome == runstate.Done {
		// The deadline applied to the staged files. A committed export does not expire.
		label, _ := guarantee.CutDeadline(r.Label)
		fmt.Fprintf(text, "  guarantee: %s\n", label)
		if strings.Contains(label, "per invocation") && !planOf(r).FailExisting {
			text.WriteString("  without --key, repeating the command exports every row again\n")
		}
	}

	if r.Filtered > 0 {
		fmt.Fprintf(text, "  %s filtered out\n", ui.Plural(r.Filtered, "row", "rows"))
	}
	if r.Rejected > 0 {
		verb := "written"
		if r.Outcome == "" {
			verb = "to be written"
		}
		fmt.Fprintf(text, "  %s rejected, %s to %s\n", ui.Plural(r.Rejected, "row", "rows"), verb, ui.EscapeLine(r.Rejects))
	}
}

func summarizeQuarantine(text *strings.Builder, aside *runstore.Aside) {
	fmt.Fprintf(text, "run %s was quarantined: %s\n", aside.Run, aside.Why)
	if aside.Unseen != "" {
		fmt.Fprintf(text, "  cannot check for published files; its key can be reused only if there are none: %s\n", aside.Unseen)
	} else if len(aside.Visible) == 0 {
		fmt.Fprintf(text, "  no published files found; its key can be reused\n")
	}
	for _, v := range aside.Visible {
		for _, name := range v.Names {
			fmt.Fprintf(text, "  still visible: %s\n", ui.EscapeLine(strings.TrimSuffix(v.To, "/")+"/"+name))
		}
	}
}
