package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
)

// CheckShared rejects a plan that depends on the submitting machine, and so cannot run on a cluster.
func (p Plan) CheckShared() error {
	if err := p.Source.checkRunsOnWorkers(); err != nil {
		return err
	}
	if p.Source.DownloadTo != "" {
		return errors.New("workers cannot share the copies in source.download_to; run this job locally")
	}
	var errs []error
	check := func(what, location string) {
		if location != "" && !IsShared(location) {
			errs = append(errs, fmt.Errorf("%s %s is a local path, which workers cannot share; use a URL such as s3://bucket/path", what, location))
		}
	}
	check("the source", p.Source.Path)
	for _, s := range p.Sinks {
		check("the destination", s.To)
		check("staging", s.Staging)
		check("metadata_to", splitsink.Base(s.Reach).To)
		if s.ManifestTo != nil {
			check("manifest_to", s.ManifestTo.To)
		}
	}
	if len(errs) == 0 && p.ManyTables() {
		return p.checkRules()
	}
	return errors.Join(errs...)
}

// checkRules makes sure that the tables are written only under the plan's roots. That holds for every
// decoded job, but a worker cannot trust the plan that it receives.
func (p Plan) checkRules() error {
	stray := func(rule TableRule) bool { return !slices.EqualFunc(p.RowSinks(), rule.Sinks, Sink.contains) }
	if len(p.Rules) == 0 || slices.ContainsFunc(p.Rules, stray) {
		return errors.New("the plan's tables have other destinations than the job; submit it again with the clinkctl version of the workers")
	}
	return nil
}

// contains reports whether a rule's sink belongs to the root s.
func (s Sink) contains(rule Sink) bool {
	switch {
	case s.Tables == "" || rule.Rejects || rule.Staging != s.Staging || (rule.Records == nil) != (s.Records == nil) || (rule.ManifestTo == nil) != (s.ManifestTo == nil):
		return false
	case s.ManifestTo != nil && !strings.HasPrefix(rule.ManifestTo.To+"/", s.ManifestTo.To+"/"):
		return false
	case s.Records != nil:
		return serverOf(rule.To) == serverOf(s.To)
	}
	return strings.HasPrefix(rule.To, strings.TrimSuffix(s.To, "/")+"/")
}

// serverOf returns a URL without its path and parameters.
func serverOf(url string) string {
	scheme, rest, _ := strings.Cut(url, "://")
	return scheme + "://" + rest[:strings.IndexAny(rest+"/", "/?")]
}

// IsShared reports whether a path or URL names the same thing on every host.
func IsShared(location string) bool {
	scheme, _, ok := strings.Cut(location, "://")
	return ok && scheme != "file" && !strings.HasSuffix(scheme, "sqlite") && !strings.Contains(scheme, "/")
}

// Indivisible returns why a cluster must run the plan on one worker, or "" if it can fan out.
func (p Plan) Indivisible() string {
	snapshot := !p.Source.Traits().Rereadable
	sharesSnapshot := p.Source.Capabilities().SharedSnapshots && p.Source.Query == ""
	records, _ := p.Records()
	switch {
	case p.CapturesChanges():
		return "change capture reads the log, and copies its tables, in one process"
	case p.Source.ByRanges:
		return "each key range begins where the previous one has ended"
	case snapshot && (!sharesSnapshot || records.Spools):
		return "the source is one database snapshot"
	case p.File():
		return "the destination is a single file"
	case p.Named():
		return "the files of file_name are written in order"
	case p.CommitCheckpoints:
		return "checkpoints are committed in sequence"
	case p.Pairs():
		return "a changelog with rejects or a filter is read in order"
	case p.AggregatesRows() && !p.MayStoreAggregates():
		return "the aggregates of an encrypted job's checks are kept only in memory"
	case p.Serial():
		return "the table is loaded in one transaction"
	case snapshot && p.Subtasks <= 1:
		return "the source is read on one connection; raise subtasks to fan out"
	}
	for _, s := range p.Sinks {
		if s.Records != nil && s.Records.Spools && !IsShared(s.Staging) {
			return "the spool is local to a worker; set staging to a URL to fan out"
		}
	}
	return ""
}
