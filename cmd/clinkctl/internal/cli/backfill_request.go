package cli

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/names/template"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
)

// keyRequest is the request for one key of a backfill.
type keyRequest struct {
	request
	err error // the key's source does not allow decoding the job, so only key and session are set
}

// parseBackfill validates --keys and the job for every key. first is the first valid request.
func (a *app) parseBackfill(cmd *cobra.Command, opts runFlags, s *config.Settings, w session) (first request, all []keyRequest, err error) {
	if err := checkBackfillFlags(cmd, opts, s); err != nil {
		return first, nil, err
	}
	keys, err := parseKeys(a.expandDates(strings.Join(opts.keys, ",")))
	if err != nil {
		return first, nil, err
	}
	for _, key := range keys {
		if err := checkExpanded("--keys", key); err != nil {
			return first, nil, err
		}
	}

	all, err = a.decodeKeys(cmd, s, w, keys)
	if err != nil {
		return first, nil, err
	}
	valid := slices.DeleteFunc(slices.Clone(all), func(o keyRequest) bool { return o.err != nil })
	if len(valid) == 0 {
		return first, nil, all[0].err
	}

	// A range that moves with the date is repeated by a schedule, so its keys catch up on missed runs.
	for i, o := range valid {
		o.job.Plan.CatchUp = slices.ContainsFunc(opts.keys, hasRelativeRange)
		o.job.Plan.PastKey = o.job.Plan.CatchUp && i < len(valid)-1
	}

	// All keys share the state and the Temporal settings of the first valid one.
	first, err = a.locateRequest(cmd, s, valid[0].request)
	if err != nil {
		return first, nil, err
	}

	if err := checkKeysDiffer(valid); err != nil {
		return first, nil, err
	}

	for i := range all {
		all[i].session = first.session
		all[i].temporal = first.temporal
	}
	return first, all, nil
}

// decodeKeys decodes the job once for each key. A problem with the source of one key is stored in
// that key's request. A problem with the job itself is returned.
func (a *app) decodeKeys(cmd *cobra.Command, s *config.Settings, w session, keys []string) ([]keyRequest, error) {
	env := a.jobEnv()
	env.Overwrite, _ = cmd.Flags().GetBool("overwrite") // the command has that flag
	env.Warn = withoutRepeats(env.Warn)

	var all []keyRequest
	for _, key := range keys {
		env.Key = key
		o := keyRequest{request: request{key: key, session: w}}
		o.job, o.err = s.Decode(env)
		if o.err != nil {
			// A loose decoding ignores the source's files, such as the missing directory of one day.
			loose := env
			loose.Loose = true
			if _, err := s.Decode(loose); err != nil {
				return nil, o.err
			}
		} else if err := cmp.Or(checkBackfillJob(o.job.Plan), a.applyModes(cmd, s, &o.request)); err != nil {
			return nil, err
		}
		all = append(all, o)
	}
	return all, nil
}

// withoutRepeats returns a function that passes each distinct message to warn once.
func withoutRepeats(warn func(string)) func(string) {
	warned := map[string]bool{}
	return func(message string) {
		if !warned[message] {
			warn(message)
		}
		warned[message] = true
	}
}

func checkBackfillFlags(cmd *cobra.Command, opts runFlags, s *config.Settings) error {
	overwrite, _ := cmd.Flags().GetBool("overwrite")
	switch {
	case overwrite && slices.ContainsFunc(opts.keys, hasRelativeRange):
		return config.UsageErrorf("--overwrite would export every key of a relative range again on each run; write out the dates, or redo one day with --key '{date-1}'")
	case cmd.Flags().Changed("key"):
		return config.UsageErrorf("--keys cannot be combined with --key; add that key to the list")
	case s.Text(keyOption()) != "":
		return config.UsageErrorf("--keys cannot be combined with %s; unset the variable", keyOption().Env())
	case opts.detach:
		return config.UsageErrorf("--keys waits for each key before it starts the next; remove --detach, or start each key with --key")
	}
	return nil
}

func checkBackfillJob(p plan.Plan) error {
	switch {
	case p.Incremental != nil:
		return config.UsageErrorf("an incremental job tracks its own position; remove --keys")
	case p.Source.Capabilities().Piped:
		return config.UsageErrorf("--keys reads the source once per key, but a pipe can be read only once; use --from-command with $CLINKCTL_VAR_KEY")
	}
	return nil
}

// checkKeysDiffer refuses keys that would read the same rows of a database, and keep them all. The runs themselves
// compare files.
func checkKeysDiffer(keys []keyRequest) error {
	p := keys[0].job.Plan
	isRepair := p.Overwrite || keys[0].again > 0
	if isRepair || !p.FailExisting || p.Source.Traits().Fingerprinted || !slices.ContainsFunc(p.RowSinks(), plan.Sink.AddsRows) {
		return nil
	}

	for i := 1; i < len(keys); i++ {
		if !readsByKey(keys[i-1].request, keys[i].request) {
			return outcome.Failf(outcome.Usage, nil, "the keys %s and %s would export the same rows, because the source does not use {key}, or only a part of its date. "+
				"Select each key's rows with {key} in the query or filter. If each key is meant to have them all, %s",
				keys[i-1].key, keys[i].key, advice.Value("on_existing", "add").Set()).Because(cause.ExistingRows)
		}
	}
	return nil
}

// lineComment matches a SQL comment that follows the last quote of its line.
var lineComment = regexp.MustCompile(`(?m)--[^'\n]*$`)

// readsByKey reports whether the requests of two keys can select different rows.
func readsByKey(a, b request) bool {
	p, other := a.job.Plan, b.job.Plan
	text := p.Source.Query + p.Where
	for _, rule := range p.Rules {
		text += rule.Where
	}
	for _, in := range p.Inputs {
		text += in.Source.Query
	}

	sources := func(p plan.Plan) map[string]string {
		fields := p.Fields()
		maps.DeleteFunc(fields, func(name, _ string) bool { return strings.HasPrefix(name, "sinks.") })
		return fields
	}

	text = lineComment.ReplaceAllString(text, "")
	otherSQL := template.ExpandKey(text, a.key) != template.ExpandKey(text, b.key)
	return p.Source.Command != nil || otherSQL || !maps.Equal(sources(p), sources(other))
}
