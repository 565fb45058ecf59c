package cli

import (
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/attempts"
)

// runGroup is a set of job names and run IDs that share a state location.
type runGroup struct {
	session  session
	names    []string
	optional map[string]bool        // jobs given as files, which may have no runs yet
	plans    []plan.Plan            // of those jobs
	files    map[string]shell.Words // their arguments in a suggested command, by name
}

// planOf returns the plan of a job that was given as a file, or nil.
func (g runGroup) planOf(job string) *plan.Plan {
	i := slices.IndexFunc(g.plans, func(p plan.Plan) bool { return p.Name == job })
	if i < 0 {
		return nil
	}
	return &g.plans[i]
}

// jobs returns the state's jobs that the group names, or all of them if it has no names.
func (g runGroup) jobs(e *pipeline.Engine) (asked []attempts.Query) {
	all, _ := e.Store().Jobs() // the command itself reports an unreadable state
	for _, job := range all {
		if len(g.names) == 0 || slices.Contains(g.names, job) {
			asked = append(asked, attempts.Query{Job: job, Plan: g.planOf(job)})
		}
	}
	return asked
}

// selectRuns groups arguments by state location, but keeps job files of one name apart. With no
// arguments it returns one group without names.
func (a *app) selectRuns(cmd *cobra.Command, args []string, options []config.Option) ([]runGroup, *config.Settings, error) {
	s, err := a.readSettings("", cmd.Flags(), options)
	if err != nil {
		return nil, nil, err
	}
	w, err := a.newSession(s)
	if err != nil {
		return nil, nil, err
	}

	w.grace, err = s.Duration(config.GraceOption(), defaultGrace)
	if err != nil {
		return nil, nil, err
	}
	if text := s.Text(config.WorkersOption()); text != "" {
		w.workers, err = strconv.Atoi(text)
		if err != nil || w.workers < 1 {
			return nil, nil, config.UsageErrorf("--workers must be a positive integer, got %q", text)
		}
	}

	var groups []runGroup
	for _, arg := range args {
		at, name := w, arg
		if config.IsJobFile(arg) {
			name, at, err = a.loadJobSession(cmd, arg, w)
		} else {
			at.state, err = a.states().fromFlags(s)
		}
		if err != nil {
			return nil, nil, err
		}

		i := slices.IndexFunc(groups, func(g runGroup) bool {
			namesake := g.optional[name] && config.IsJobFile(arg)
			return g.session.state.name == at.state.name && !namesake
		})
		if i < 0 {
			groups = append(groups, runGroup{session: at, optional: map[string]bool{}, files: map[string]shell.Words{}})
			i = len(groups) - 1
		}

		groups[i].names = append(groups[i].names, name)
		groups[i].optional[name] = config.IsJobFile(arg)
		if config.IsJobFile(arg) {
			p := a.loaded[len(a.loaded)-1] // loadJobSession has just added it
			groups[i].plans = append(groups[i].plans, p)
			groups[i].files[name] = shell.Format("%s", arg)
			if arg == shorthandFile {
				groups[i].files[name] = a.jobArguments(cmd, p).Words()
			}
		}
	}

	if len(args) == 0 {
		w.state, err = a.states().fromFlags(s)
		groups = []runGroup{{session: w}}
	}
	return groups, s, err
}

// loadJobSession reads the job name and runtime settings from a job file.
func (a *app) loadJobSession(cmd *cobra.Command, file string, w session) (string, session, error) {
	s, err := a.readSettings(file, cmd.Flags(), []config.Option{config.StateOption(), config.LeaseOption(), config.GraceOption(), config.WorkersOption()})
	if err != nil {
		return "", w, err
	}
	env := a.jobEnv()
	env.Loose = true
	j, err := s.Decode(env)
	if err != nil {
		return "", w, err
	}

	w.grace = j.Grace
	w.workers = j.Workers
	a.loaded = append(a.loaded, j.Plan)
	w.state, err = a.states().forJob(j, s.NeedsStateFlag())
	return j.Plan.Name, w, err
}
