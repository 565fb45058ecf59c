package cli

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A warning often advises another setting, but its run commits all the same. Repeating the command
// with that setting would add a second copy, so the output ends with the way to replace the first.

// warningWatch is a log handler that notes the warnings that pass through it.
type warningWatch struct {
	slog.Handler
	warned *atomic.Bool // some warning was about the output
	logged *loggedWarnings
}

// Handle implements slog.Handler.
func (w warningWatch) Handle(ctx context.Context, r slog.Record) error {
	m, _ := message.Logged(ctx)
	w.logged.add(m)
	if m.OfOutput {
		w.warned.Store(true)
	}
	return w.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (w warningWatch) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningWatch{w.Handler.WithAttrs(attrs), w.warned, w.logged}
}

// redoHint says how to replace the output of the last result, if that has just committed rows with a
// warning or with rejects. Otherwise it returns "".
func (w warningWatch) redoHint(results []outcome.Result, backends wiring.Wiring) string {
	if len(results) == 0 {
		return ""
	}

	r := results[len(results)-1]
	hasCommitted := r.Outcome == runstate.Done && !r.Already && r.State() != nil && r.Rows > 0
	hasAdvice := w.warned.Load() || r.Rejected > 0
	if !hasCommitted || !hasAdvice {
		return ""
	}

	p, _ := plan.Decode(r.State().Begun.Plan) // the run has just used it

	// A job that follows its source's definitions warns of routine events, and copies tables by itself.
	if p.CapturesChanges() && p.Follow && r.Rejected == 0 {
		return ""
	}

	subject := "This export"
	if r.Key != "" { // the command may have exported other keys too
		subject = fmt.Sprintf("Key %q", r.Key)
	}
	return subject + " is committed. " + howToRedo(r.State().Begun, p, canReplaceTables(p, backends))
}

// howToRedo names the flags that replace a run's output, even if the job's settings, and with them
// its generated name, have changed. replaceable is the result of canReplaceTables.
func howToRedo(b *runstate.Begun, p plan.Plan, replaceable bool) string {
	const redo = "To redo it with other settings or corrected data, "
	_, hasTables := p.Records()
	_, flags := advice.Overwriting(p.CommitCheckpoints)
	overwrite := " " + flags.String()
	if b.Again > 0 {
		overwrite += " instead of --again"
	}
	isUnkeyed := p.FailExisting && b.Key == "" && b.Again == 0
	onlyReplacesFiles := !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Replace != plan.ReplaceOurs })
	onlyUpserts := !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return !s.Upserts() })

	switch {
	case p.CapturesChanges():
		return "Other settings apply to later changes; to copy a table again, add --resync with its name."
	case p.CanOverwritePosition() && p.Source.Traits().Files:
		return fmt.Sprintf("Other settings apply to later files; to replace a file's output, use clinkctl position --redo-file, and for all files, add%s once.", overwrite)
	case p.CanOverwritePosition():
		return fmt.Sprintf("Other settings apply to later rows; to redo all rows, add%s once.", overwrite)
	case b.Position != nil && p.Source.Traits().Files && !hasTables:
		return "Other settings apply to later files; to replace a file's output, use clinkctl position --redo-file."
	case b.Position != nil:
		return "Other settings apply to later rows; to export earlier ones again, see clinkctl position --help."
	case isUnkeyed && onlyReplacesFiles:
		return redo + "repeat the command with them, which replaces the file."
	case isUnkeyed && onlyUpserts:
		return redo + "repeat the command with them."
	case isUnkeyed && hasTables && replaceable:
		return fmt.Sprintf("%sadd%s, which replaces all rows of the table.", redo, overwrite)
	case isUnkeyed && replaceable:
		return fmt.Sprintf("%sadd%s, which replaces its rows.", redo, overwrite)
	case p.AppendsRows():
		return fmt.Sprintf("%sdelete its rows from each destination, and add --again %d.", redo, b.Again+1)
	case b.Key == "":
		return fmt.Sprintf("%sadd%s --owns %s, which replaces its output.", redo, overwrite, b.Export())
	case p.OnlyScopedTables():
		return fmt.Sprintf("%sadd%s, which replaces the key's output.", redo, overwrite)
	}
	return fmt.Sprintf("%sdelete any files that it wrote, and add --again %d.", redo, b.Again+1)
}

// canReplaceTables reports whether --overwrite can redo the plan's export at every table or topic.
func canReplaceTables(p plan.Plan, backends wiring.Wiring) bool {
	return !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool {
		backend, err := backends.Backend(s.To)
		return err != nil || s.Appends() && !slices.Contains(backend.Modes(), "replace")
	})
}

// printRedoHint prints the hint of the command's last commit that has one, even with --quiet.
func (c *console) printRedoHint() {
	switch {
	case c.redo == "":
	case c.jsonLog:
		message.Warnf("how_to_redo", "%s", c.redo).Log(c.log)
	default:
		_, _ = fmt.Fprintln(c.err, c.redo)
	}
}
