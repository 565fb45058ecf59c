package cluster

import (
	"errors"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/process"
	"github.com/clinkctl/clinkctl/pipeline/base/savedrequest"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// server tells a worker how to connect to a database or broker. It is stored in a submission, and
// has either URL, or Env and Address.
type server struct {
	URL     string `json:"url,omitempty"`     // never contains a password
	Env     string `json:"env,omitempty"`     // the worker's variable that holds the URL
	Address string `json:"address,omitempty"` // the host and path that the URL in Env must name
}

// connection refers to the URL of a plan's source or sink.
type connection struct {
	url, env *string                                // point to the fields URL and URLEnv in the plan
	shown    string                                 // the name for messages, without a password
	parse    func(url string) (stage.Server, error) // nil if the connector has no parser
}

// connectionsOf returns the connection of the source and then that of each sink.
func connectionsOf(p *plan.Plan, catalog process.Catalog) []connection {
	parse := savedrequest.ConnectorOf(catalog, p.Source).ParseURL
	all := []connection{{url: &p.Source.URL, env: &p.Source.URLEnv, shown: p.Source.Path, parse: parse}}

	for i := range p.Sinks {
		s := &p.Sinks[i]
		backend, _ := catalog.Backend(s.To) // an unknown backend has no parser
		all = append(all, connection{url: &s.URL, env: &s.URLEnv, shown: s.To, parse: backend.ParseURL})
	}

	return all
}

// parseURL has the connector find the server that a URL names, and whether the URL has a secret.
func (c connection) parseURL(url string) (stage.Server, error) {
	if c.parse == nil {
		return stage.Server{}, errors.New("its connector does not support workers")
	}
	return c.parse(url)
}

// encode returns what a submission may store about the connection: the name of the variable that
// holds the URL, or else the URL itself. It rejects a literal URL that contains a password.
func (c connection) encode() (server, error) {
	if *c.url == "" {
		return server{}, nil
	}

	parsed, err := c.parseURL(*c.url)
	switch {
	case err != nil:
		return server{}, outcome.Failf(outcome.Usage, nil, "%s: %w", c.shown, err).Because(cause.InvalidURL)
	case *c.env != "":
		return server{Env: *c.env, Address: parsed.Address}, nil
	case parsed.HasSecret:
		return server{}, outcome.Failf(outcome.Usage, nil, "the URL of %s contains a password, which is never sent to workers; "+
			"use env:NAME and set that variable on the workers too", c.shown).
			Because(cause.Unshared)
	}
	return server{URL: *c.url}, nil
}

// decode restores the connection's URL in the plan of a worker, from the result of encode. getenv
// may be nil. worker is the host name to show in errors.
func (c connection) decode(s server, getenv func(string) string, worker string) error {
	*c.url = s.URL
	*c.env = s.Env
	if s.Env == "" {
		return nil
	}

	// The worker's variable may have other credentials than the client's, but it must name the same
	// server.
	var url string
	if getenv != nil {
		url = strings.TrimSpace(getenv(s.Env))
	}
	if parsed, err := c.parseURL(url); err != nil || parsed.Address != s.Address {
		err := fmt.Errorf("the environment variable %s on worker %s is unset or names another server; set it to a URL of %s",
			s.Env, worker, s.Address)
		return outcome.Fail(outcome.Usage, nil, cause.Unequipped(err)).
			Because(cause.Variable)
	}

	*c.url = url
	return nil
}
