package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/runstate"
)

// refuseDestination fails if the argument of forget is a destination, which several jobs may share, and
// suggests the dry run for the job that writes there. It never quotes arg, which may hold a password.
func (a *app) refuseDestination(cmd *cobra.Command, e *pipeline.Engine, arg string) error {
	_, statErr := os.Stat(arg)
	isPlace := statErr == nil || strings.Contains(arg, "/") || location.NotPath(arg)
	if config.IsJobFile(arg) || !isPlace {
		return nil
	}

	jobs, err := e.Store().Jobs()
	if err != nil || slices.Contains(jobs, arg) {
		return err
	}

	prefix := a.destinationPrefix(arg)
	jobs = slices.DeleteFunc(jobs, func(job string) bool { return !writesUnder(e, job, prefix) })
	const problem = "forget takes a job, not a destination; "
	if len(jobs) == 0 {
		return config.UsageErrorf(problem + "pass its job file, or the name that clinkctl status shows")
	}

	next := shell.Format("forget %s", jobs[0])
	for _, name := range []string{"keep-last", "keep-within", "by-key-date", "key"} {
		if f := cmd.Flags().Lookup(name); f.Changed {
			if value := f.Value.String(); value != f.NoOptDefVal {
				next = next.With("--"+name+"=%s", value)
			} else {
				next = next.With("--%s", name)
			}
		}
	}
	return &outcome.Failure{Code: outcome.Usage, Next: e.Command("%s", next), Err: config.UsageErrorf(problem+"this one is written by %s", strings.Join(jobs, ", "))}
}

// destinationPrefix returns the prefix of all paths or URLs at or below a destination, which may be
// a template.
func (a *app) destinationPrefix(to string) string {
	if abs, err := filepath.Abs(to); err == nil && !location.NotPath(to) {
		if real, err := a.wiring.FS.Real(filepath.ToSlash(abs)); err == nil {
			to = real
		}
	}
	prefix, _ := template.Prefix(strings.TrimSuffix(to, "/") + "/")
	return prefix
}

func writesUnder(e *pipeline.Engine, job, prefix string) bool {
	runs, _ := e.Store().RecentRuns(job) // only a suggestion depends on them
	under := func(s runstate.SinkID) bool { return strings.HasPrefix(s.To+"/", prefix) }
	return slices.ContainsFunc(runs, func(r runstore.Entry) bool { return r.Begun() != nil && slices.ContainsFunc(r.Begun().Sinks, under) })
}
