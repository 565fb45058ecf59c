package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/status"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

func newJournalCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "journal",
		Short:   "Inspect a run's journal",
		Example: "  clinkctl journal show 20261130t013000z7f3a9c1e",
		Args:    unknownCommand,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}

	show := &cobra.Command{
		Use:     "show RUN",
		Short:   "Print a run's journal, one record per line",
		Example: "  clinkctl journal show 20261130t013000z7f3a9c1e --json",
		Args:    usageArgs(cobra.ExactArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runJournalShow(a, cmd, args) },
	}
	show.Flags().Bool("json", false, "Print the raw records as JSON lines")

	check := &cobra.Command{
		Use:     "check RUN",
		Short:   "Verify a run's journal; exit 4 if it is damaged",
		Example: "  clinkctl journal check 20261130t013000z7f3a9c1e",
		Args:    usageArgs(cobra.ExactArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runJournalCheck(a, cmd, args) },
	}
	addJSON(check)

	for _, c := range []*cobra.Command{show, check} {
		addFlags(c.Flags(), statusOptions()...)
		cmd.AddCommand(c)
	}
	return cmd
}

// findRun looks up the run whose ID is the first argument.
func findRun(a *app, cmd *cobra.Command, args []string) (runstore.Entry, *pipeline.Engine, error) {
	groups, _, err := a.selectRuns(cmd, args, statusOptions())
	if err != nil {
		return runstore.Entry{}, nil, err
	}
	e := a.engine(groups[0].session.state)
	r, err := e.Store().Find(runstate.Token(args[0]))
	return r, e, err
}

func runJournalShow(a *app, cmd *cobra.Command, args []string) error {
	r, e, err := findRun(a, cmd, args)
	if err != nil {
		return err
	}
	if r.View != nil {
		show := showRecords
		if wantsJSON(cmd) {
			show = showRawRecords
		}
		if err := show(a.streams.Out, r, e); err != nil {
			return err
		}
	}
	return journalFailure(r, e)
}

// journalFailure adds an exit code and next command to a journal's read error.
func journalFailure(r runstore.Entry, e *pipeline.Engine) error {
	if _, ok := errors.AsType[*runstate.DamageError](r.Err); ok {
		return &outcome.Failure{Code: outcome.NeedsIntervention, Err: r.Err, Next: e.Command("abandon --damaged %s --reason '...'", r.Run)}
	}
	if _, ok := errors.AsType[*runstate.NewerError](r.Err); ok {
		return &outcome.Failure{Code: outcome.NeedsIntervention, Err: r.Err}
	}
	return r.Err
}

// showRawRecords prints each record's JSON exactly as stored, except that it unpacks the first.
func showRawRecords(out io.Writer, r runstore.Entry, e *pipeline.Engine) error {
	data, err := vfs.ReadFile(e.FS, path.Join(r.Dir, "journal"))
	if err != nil {
		return err
	}
	data = data[:min(r.View.Size, int64(len(data)))]

	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(r.View.Records[0]); err != nil {
		return err
	}
	_, data, _ = bytes.Cut(data, []byte("\n"))

	for line := range bytes.Lines(data) {
		_, text, _ := bytes.Cut(line, []byte(" ")) // after the checksum
		if _, err := out.Write(text); err != nil {
			return err
		}
	}
	return nil
}

func showRecords(out io.Writer, r runstore.Entry, _ *pipeline.Engine) error {
	for i, record := range r.View.Records {
		at := record.At.UTC().Format("2006-01-02T15:04:05.000Z")
		text := ui.EscapeLines(recordText(record) + tableText(r.Begun(), record))
		if _, err := fmt.Fprintf(out, "%8d  %s  %s\n", r.View.Offsets[i], at, text); err != nil {
			return err
		}
	}
	if r.View.Torn > 0 {
		_, err := fmt.Fprintf(out, "%8d  incomplete record (%s)\n", r.View.Size, ui.Plural(r.View.Torn, "byte", "bytes"))
		return err
	}
	return nil
}

// recordText summarizes a record in one line.
func recordText(r runstate.Record) string {
	switch {
	case r.Begun != nil:
		return fmt.Sprintf("begun     job %s, run %s%s, %s, by clinkctl %s", r.Begun.Job, r.Begun.Run, keyText(r.Begun),
			ui.Plural(int64(len(r.Begun.Splits)), "split", "splits"), r.Begun.Made.Clinkctl)
	case r.Attempt != nil:
		return fmt.Sprintf("attempt   %d, process %d on %s, %s", r.Attempt.Number, r.Attempt.Process, r.Attempt.Host,
			ui.Plural(int64(r.Attempt.Subtasks), "subtask", "subtasks"))
	case r.Prepared != nil:
		u := r.Prepared
		return fmt.Sprintf("prepared  subtask %d, checkpoint %d of attempt %d: %s, %s, %s", u.Subtask, u.Checkpoint, u.Attempt,
			ui.Plural(u.Rows, "row", "rows")+ui.RejectedSuffix(u.Rejected), ui.Plural(int64(len(u.Ranges)), "range", "ranges"), ui.Plural(int64(len(u.Handles)), "file", "files"))
	case r.Dropped != nil:
		return fmt.Sprintf("dropped   subtask %d, checkpoint %d: %s", r.Dropped.Subtask, r.Dropped.Checkpoint, r.Dropped.Why)
	case r.Decided != nil:
		return "decided   " + string(r.Decided.Decision) + ui.ReasonSuffix(r.Decided.Why)
	case r.Restaged != nil:
		return fmt.Sprintf("restaged  %s at sink %d", r.Restaged.Name, r.Restaged.Sink)
	case r.Finished != nil:
		return fmt.Sprintf("finished  %s at sink %d", r.Finished.Name, r.Finished.Sink)
	case r.Resolved != nil:
		return fmt.Sprintf("resolved  %s at sink %d as %s%s", r.Resolved.Name, r.Resolved.Sink, r.Resolved.As, ui.ReasonSuffix(r.Resolved.Why))
	case r.Manifest != nil:
		return fmt.Sprintf("manifest  of sink %d, %s, %s", r.Manifest.Sink, r.Manifest.Outcome, r.Manifest.Digest)
	case r.Ended != nil:
		return "ended     " + string(r.Ended.Outcome)
	}
	return "unknown"
}

// tableText says which of a run's many tables a record is about.
func tableText(b *runstate.Begun, r runstate.Record) string {
	sink := 0
	switch {
	case b == nil || len(b.Streams) == 0:
		return ""
	case r.Begun != nil:
		return ", " + ui.Plural(int64(len(b.Streams)), "table", "tables")
	case r.Prepared != nil:
		return ", table " + status.TableOf(b, r.Prepared.Subtask)
	case r.Finished != nil:
		sink = r.Finished.Sink
	case r.Restaged != nil:
		sink = r.Restaged.Sink
	}

	if stream := b.Sinks[sink].Stream; stream > 0 {
		return ", table " + b.Streams[stream-1].Table
	}
	return ""
}

func keyText(b *runstate.Begun) string {
	switch {
	case b.Key != "" && b.Again > 0:
		return fmt.Sprintf(", key %s (again %d)", b.Key, b.Again)
	case b.Key != "":
		return ", key " + b.Key
	}
	return ""
}

func runJournalCheck(a *app, cmd *cobra.Command, args []string) error {
	r, e, err := findRun(a, cmd, args)
	if err != nil {
		return err
	}
	if err := journalFailure(r, e); err != nil {
		return err
	}

	v := r.View
	if wantsJSON(cmd) {
		return a.printJSON(struct {
			Run     runstate.Token `json:"run"`
			Records int            `json:"records"`
			Bytes   int64          `json:"bytes"`
			Torn    int64          `json:"torn_bytes"`
			Code    outcome.Code   `json:"code"`
		}{r.Run, len(v.Records), v.Size, v.Torn, outcome.Done})
	}

	text := fmt.Sprintf("%s: %s, %s, intact", r.Run, ui.Plural(int64(len(v.Records)), "record", "records"), ui.Plural(v.Size, "byte", "bytes"))
	if v.Torn > 0 {
		text += fmt.Sprintf("; an incomplete final record (%s) will be discarded on resume", ui.Plural(v.Torn, "byte", "bytes"))
	}
	_, err = fmt.Fprintln(a.streams.Out, text)
	return err
}
