package cli

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/job"
)

// request is the parsed input of run, plan and preview.
type request struct {
	job     *job.Job
	key     string
	again   int
	session session

	temporal *wiring.SchedulerOptions // nil for a local run
}

// runOptions are shared by run, plan and preview.
func runOptions() []config.Option {
	return slices.Concat(config.JobOptions(), []config.Option{keyOption(), againOption(), metricsOption(), eventsOption()}, sessionOptions(), temporalOptions())
}

const (
	resyncFlag     = "resync"
	skipChecksFlag = "skip-checks"
)

func addRunFlags(cmd *cobra.Command) {
	addFlags(cmd.Flags(), runOptions()...)
	addSettingFlags(cmd)
	cmd.Flags().Bool("overwrite", false, "Redo an export that is already committed, then delete its previous files")
	cmd.Flags().Bool(skipChecksFlag, false, "Publish this export without evaluating the job's checks; its manifest records that")
	cmd.Flags().StringArray(resyncFlag, nil, "In a change data capture (CDC) job, copy the tables that match this `pattern` again; '*' also replaces a lost replication slot")
	addOwns(cmd)
	addJSON(cmd)
}

// addSettingFlags adds the flags that describe a job, but are not options.
func addSettingFlags(cmd *cobra.Command) {
	cmd.Flags().StringArray(config.VarFlag, nil, "Define a template variable as `name=value`: day=2026-11-30 sets {day} in paths and column values")
	cmd.Flags().StringArray("set", nil, "Set any job file setting as `path=value`, such as sinks.1.format=csv")
}

// parseRequest reads the flags, the environment and the job file.
func (a *app) parseRequest(cmd *cobra.Command, args []string) (o request, err error) {
	s, w, err := a.readRequest(cmd, args)
	if err != nil {
		return o, err
	}
	return a.decodeRequest(cmd, s, w)
}

// decodeRequest completes what readRequest has read.
func (a *app) decodeRequest(cmd *cobra.Command, s *config.Settings, w session) (request, error) {
	o, err := a.decodeJob(cmd, s, w)
	if err != nil {
		return o, err
	}

	o, err = a.locateRequest(cmd, s, o)
	if err != nil || !o.job.HasEmptyInbox {
		return o, err
	}

	earlier := a.withEarlierFormat(s, o)
	if earlier == nil {
		return o, nil
	}
	o.job = earlier
	if err := a.applyModes(cmd, s, &o); err != nil {
		return o, err
	}
	return a.locateRequest(cmd, s, o)
}

// decodeJob returns a request that has its key and job, but no state yet.
func (a *app) decodeJob(cmd *cobra.Command, s *config.Settings, w session) (o request, err error) {
	o.session = w
	o.key, err = a.parseKey(cmd, s)
	if err != nil {
		return o, err
	}

	env := a.jobEnv()
	env.Key = o.key
	env.Overwrite, _ = cmd.Flags().GetBool("overwrite") // verify lacks this flag
	o.job, err = s.Decode(env)
	if err != nil {
		return o, err
	}

	err = a.applyModes(cmd, s, &o)
	return o, err
}

// readRequest reads the part of a request that does not depend on its key. After an error, s has the
// settings that could be read, or is nil.
func (a *app) readRequest(cmd *cobra.Command, args []string) (s *config.Settings, w session, err error) {
	a.flagsOnly = len(args) == 0 || a.shorthand != nil
	file := ""
	if len(args) > 0 {
		file = args[0]
		a.jobFile = !a.flagsOnly && !strings.EqualFold(path.Ext(file), ".sql")
	}

	s, err = a.readSettings(file, cmd.Flags(), runOptions())
	if err != nil {
		return s, w, err
	}
	w, err = a.newSession(s)
	if err != nil {
		return s, w, err
	}

	for _, warning := range config.UnknownVariables(a.wiring.Environ(), runOptions()) {
		warning.Log(a.log)
	}
	return s, w, nil
}

// applyModes adds --again, --overwrite, --skip-checks, --resync and --owns to a request whose job is decoded.
func (a *app) applyModes(cmd *cobra.Command, s *config.Settings, o *request) (err error) {
	o.again, err = parseAgain(s)
	if err != nil {
		return err
	}

	o.job.Plan.Overwrite, _ = cmd.Flags().GetBool("overwrite") // verify lacks this flag and the next two
	if skip, _ := cmd.Flags().GetBool(skipChecksFlag); skip {
		o.job.Plan = o.job.Plan.SkippingChecks()
	}
	if patterns, _ := cmd.Flags().GetStringArray(resyncFlag); len(patterns) > 0 {
		if !o.job.Plan.CapturesChanges() {
			return config.UsageErrorf("--%s requires --incremental changes; for a cursor, use clinkctl position --move-to", resyncFlag)
		}
		o.job.Plan.Incremental.Changes.Resync = patterns
	}

	owns, err := parseOwns(cmd)
	if err != nil {
		return err
	}
	o.job.Plan.Owns = append(o.job.Plan.Owns, owns...)

	return checkModes(a, *o)
}

// describeJob lets messages, suggested commands and alerts name a request's job.
func (a *app) describeJob(cmd *cobra.Command, o request) {
	a.jobName = o.job.Plan.Name
	a.hasGeneratedName = o.job.Plan.Identity.GeneratedName || byPath(o.job.Mirror)["name"] != nil
	a.brief = o.job.Brief && startsRuns(cmd)
	a.locateConnectors(o.job.Plan)

	a.given = a.jobArguments(cmd, o.job.Plan, ownsFlag)
	if o.again > 0 && o.job.Plan.Incremental != nil { // --again selects which position an incremental job uses
		a.given.Arguments = append(a.given.Arguments, advice.Argument{Words: shell.Format("--again %s", o.again)})
	}
}

// locateRequest opens a request's state and reads its Temporal settings.
func (a *app) locateRequest(cmd *cobra.Command, s *config.Settings, o request) (_ request, err error) {
	a.describeJob(cmd, o)
	o.session.grace = o.job.Grace
	o.session.workers = o.job.Workers
	o.session.plan = &o.job.Plan
	o.session.state, err = a.states().forJob(o.job, s.NeedsStateFlag())
	if err != nil {
		return o, err
	}
	return parseCluster(a, cmd, s, o)
}

// checkModes rejects invalid combinations of the job with --key, --again and --overwrite.
func checkModes(a *app, o request) error {
	p := o.job.Plan
	if err := p.CheckModes(o.key, o.again); err != nil {
		return config.UsageErrorf("%w", err)
	}
	for _, s := range p.Sinks {
		if b, err := a.wiring.Backend(s.To); err == nil && p.Overwrite && s.File && b.Keeps != "" {
			return config.UsageErrorf("--overwrite cannot replace the single file %s: %s; export to a directory or under a new name or, once the file is gone, use --again %d", s.To, b.Keeps, o.again+1)
		}
	}
	return nil
}

func (a *app) parseKey(cmd *cobra.Command, s *config.Settings) (string, error) {
	key := a.expandDates(s.Text(keyOption()))
	if key == "" && cmd.Flags().Changed("key") {
		return "", config.UsageErrorf("--key is empty; check for an unset shell variable, or omit --key")
	}
	return key, cmp.Or(checkKey("--key", key), checkExpanded("--key", key))
}

// checkKey validates a key that was given with flag.
func checkKey(flag, key string) error {
	if len(key) > 1024 || !utf8.ValidString(key) {
		return config.UsageErrorf("%s must be UTF-8 text of at most 1024 bytes", flag)
	}
	if strings.ContainsFunc(key, unicode.IsControl) {
		return config.UsageErrorf("%s %q contains a control character", flag, key)
	}
	return nil
}

func parseAgain(s *config.Settings) (int, error) {
	text := s.Text(againOption())
	if text == "" {
		return 0, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		return 0, config.UsageErrorf("--again must be a non-negative integer, got %q; use 1 for the first re-export", text)
	}
	return n, nil
}
