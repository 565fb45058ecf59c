package plan

import (
	"errors"
	"fmt"
	"strings"
)

// CheckShared rejects a plan that depends on the submitting machine, and so cannot run on a cluster.
func (p Plan) CheckShared() error {
	switch p.Source.Connector {
	case ConnectorCommand:
		return errors.New("workers do not run command sources; run this job locally, or write the command's output to shared storage")
	case ConnectorDuckDB:
		return errors.New("workers do not run DuckDB, which could read their local files; run this job locally")
	case ConnectorPipe:
		return errors.New("workers cannot read standard input or a pipe; run this job locally, or copy the data to shared storage")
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
		if s.ManifestTo != nil {
			check("manifest_to", s.ManifestTo.To)
		}
	}
	return errors.Join(errs...)
}

// IsShared reports whether a path or URL names the same thing on every host.
func IsShared(location string) bool {
	scheme, _, ok := strings.Cut(location, "://")
	return ok && scheme != "file" && !strings.HasSuffix(scheme, "sqlite") && !strings.Contains(scheme, "/")
}

// Indivisible returns why a cluster must run the plan on one worker, or "" if it can fan out.
func (p Plan) Indivisible() string {
	switch {
	case !p.Source.Traits().Rereadable:
		return "the source is one database snapshot"
	case p.File():
		return "the destination is a single file"
	case p.CommitCheckpoints:
		return "checkpoints are committed in sequence"
	case p.Pairs():
		return "a changelog with rejects or a filter is read in order"
	case p.Serial():
		return "the table is loaded in one transaction"
	}
	for _, s := range p.Sinks {
		if s.Records != nil && s.Records.Spools && !IsShared(s.Staging) {
			return "the spool is local to a worker; set staging to a URL to fan out"
		}
	}
	return ""
}
