package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/bycause"
	"github.com/clinkctl/clinkctl/internal/message/secret"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/export"
	exportrequest "github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/schema"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const summaryFlag = "summary"

func newPlanCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan [JOB.yaml]",
		Short: "Validate a job and show what run would do",
		Long: "Validate a job and show what run would do, without writing anything. That includes the " +
			"interrupted runs that it would finish, discard or leave. A terminal shows a summary; piped output is the full " +
			"plan as YAML. Limits that only the server knows, such as how long it keeps staged files, are checked by run.",
		Example: "  clinkctl plan orders.yaml --key '{date-1}'",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runPlan(a, cmd, args) },
	}
	addRunFlags(cmd)
	cmd.Flags().Bool(summaryFlag, false, "Print the summary even if the output is not a terminal")
	return cmd
}

// planReport is the output of plan.
type planReport struct {
	Does        string                  `json:"does"`               // what `run` would do
	Standing    *export.Standing        `json:"standing,omitempty"` // existing run that would be skipped or resumed
	Interrupted []export.InterruptedRun `json:"interrupted,omitempty"`
	Job         plan.Plan               `json:"job"`
	Mirror      map[string]any          `json:"mirror,omitempty"`   // the settings that --mirror has supplied, by path
	Defaults    map[string]any          `json:"defaults,omitempty"` // the other defaults that are derived from the job
	State       string                  `json:"state"`
	Grace       string                  `json:"grace"`
	Guarantee   string                  `json:"guarantee"`
	Columns     string                  `json:"columns,omitempty"` // flag that pins the inferred columns
	Schema      []schema.Change         `json:"schema_changes,omitempty"`
	Tables      []plannedTable          `json:"tables,omitempty"` // of a job that has many
	Copies      []plannedCopy           `json:"copies,omitempty"`
	Connections int                     `json:"connections,omitempty"` // that subtasks: auto gives the whole table, if several
	Key         string                  `json:"key,omitempty"`
	Again       int                     `json:"again,omitempty"`
	DefaultKey  string                  `json:"default_key,omitempty"` // digest of plan and source, if no key was given
	PlanDigest  string                  `json:"plan_digest"`
	Fingerprint string                  `json:"fingerprint"` // of the source
	Files       []plannedFile           `json:"files"`
	Bytes       int64                   `json:"bytes"`            // of all files
	Memory      []sinkMemory            `json:"memory,omitempty"` // of the sinks' buffers
	Warnings    message.List            `json:"warnings,omitempty"`
	Unencrypted []string                `json:"unencrypted,omitempty"` // where a job with OpenPGP may still put plain rows
	Execution   string                  `json:"execution,omitempty"`   // with --temporal

	unverified bool // a destination could not be checked for an earlier export
}

// sinkMemory is the peak buffer memory of a sink.
type sinkMemory struct {
	To    string `json:"to"`
	Bytes int64  `json:"bytes"`
}

type plannedFile struct {
	Path string `json:"path"`
	Size int64  `json:"size"` // bytes
}

// planJSON is the output of plan --json.
type planJSON struct {
	planReport
	Messages []message.Message `json:"messages,omitempty"`
}

func runPlan(a *app, cmd *cobra.Command, args []string) error {
	o, err := a.parseRequest(cmd, args)
	if err != nil {
		return err
	}
	if err := runstate.CheckHome(o.session.state.fsys, o.session.state.dir); err != nil {
		return &outcome.Failure{Code: outcome.Usage, Err: err}
	}

	ctx := context.Background()
	p, err := buildPlanReport(ctx, a, o)
	a.repeats.Flush()
	if err != nil {
		return err
	}

	p.Copies, err = planCopies(ctx, a.engine(o.session.state), o.job.Plan, o.again)
	if err != nil {
		p.Warnings = append(p.Warnings, message.Warnf("check_skipped", "cannot tell how the tables would be copied: %s", err.Error()))
	}
	p.Execution = o.execution()
	p.Mirror = byPath(o.job.Mirror)
	p.Defaults = byPath(o.job.Defaults)
	p.Job = displayedPlan(p.Job)

	if wantsJSON(cmd) {
		return a.printJSON(planJSON{p, p.Warnings})
	}

	wantsSummary, _ := cmd.Flags().GetBool(summaryFlag) // the command has that flag
	if s, isTerminal := ui.ScreenOf(a.streams.Out, a.wiring.Getenv); isTerminal || wantsSummary {
		for i, w := range p.Warnings {
			p.Warnings[i] = message.Warnf(w.Code, "%s", w.Whole().In(a.spell))
		}
		return ui.WriteAll(a.streams.Out, p.summary(s, a.detailed()))
	}

	text, err := asYAML(p)
	if err != nil {
		return err
	}
	_, err = a.streams.Out.Write(text)
	if len(p.Tables) > bycause.Few && !a.verbose {
		a.log.Info("the YAML lists every table; add --summary for a short plan")
	}
	return err
}

func byPath(defaults []job.Default) map[string]any {
	values := map[string]any{}
	for _, d := range defaults {
		values[d.Path] = d.Value
	}
	return values
}

// displayedPlan returns a copy of p without the names of unset variables, which may be secrets.
func displayedPlan(p plan.Plan) plan.Plan {
	p.Source.Reach = secret.DisplayOptions(p.Source.Reach)
	p.Source.PGP = p.Source.PGP.Displayed()

	p.Sinks = slices.Clone(p.Sinks)
	for i := range p.Sinks {
		s := &p.Sinks[i]
		s.Reach = secret.DisplayOptions(s.Reach)
		s.PGP = s.PGP.Displayed()
		s.Shape = secret.DisplayOptions(s.Shape)
		s.Route = displayedRoute(s.Route)
		if m := s.ManifestTo; m != nil {
			s.ManifestTo = &plan.Location{To: m.To, Reach: secret.DisplayOptions(m.Reach), Shape: secret.DisplayOptions(m.Shape)}
		}
	}
	return p
}

// displayedRoute applies secret.Display to each value of a query string.
func displayedRoute(route string) string {
	pairs := strings.Split(route, "&")
	for i, pair := range pairs {
		name, encoded, _ := strings.Cut(pair, "=")
		value, _ := url.QueryUnescape(encoded) // the backend has encoded it
		if shown := secret.Display(value); shown != value {
			pairs[i] = name + "=" + shown
		}
	}
	return strings.Join(pairs, "&")
}

// buildPlanReport builds the report. If the run already exists, a missing or invalid source is only a
// warning. The texts of warnings are offered to ctx.
func buildPlanReport(ctx context.Context, a *app, o request) (planReport, error) {
	e := a.engine(o.session.state)
	var err error
	o.job.Plan, err = exportrequest.WithUpsertKeys(ctx, e.Exporter().Env, o.job.Plan)
	if err != nil {
		return planReport{}, err
	}

	run := plan.NextRun(a.wiring.Now())
	plan := o.job.Plan.Of(run)
	plan.Vars = plan.RunVars(o.key, run)
	p := planReport{Job: plan, State: o.session.state.name, Grace: o.job.Grace.String(), Key: o.key, Again: o.again, Files: []plannedFile{}}
	p.PlanDigest, err = o.job.Plan.Digest()
	if err != nil {
		return p, err
	}

	// An error of the source is handled at the end, once it is known whether the run already exists.
	var fingerprint *source.Fingerprint
	src, found, sourceErr := a.wiring.Sources().Find(ctx, plan)
	if sourceErr == nil {
		defer source.Close(src)
		fingerprint = &found
	}

	p.Interrupted, err = e.Exporter().Interrupted(ctx, o.job.Plan, o.key, o.again, fingerprint)
	if err != nil {
		return p, err
	}

	p.Standing, err = e.Exporter().Standing(ctx, o.job.Plan, o.key, o.again, fingerprint)
	p.Does = plannedAction(p.Standing)
	if plan.Overwrite && p.Standing == nil && o.key == "" {
		p.Does += " that replaces the job's latest export of this source"
	} else if plan.Overwrite && p.Standing == nil {
		p.Does += " that replaces any earlier export of the key"
	}
	hasUnfinishedRun := p.Standing != nil && !p.Standing.Done
	if plan.Incremental != nil && !hasUnfinishedRun {
		p.Does = "begins a run if there is new data"
		if plan.Overwrite {
			p.Does = "begins a run that exports everything again and replaces the job's earlier output"
		}
		p.Standing = nil
	}
	if unreachable, ok := errors.AsType[*export.LookupError](err); ok {
		p.unverified = true
		p.Does = "begins a run, unless this was exported before"
		p.Warnings = append(p.Warnings, message.Warnf("check_skipped", "%s", unreachable.Error()))
	} else if err != nil {
		return p, err
	}

	_, keyWarnings, err := e.Sinks().WithKeys(plan)
	p.Warnings = append(p.Warnings, keyWarnings...)
	p.Unencrypted = plan.Unencrypted()

	err = cmp.Or(err, sourceErr)
	if err == nil {
		err = p.addSource(ctx, a, o, plan, src, found)
	}
	if err != nil && p.Standing != nil {
		p.Warnings = append(p.Warnings, message.Warnf("would_fail", "a new run would fail: %v", err))
		return p, nil
	}
	return p, sourceError(err)
}

// plannedAction returns the "does" field. Scripts read it, so its wording is fixed.
func plannedAction(s *export.Standing) string {
	if s == nil {
		return "begins a run"
	}
	which := fmt.Sprintf("run %s, begun at %s", s.Run, s.Began.Format(time.RFC3339))
	if s.Edited {
		return fmt.Sprintf("nothing: %s, committed this before the job was edited", which)
	}
	if s.Done {
		return fmt.Sprintf("nothing: %s, has committed this before (%s)", which, ui.Plural(s.Rows, "row", "rows"))
	}
	return fmt.Sprintf("carries on %s, which has not ended (%s prepared)", which, ui.Plural(s.Rows, "row is", "rows are"))
}

// addSource fills in the fields that require reading the source.
func (p *planReport) addSource(ctx context.Context, a *app, o request, plan plan.Plan, source source.Source, found source.Fingerprint) error {
	e := a.engine(o.session.state)
	var err error
	if plan.ManyTables() {
		err = p.addTables(ctx, e, o, a.detailed())
	} else {
		err = p.addColumns(ctx, e, source)
	}
	if err != nil {
		return err
	}

	if plan.Source.Traits().Files {
		var own struct {
			Files []plannedFile `json:"files"`
		}
		if err := json.Unmarshal(found.Own, &own); err != nil {
			return fmt.Errorf("decode source fingerprint: %w", err)
		}
		p.Fingerprint = found.Digest
		p.Files = own.Files
		p.Bytes = found.Bytes
	}

	if err := e.Exporter().CheckSets(ctx, plan, o.key, o.again, &found); err != nil {
		return err
	}
	p.Guarantee, err = e.Sinks().Guarantee(plan, o.key)
	if err != nil {
		return err
	}
	if o.key == "" && plan.Source.Traits().Fingerprinted && plan.Incremental == nil {
		p.DefaultKey = runstate.DigestOf(fmt.Appendf(nil, "%s %s", p.PlanDigest, p.Fingerprint))
	}

	p.Memory, err = sinkMemories(a, plan, max(plan.Subtasks, p.Connections))
	if err != nil {
		return err
	}
	p.Warnings = slices.Concat(p.Warnings, planWarnings(o, found), e.Sinks().Warnings(p.Job))
	return nil
}

// addColumns infers the columns or checks the declared ones, unless that would consume the source.
func (p *planReport) addColumns(ctx context.Context, e *pipeline.Engine, src source.Source) error {
	if p.Job.Source.Capabilities().Stream {
		p.Warnings = append(p.Warnings, message.Warnf("check_skipped", "plan does not read a pipe or run a command, so the columns were not checked; use clinkctl preview"))
		return nil
	}

	resolved, err := e.ResolveSchema(ctx, p.Job, src)
	if err != nil {
		return err
	}
	p.Job = resolved.Plan
	p.Schema = resolved.Changes
	p.Warnings = append(p.Warnings, resolved.Risks.Messages()...)
	if p.Job.Infer {
		line, err := p.Job.ColumnsLine()
		if err != nil {
			return err
		}
		p.Columns = "--columns " + singleQuote(line)
	}

	if p.Job.AutoSubtasks > 0 {
		splits, err := resolved.Source.Split(ctx)
		if err != nil {
			return err
		}
		if len(splits) > 1 {
			p.Connections = len(splits)
		}
	}

	_, err = resolved.Source.Head(ctx)
	return err
}

// sinkMemories returns the peak buffer memory of each sink, with the given number of subtasks.
func sinkMemories(a *app, plan plan.Plan, subtasks int) (all []sinkMemory, err error) {
	for _, s := range plan.Sinks {
		b, err := a.wiring.Backend(s.To)
		if err != nil || b.Memory == nil {
			continue
		}
		n, err := b.Memory(splitsink.Data(s.Place()), subtasks*max(1, s.MaxFolders))
		if err != nil {
			return nil, err
		}
		all = append(all, sinkMemory{s.To, n})
	}
	return all, nil
}

// singleQuote wraps text in single quotes for a POSIX shell.
func singleQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// planWarnings lists risks that do not prevent the run.
func planWarnings(o request, found source.Fingerprint) (warnings message.List) {
	if found.Bytes == 0 && o.job.Plan.Source.Traits().Files {
		warnings = append(warnings, message.Warnf("empty_source", "the source is empty; %s is %s", advice.Key("on_empty"), o.job.Plan.OnEmpty))
	}
	if o.job.Plan.File() && o.job.Plan.Source.Traits().Files {
		warnings = append(warnings, message.Warnf("no_checkpoints", "a single-file destination has no checkpoints: an interrupted run reads the source again from the start"))
	}
	if w := o.session.state.ephemeralWarning(); !w.IsZero() {
		warnings = append(warnings, w)
	}
	return warnings
}

// sourceError assigns an exit code to a source error.
func sourceError(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[*outcome.Failure](err); ok {
		return err
	}
	if _, ok := errors.AsType[*format.DataError](err); ok {
		return &outcome.Failure{Code: outcome.BadData, Err: err}
	}
	if errors.Is(err, stage.ErrRefused) {
		return &outcome.Failure{Code: outcome.Usage, Err: err}
	}
	return &outcome.Failure{Code: outcome.Unavailable, Err: err}
}

// asYAML renders v as YAML with the field names and order of its JSON.
func asYAML(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var node yaml.Node
	if err := yaml.Unmarshal(text, &node); err != nil {
		return nil, err
	}
	plainStyle(&node)
	return yaml.Marshal(&node)
}

// plainStyle removes JSON's quotes and braces wherever YAML allows.
func plainStyle(n *yaml.Node) {
	n.Style = 0
	for _, c := range n.Content {
		plainStyle(c)
	}
}
