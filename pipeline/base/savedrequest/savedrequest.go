// Package savedrequest stores the plan that a command has asked for, so that another process can
// begin a run for it. A run's own plan cannot serve, because it has inferred columns and expanded
// destinations.
package savedrequest

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Extras has the fields that a plan's JSON omits, and that mean the same on every host.
type Extras struct {
	Origin             string       `json:"origin,omitempty"`
	Overwrite          bool         `json:"overwrite,omitempty"`
	FailOnSourceChange bool         `json:"fail_on_source_change,omitempty"`
	ExportsEarly       bool         `json:"exports_early,omitempty"`
	SkipsChecks        bool         `json:"skips_checks,omitempty"`
	Former             *plan.Former `json:"former,omitempty"`

	WithKey     map[string]string `json:"with_key,omitempty"`
	NamedByFile bool              `json:"named_by_file,omitempty"`
	CatchUp     bool              `json:"catch_up,omitempty"`
	PastKey     bool              `json:"past_key,omitempty"`
	IgnoredRuns []runstate.Token  `json:"ignored_runs,omitempty"`
}

// ExtrasOf returns the Extras of a plan.
func ExtrasOf(p plan.Plan) Extras {
	return Extras{
		Origin:             p.Origin,
		Overwrite:          p.Overwrite,
		FailOnSourceChange: p.FailOnSourceChange,
		ExportsEarly:       p.ExportsEarly,
		SkipsChecks:        p.SkipsChecks,
		Former:             p.Former,
		WithKey:            p.WithKey,
		NamedByFile:        p.NamedByFile,
		CatchUp:            p.CatchUp,
		PastKey:            p.PastKey,
		IgnoredRuns:        p.IgnoredRuns,
	}
}

// Restore puts the fields back into a decoded plan.
func (e Extras) Restore(p *plan.Plan) {
	p.Origin = e.Origin
	p.Overwrite = e.Overwrite
	p.FailOnSourceChange = e.FailOnSourceChange
	p.ExportsEarly = e.ExportsEarly
	p.SkipsChecks = e.SkipsChecks
	p.Former = e.Former
	p.WithKey = e.WithKey
	p.NamedByFile = e.NamedByFile
	p.CatchUp = e.CatchUp
	p.PastKey = e.PastKey
	p.IgnoredRuns = e.IgnoredRuns
}

// saved is the content of plan.Plan.Requested. It has no secret.
type saved struct {
	Plan json.RawMessage `json:"plan"`
	Extras
	WorkDir string   `json:"work_dir,omitempty"`
	Literal []string `json:"literal,omitempty"`

	// URLEnv is the variable that held a database's URL. Direct means that Source.Path can stand for
	// that URL, because it had neither a password nor a route such as a bastion.
	URLEnv string `json:"url_env,omitempty"`
	Direct bool   `json:"direct,omitempty"`
}

// Encode returns the value of plan.Plan.Requested for a requested plan.
func Encode(catalog process.Catalog, p plan.Plan) (json.RawMessage, error) {
	text, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}

	s := saved{Plan: text, Extras: ExtrasOf(p), WorkDir: p.Source.WorkDir, Literal: p.Source.Literal, URLEnv: p.Source.URLEnv}
	if parse := ConnectorOf(catalog, p.Source).ParseURL; parse != nil {
		server, err := parse(p.Source.URL)
		s.Direct = err == nil && !server.HasSecret && server.Route == ""
	}
	return json.Marshal(s)
}

// Decode returns the plan that was requested, given the plan of a run. ok is false if the run has
// not saved it. A database's URL is empty unless the journal has all of it; see WithURL.
func Decode(journaled plan.Plan) (_ plan.Plan, ok bool) {
	var s saved
	if err := json.Unmarshal(journaled.Requested, &s); err != nil {
		return plan.Plan{}, false
	}
	p, err := plan.Decode(s.Plan)
	if err != nil {
		return plan.Plan{}, false
	}

	s.Restore(&p)
	p.Source.WorkDir = s.WorkDir
	p.Source.Literal = s.Literal
	p.Source.URLEnv = s.URLEnv
	if s.Direct {
		p.Source.URL = p.Source.Path
	}
	return p, true
}

// WithURL completes a result of Decode with this process's URL for its database, if there is one:
// that of the command's own job, or else that in the same variable. Only the user may differ.
func WithURL(opener *sinks.Opener, p plan.Plan) plan.Plan {
	return withFirstURL(p, opener.SourceOf(p.Name), fromEnv(opener.Env, p.Source))
}

// HasURL reports whether a command in this environment, but without the job, can reach the database of a run.
func HasURL(env *process.Env, journaled plan.Plan) bool {
	p, _ := Decode(journaled)
	return withFirstURL(p, fromEnv(env, p.Source)).Source.URL != ""
}

// fromEnv returns a source with the URL that its variable has now, or the zero value.
func fromEnv(env *process.Env, s plan.Source) plan.Source {
	resolve := ConnectorOf(env.Catalog, s).Resolve
	if s.URLEnv == "" || env.Getenv == nil || resolve == nil {
		return plan.Source{}
	}

	s.URL = strings.TrimSpace(env.Getenv(s.URLEnv))
	s.Path, _ = resolve(s.URL, "") // an invalid URL matches nothing
	return s
}

// withFirstURL gives a plan the URL of the first candidate that names its database, if any does.
func withFirstURL(p plan.Plan, candidates ...plan.Source) plan.Plan {
	for _, c := range candidates {
		sameDatabase := c.Path == p.Source.Path || ownership.SameButUser(p.Source, c)
		if c.URL != "" && sameDatabase {
			p.Source.URL = c.URL
			p.Source.URLEnv = c.URLEnv
			break
		}
	}
	return p
}

// ConnectorOf returns a source's connector, or the zero value if it has none in this build.
func ConnectorOf(catalog process.Catalog, s plan.Source) source.Connector {
	registry, _ := catalog.Sources().(source.Registry)
	for _, c := range registry.Connectors {
		if c.Name == s.Connector {
			return c
		}
	}
	return source.Connector{}
}
