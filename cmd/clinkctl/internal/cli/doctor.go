package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/redact"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/command/doctor"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects"
	"github.com/clinkctl/clinkctl/stage"
)

func newDoctorCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "doctor [JOB.yaml]",
		Short: "Check that a job can run and keep its guarantee",
		Long: "Test the source, the state and every destination, and report each problem with its fix. It takes the same " +
			"arguments as run. Test files are hidden and removed again. With --temporal, the workers try to open the job too.\n\n" +
			"For each destination, doctor shows the delivery guarantee. It also checks that nothing there, such as a bucket's " +
			"lifecycle rule, deletes unpublished files before an interrupted run can be resumed (max_run plus max_downtime " +
			"plus one hour). The exit code is 0 if there are at most warnings, and 4 otherwise.",
		Example: "  clinkctl doctor orders.yaml --key '{date-1}'\n  clinkctl doctor 'orders-*.csv' out/",
		Args:    usageArgs(cobra.MaximumNArgs(1)),
		RunE:    func(cmd *cobra.Command, args []string) error { return runDoctor(a, cmd, args) },
	}
	addRunFlags(cmd)
	addQuiet(cmd)
	return cmd
}

// doctorJSON is the output of doctor --json.
type doctorJSON struct {
	Code     outcome.Code    `json:"code"`
	Problems int             `json:"problems"`
	Sections []doctorSection `json:"sections"`
	Warnings int             `json:"warnings"`
}

// doctorSection has the checks of one part of the job.
type doctorSection struct {
	Role      string         `json:"role"`
	At        string         `json:"at"`
	Guarantee string         `json:"guarantee,omitempty"`
	Timeouts  map[string]any `json:"timeouts,omitempty"`
	Checks    []doctorCheck  `json:"checks"`
}

type doctorCheck struct {
	Name   string      `json:"name"`
	Status string      `json:"status"` // ok, warn or fail
	Detail advice.Text `json:"detail,omitzero"`
	Fix    advice.Text `json:"fix,omitzero"`
	Tables []string    `json:"tables,omitempty"` // the tables that the check is about, in a job of many tables

	Code message.Code `json:"code,omitempty"` // if the check has the message that a run would give
}

func runDoctor(a *app, cmd *cobra.Command, args []string) error {
	o, err := a.parseRequest(cmd, args)
	if err != nil {
		return err
	}

	var all []doctor.Examined
	a.examine(o.session, func(ctx context.Context, e *pipeline.Engine, activity *history.Activity) {
		all, err = e.Doctor(ctx, o.job.Plan, o.key, o.again, activity)
		if err != nil {
			return
		}

		// The second section is always the state's.
		diagnoseState(ctx, a, o, &all[1].Diagnosis)
		if o.temporal != nil {
			activity.Begin("asking the workers", 0)
			all = append(all, examineCluster(ctx, a, e, o))
		}
	})
	if err != nil {
		return err
	}

	writer := checkWriter{style: a.spell, detailed: a.detailed()}
	var sections []doctorSection
	var text strings.Builder
	counts := map[string]int{}
	for _, x := range all {
		s := newDoctorSection(a, x)
		sections = append(sections, s)
		fmt.Fprintln(&text, s.Role, ui.OneLine(s.At))
		if s.Guarantee != "" {
			fmt.Fprintln(&text, "  guarantee:", s.Guarantee)
		}
		writer.write(&text, s.Checks)
		for _, c := range s.Checks {
			counts[c.Status]++
		}
	}

	printConclusion := a.concludeChecks(counts["fail"])
	defer printConclusion()
	if wantsJSON(cmd) {
		return a.printJSON(doctorJSON{Code: a.code, Problems: counts["fail"], Sections: sections, Warnings: counts["warn"]})
	}
	if counts["fail"] == 0 {
		if a.quiet {
			return nil
		}
		fmt.Fprintf(&text, "No problems found, %s.\n", ui.Plural(int64(counts["warn"]), "warning", "warnings"))
	}
	return ui.WriteAll(a.streams.Out, text.String())
}

func newDoctorSection(a *app, x doctor.Examined) doctorSection {
	s := doctorSection{Role: x.Role, At: x.At, Guarantee: x.Guarantee}
	for i, c := range x.Checks {
		status := "ok"
		if c.Warning {
			status = "warn"
		} else if !c.Fix.IsZero() {
			status = "fail"
		}

		if redacted := redact.Passwords(c.Detail.String()); redacted != c.Detail.String() {
			c.Detail = advice.Plain(redacted)
		}
		s.Checks = append(s.Checks, doctorCheck{c.Name, status, c.Detail, c.Fix, x.Tables[i], c.Code})
	}

	if t := x.Timing; t != nil {
		s.Timeouts = map[string]any{
			"hold_seconds":     nil,
			"margin_seconds":   nil,
			"run_seconds":      t.Run.Seconds(),
			"downtime_seconds": t.Downtime.Seconds(),
			"recovery_seconds": t.Recovery.Seconds(),
		}
		if t.Hold > 0 {
			s.Timeouts["hold_seconds"] = t.Hold.Seconds()
			s.Timeouts["margin_seconds"] = t.Margin().Seconds()
		}
	}
	return s
}

// diagnoseState adds the checks that depend on where the state is.
func diagnoseState(ctx context.Context, a *app, o request, d *stage.Diagnosis) {
	if warning := o.session.state.ephemeralWarning(); warning.Fix.String() != "" {
		d.Report("durability", warning)
	}

	store, ok := o.session.state.fsys.(*objects.FS)
	if !ok {
		return
	}

	// Try a deletion first, so that the test leaves no object behind in a store that forbids it.
	run, err := runstate.NewToken(a.wiring.Now(), a.wiring.Random)
	name := ".doctor-" + string(run)
	err = cmp.Or(err, store.Delete(ctx, name))
	if err != nil {
		d.Warn("conditional write", "not tested, because the test object could not be removed: "+err.Error(), "allow deletion in the state location")
		return
	}

	err = errors.Join(store.Probe(name), store.Delete(context.WithoutCancel(ctx), name))
	d.Try("conditional write", err, "grant read, write and list access, or use another state location")
}
