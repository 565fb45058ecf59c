package cli

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/connector/envlocation"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

func keyOption() config.Option {
	return config.CommandOption("key", "Idempotency key: each key is exported once, however often you retry; '{date-1}' is yesterday in UTC")
}

func againOption() config.Option {
	return config.CommandOption("again", "Export a key again and keep its earlier output, which duplicates the rows; each number `N` is exported once, so use 1, then 2")
}

func waitOption() config.Option {
	return config.CommandOption("wait", "Wait up to this `duration` for a run locked by another process (default 0s)")
}

func timeoutOption() config.Option {
	return config.CommandOption("timeout", "Stop after this `duration`, as on SIGTERM (default: no limit)")
}

func progressOption() config.Option {
	return config.CommandOption("progress", "Progress display: auto, bar, lines, json or none (default auto: a bar on a terminal)")
}

func metricsOption() config.Option {
	return config.CommandOption("metrics-file", "Write Prometheus metrics to this `file` on exit, such as /var/lib/node_exporter/{job}.prom")
}

func eventsOption() config.Option {
	return config.CommandOption("events", "Append events to this `file` as JSON lines; - for stdout")
}

func logFormatOption() config.Option {
	return config.CommandOption("log-format", "Log format: text or json (default text)")
}

// sessionOptions are shared by the commands that modify runs.
func sessionOptions() []config.Option {
	return []config.Option{waitOption(), timeoutOption(), progressOption(), logFormatOption()}
}

// addFlags registers options as flags. A command that has --log-format also has --verbose.
func addFlags(flags *pflag.FlagSet, options ...config.Option) {
	config.AddFlags(flags, options...)
	if slices.Contains(options, logFormatOption()) {
		flags.BoolP(verboseFlag, "v", false, "List every table, and log each step of the commit protocol")
	}
}

func parseProgress(text string) (ui.ProgressKind, error) {
	if text == "" {
		return ui.ProgressAuto, nil
	}
	kinds := ui.ProgressKinds()
	if !slices.Contains(kinds, text) {
		return "", config.InvalidChoice(progressOption(), text, kinds...)
	}
	return ui.ProgressKind(text), nil
}

// recoveryOptions are shared by the commands that modify existing runs.
func recoveryOptions() []config.Option {
	return append([]config.Option{config.StateOption(), config.LeaseOption(), config.GraceOption(), config.WorkersOption()}, sessionOptions()...)
}

// readSettings loads a command's settings. name is the job file, or "" for none.
func (a *app) readSettings(name string, flags *pflag.FlagSet, options []config.Option) (*config.Settings, error) {
	if name == shorthandFile {
		return a.readShorthand(flags, options)
	}
	return config.Load(name, flags, options, a.jobEnv())
}

// jobEnv returns the environment for decoding a job.
func (a *app) jobEnv() job.Env {
	return job.Env{
		Getwd:      getwd,
		Real:       a.wiring.FS.Real,
		Stat:       a.wiring.FS.Stat,
		Now:        a.wiring.Now,
		Kinds:      a.wiring.Formats,
		Backends:   a.wiring.Backends,
		Connectors: a.wiring.Connectors,
		Getenv:     a.wiring.Getenv,
		Warn:       func(text string) { message.Warnf("setting", "%s", text).Log(a.log) },
	}
}

func (a *app) fileLocation(text string) string {
	return envlocation.Files(text, a.wiring.Getenv, a.wiring.Backends)
}

func getwd() (string, error) {
	dir, err := os.Getwd()
	return filepath.ToSlash(dir), err
}
