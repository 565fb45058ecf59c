package cli

import (
	"cmp"
	"context"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// scopeOptions are shared by verify and gc.
func scopeOptions() []config.Option {
	return []config.Option{config.StateOption(), progressOption(), logFormatOption(), {Path: "sinks.0.table", Flag: "table", Help: "Table, if the destination is a database"}}
}

func addScopeFlags(cmd *cobra.Command) {
	addFlags(cmd.Flags(), scopeOptions()...)
	cmd.Flags().StringArray(config.VarFlag, nil, "Define a template variable as `name=value`")
	cmd.Flags().StringArray("set", nil, "Set any job file setting as `path=value`, such as sinks.0.s3.region=eu-west-1")
	addJSON(cmd)
	addQuiet(cmd)
}

// parseScope resolves a job file, a job name or a destination. With stateless, the session may have
// no state. more has the command's options besides scopeOptions.
func (a *app) parseScope(cmd *cobra.Command, arg, key string, stateless bool, more ...config.Option) (scope history.Scope, w session, err error) {
	file := ""
	if config.IsJobFile(arg) {
		file = arg
	}
	s, err := a.readSettings(file, cmd.Flags(), append(scopeOptions(), more...))
	if err != nil {
		return scope, w, err
	}
	w, err = a.newSession(s)
	if err != nil {
		return scope, w, err
	}

	scope.Key = key
	scope.Since, err = parseSince(cmd, a.wiring.Now())
	if err != nil {
		return scope, w, err
	}

	// The argument is a job name if it does not look like a path or URL, and the state has that job.
	_, statErr := os.Stat(arg)
	mayBeJobName := file == "" && statErr != nil && !strings.ContainsAny(arg, "/:")
	if mayBeJobName {
		w.state, err = a.states().fromFlags(s)
		if err != nil {
			return scope, w, err
		}
		if jobs, err := a.engine(w.state).Store().Jobs(); err != nil || slices.Contains(jobs, arg) {
			scope.Job = arg
			return scope, w, err
		}
	}

	if file == "" { // a destination is decoded as the sink of a job whose source is never opened
		s.Attribute("sinks.0.to", "the destination")
		variables, _ := cmd.Flags().GetStringArray(config.VarFlag) // reading the settings has checked the flags
		table, _ := cmd.Flags().GetString("table")
		if err := cmp.Or(setDestination(s, arg, table, variables), s.Set("name", cmd.Name())); err != nil {
			return scope, w, config.UsageErrorf("%w", err)
		}
	}

	env := a.jobEnv()
	env.Key = key
	env.Loose = file != ""
	decode := (*config.Settings).Decode
	if file == "" {
		decode = decodeDestination
		env.Existing = true
	}
	j, err := decode(s, env)
	if err != nil {
		return scope, w, err
	}

	a.loaded = append(a.loaded, j.Plan)
	w.workers = j.Workers
	if file == "" {
		scope.Destination = &j.Plan.Sinks[0]
	} else {
		scope.Job = j.Plan.Name
		scope.Plan = &j.Plan
	}

	w.state, err = a.states().forJob(j, s.NeedsStateFlag())
	if err != nil && stateless {
		a.log.Debug("continuing without state", "error", err)
		err = nil
	}
	return scope, w, err
}

// scopeArguments renders the arguments that select a command's job or destination, for a suggested command.
// It leaves out --state.
func (a *app) scopeArguments(cmd *cobra.Command, arg string) shell.Words {
	var p plan.Plan
	if len(a.loaded) > 0 {
		p = a.loaded[len(a.loaded)-1]
	}
	return a.argumentsWith([]string{arg}, cmd, p).Words()
}

// decodeDestination decodes a job that stands for its only sink. Some sinks only upsert, but reading
// their records needs no key.
func decodeDestination(s *config.Settings, env job.Env) (*job.Job, error) {
	j, err := s.Decode(env)
	if err == nil {
		return j, nil
	}

	// If the sink is not valid as an upsert either, the first error is the one to report.
	if setErr := cmp.Or(s.Set("sinks.0.mode", "upsert"), s.Set("sinks.0.primary_key", "key")); setErr != nil {
		return j, err
	}
	upsert, upsertErr := s.Decode(env)
	if upsertErr != nil {
		return j, err
	}
	return upsert, nil
}

// examine calls f with progress on display. A signal cancels ctx, so that f can clean up.
func (a *app) examine(w session, f func(context.Context, *pipeline.Engine, *history.Activity)) {
	e := a.engine(w.state)
	e.Workers = cmp.Or(w.workers, runtime.GOMAXPROCS(0))

	ctx, stop := signalContext()
	var activity history.Activity
	var display sync.WaitGroup
	display.Go(func() {
		ui.ActivityDisplay{Terminal: a.err, Log: a.log, Now: a.wiring.Now}.Show(ctx, w.progress, &activity)
		stop() // a second signal ends the process
		a.err.Draw(nil)
	})
	defer display.Wait()
	defer stop()

	f(ctx, e, &activity)
	a.repeats.Flush()
}
