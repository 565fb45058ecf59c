package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/glob"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// A shorthand gives a job as SOURCE... DESTINATION and flags. Before the command line is
// parsed, those arguments are replaced with shorthandFile. Every command that takes a job file thus takes a
// shorthand too, and only the code that reads or prints the file's name tells them apart.

// shorthandFile stands for the shorthand among a command's arguments. No file can have this name.
const shorthandFile = "\x00.yaml"

// shorthand is the arguments of a job that is given without a job file.
type shorthand struct {
	ends   []string // the sources, and then the destination
	mirror bool

	mayBeMirror bool // it names two whole databases, without --mirror

	// movesFlag reports whether the flag of a path would apply at the other end; see flagMoves.
	movesFlag func(path, value string) bool
}

var (
	// oneJobCommands take a single job, so two arguments can only be a shorthand.
	oneJobCommands = []string{"plan", "preview", "doctor", "position", "verify", "history", "forget", "gc", loadCommand}
	// jobListCommands also take several job names.
	jobListCommands = []string{"status", "resume", "abandon"}
)

// takeShorthand sets a.shorthand if a command line has one, and returns the command line to parse.
func (a *app) takeShorthand(root *cobra.Command, args []string) []string {
	cmd, rest, _ := root.Find(args) // it fails only for a command without Args
	isOwn := cmd.Name() == exportCommand || cmd.Name() == mirrorCommand
	if !isOwn && !slices.Contains(slices.Concat(oneJobCommands, jobListCommands), cmd.Name()) {
		return args
	}

	// The words after -- are a loader's command.
	var command []string
	if dash := slices.Index(rest, "--"); dash >= 0 && cmd.Name() == loadCommand {
		rest, command = rest[:dash], rest[dash:]
	}

	missing := missingJobFlags(cmd)
	flags, words, given := splitArguments(rest, cmd.Flags(), missing)
	if !isOwn && !a.isShorthand(cmd, words, given) {
		return args
	}

	cmd.Flags().AddFlagSet(missing)
	a.shorthand = &shorthand{ends: words}
	a.flagsOnly = true
	return slices.Concat([]string{cmd.Name(), shorthandFile}, flags, command)
}

// missingJobFlags returns the flags that describe a job and that a command lacks, hidden from its help.
func missingJobFlags(cmd *cobra.Command) *pflag.FlagSet {
	missing := pflag.NewFlagSet("", pflag.ContinueOnError)
	missing.SetNormalizeFunc(resolveAlias)
	if cmd.Flags().Lookup("from") != nil {
		return missing
	}

	all := &cobra.Command{}
	config.AddFlags(all.Flags(), config.JobOptions()...)
	addSettingFlags(all)
	all.Flags().VisitAll(func(f *pflag.Flag) {
		if cmd.Flags().Lookup(f.Name) == nil {
			f.Hidden = true
			missing.AddFlag(f)
		}
	})
	return missing
}

// splitArguments separates the flags of a command line, with their values, from its other words. given
// has the names of the flags.
func splitArguments(args []string, sets ...*pflag.FlagSet) (flags, words, given []string) {
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return flags, append(words, args[i+1:]...), given
		}
		if arg == "-" || !strings.HasPrefix(arg, "-") {
			words = append(words, arg)
			continue
		}

		// status has a --check of its own, which takes no value. An export's does not identify the job.
		own := lookupFlag(sets[0], arg)
		isOwnCheck := own != nil && own.Name == "check" && own.NoOptDefVal != ""
		if isOwnCheck && i+1 < len(args) && strings.Contains(args[i+1], "(") {
			i++
			continue
		}

		flags = append(flags, arg)
		name, _, hasValue := strings.Cut(arg, "=")
		for _, set := range sets {
			f := lookupFlag(set, name)
			if f == nil {
				continue
			}
			given = append(given, f.Name)
			if f.NoOptDefVal == "" && !hasValue && i+1 < len(args) {
				i++
				flags = append(flags, args[i])
			}
		}
	}
	return flags, words, given
}

// isShorthand reports whether the words of a command other than export and mirror are a shorthand.
func (a *app) isShorthand(cmd *cobra.Command, words, flags []string) bool {
	// With --from, further words are probably a glob that the shell has expanded.
	if slices.Contains(flags, "from") || slices.Contains(flags, "to") || slices.ContainsFunc(words, config.IsJobFile) {
		return false
	}
	if len(words) == 1 && slices.Contains(flags, "from-command") {
		return a.isData(cmd, words[0])
	}
	if len(words) < 2 {
		return false
	}

	// A job may be named like a directory, but hardly like an existing file with an extension.
	info, err := os.Stat(words[0])
	isFile := err == nil && !info.IsDir() && filepath.Ext(words[0]) != ""
	areJobs := job.CheckOwns(words) == nil && !isFile
	return slices.Contains(oneJobCommands, cmd.Name()) || !areJobs
}

// complete checks the shorthand against the parsed flags, and sets the flags that it stands for. Its errors
// quote no argument but a job file, since any other may be a secret.
func (s *shorthand) complete(cmd *cobra.Command) error {
	flags := cmd.Flags()
	hasFrom := flags.Changed("from")
	hasTo := flags.Changed("to")
	hasCommand := flags.Changed("from-command")
	noEnv := func(string) string { return "" }

	// --from and --to are accepted in place of the arguments, as in run.
	if hasFrom && len(s.ends) > 1 || hasTo && len(s.ends) > 1 {
		return config.UsageErrorf("give the sources and the destination either as arguments or with --from and --to\nusage: %s", cmd.UseLine())
	}
	s.ends = slices.Concat(config.GivenValues(flags.Lookup("from"), noEnv), s.ends, config.GivenValues(flags.Lookup("to"), noEnv))
	if err := s.check(cmd, hasCommand); err != nil {
		return err
	}

	given := map[string][]string{"from": s.sources(), "to": {s.destination()}}
	if cmd.Name() == mirrorCommand {
		given["mirror"] = []string{"true"}
	}
	for name, values := range given {
		if flags.Changed(name) {
			continue
		}
		for _, value := range values {
			_ = flags.Set(name, value) // only --from has several values, and it can be repeated
		}
	}
	s.mirror = flags.Lookup("mirror").Value.String() == "true"
	return nil
}

// check reports a shorthand that lacks an end, or has an argument that is probably a mistake.
func (s *shorthand) check(cmd *cobra.Command, hasCommand bool) error {
	usage := "\nusage: " + cmd.UseLine()
	switch {
	case len(s.ends) > 0 && config.IsJobFile(s.ends[0]):
		return config.UsageErrorf("%s is a job file; use clinkctl run %[1]s", ui.ShellQuote(s.ends[0]))
	case slices.Contains(s.ends, ""):
		return config.UsageErrorf("an argument is empty; check for an unset shell variable%s", usage)
	case len(s.ends) == 0 && !hasCommand:
		return config.UsageErrorf("the source and the destination are missing%s", usage)
	case len(s.ends) == 0, len(s.ends) == 1 && !hasCommand:
		return config.UsageErrorf("the source or the destination is missing; to print the rows, use - as the destination%s", usage)
	}

	// The list of files identifies the job, so one that grows would make each run a new job.
	isFileName := func(source string) bool { return !glob.HasWildcard(source) && filepath.Ext(source) != "" }
	sources := s.sources()
	isExpandedGlob := len(sources) > 1 && !slices.ContainsFunc(sources, func(source string) bool { return !isFileName(source) })
	if isExpandedGlob && cmd.Flags().Lookup("incremental").Value.String() == "files" {
		return config.UsageErrorf("--incremental files needs a source that stays the same; name the directory, or quote the glob so that the shell does not expand it: '*%s'",
			filepath.Ext(sources[0]))
	}
	return nil
}

func (s *shorthand) sources() []string { return s.ends[:len(s.ends)-1] }

func (s *shorthand) destination() string { return s.ends[len(s.ends)-1] }

// readShorthand is readSettings for the shorthand. It reads the whole job, whatever the command's options.
func (a *app) readShorthand(flags *pflag.FlagSet, options []config.Option) (*config.Settings, error) {
	options = slices.Clone(options)
	for _, o := range config.JobOptions() {
		isListed := slices.ContainsFunc(options, func(listed config.Option) bool { return listed.Name() == o.Name() })
		f := flags.Lookup(o.Name())
		if !isListed && f != nil && config.IsOptionFlag(f) { // a command's own flag may have the same name
			options = append(options, o)
		}
	}

	s, err := config.Load("", flags, options, a.jobEnv())
	if err != nil {
		return s, err
	}

	s.Reassign(func(s *config.Settings) {
		a.shorthand.movesFlag = a.flagMoves(s.Clone())
		a.assignSides(s)
	})
	s.Attribute("source.path", "the source")
	s.Attribute(firstDestination, "the destination")
	return s, nil
}

// arguments returns the shorthand's source and destination, without secrets.
func (s *shorthand) arguments() (all []advice.Argument) {
	for i, end := range s.ends {
		flag := "from"
		if i == len(s.ends)-1 {
			flag = "to"
		}
		if end != "-" && strings.HasPrefix(end, "-") {
			end = "./" + end
		}
		all = append(all, advice.Argument{Words: shell.Words{publicWord(flag, end, plan.Plan{})}})
	}

	if s.mirror {
		all = append(all, advice.Argument{Setting: mirrorCommand, Words: shell.Format("--mirror")})
	}
	return all
}

// command returns the name of the command that runs the shorthand's job.
func (s *shorthand) command() string {
	if s.mirror {
		return mirrorCommand
	}
	return exportCommand
}

// includes reports whether words stands for a flag with this value.
func (s *shorthand) includes(flag, value string) bool {
	return s != nil && (flag == "from" || flag == "to" || flag == "mirror" && s.mirror)
}
