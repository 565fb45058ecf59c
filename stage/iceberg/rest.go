//go:build !slim

package iceberg

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/apache/iceberg-go/catalog/rest"
	"golang.org/x/net/http/httpguts"

	"github.com/clinkctl/clinkctl/internal/decode"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

func (c *client) restOptions() ([]rest.Option, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = 16 // the tables of a set are loaded concurrently
	c.disconnect = func() error {
		transport.CloseIdleConnections()
		return nil
	}
	if c.caFile != "" {
		roots, err := options.Roots("ca_file", c.caFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}

	auth, err := c.authentication()
	headers, secrets, unreadable := resolveHeaders(c.headers)
	opts := []rest.Option{auth, rest.WithCustomTransport(&restTransport{next: transport, vending: c.vended, secrets: secrets}), rest.WithHeaders(headers),
		rest.WithWarehouseLocation(c.warehouse), rest.WithScope(c.scope)}
	if c.oauthURL != "" {
		endpoint, _ := url.Parse(c.oauthURL) // validated with the options
		opts = append(opts, rest.WithAuthURI(endpoint))
	}
	return opts, cmp.Or(err, unreadable)
}

// secretHeader matches the names of headers whose values must stay out of the journal.
var secretHeader = regexp.MustCompile(`(?i)auth|token|secret|key|password|cookie`)

// readHeaders differs from options.Pairs in that its errors never quote a value.
func readHeaders(s *settings, v any) error {
	s.headers = map[string]string{}
	entries, err := decode.Strings(v)
	for _, entry := range entries {
		name, value, found := strings.Cut(entry, "=")
		s.headers[name] = value
		switch {
		case !found || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value):
			err = errors.ErrUnsupported
		case secretHeader.MatchString(name) && options.CheckReference(value) != nil:
			return fmt.Errorf("would store the value of %s in the journal; give it as env:NAME or file:/path", name)
		}
	}
	if err != nil {
		return errors.New("must be a list of NAME=VALUE pairs, such as [Polaris-Realm=main]")
	}
	return nil
}

// resolveHeaders replaces the references in header values, such as env:NAME, with their secrets. It also
// returns those secrets, so that they can be masked in replies.
func resolveHeaders(given map[string]string) (headers map[string]string, secrets []string, _ error) {
	headers = maps.Clone(given)
	for name, value := range given {
		if options.CheckReference(value) != nil {
			continue
		}
		secret, err := options.Secret(value)
		headers[name] = strings.TrimSpace(string(secret))
		if err != nil { // not wrapped: a missing file must not look like a missing table
			return nil, nil, fmt.Errorf("read the header %s: %v", name, err)
		}
		secrets = append(secrets, headers[name])
	}
	return headers, secrets, nil
}

// authentication prefers the job's options to the environment, and a token to a credential.
func (s settings) authentication() (rest.Option, error) {
	option, reference, with := "token", s.token, rest.WithOAuthToken
	switch {
	case s.sigv4 != "":
		return rest.WithSigV4RegionSvc(s.region, s.sigv4), nil
	case s.token != "":
	case s.credential != "":
		option, reference, with = "credential", s.credential, rest.WithCredential
	case os.Getenv("ICEBERG_TOKEN") != "":
		reference = "env:ICEBERG_TOKEN"
	default:
		return rest.WithCredential(strings.TrimSpace(os.Getenv("ICEBERG_CREDENTIAL"))), nil
	}

	secret, err := options.Secret(reference)
	if err != nil { // not wrapped: a missing file must not look like a missing table
		return nil, fmt.Errorf("iceberg option %s: %v", option, err)
	}
	return with(strings.TrimSpace(string(secret))), nil
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

func transient(err error) bool {
	return isAny(err, errThrottled, io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET,
		rest.ErrServerError, rest.ErrServiceUnavailable, rest.ErrCommitStateUnknown)
}

// explain adds advice to a catalog's error and marks those that a retry cannot fix.
func explain(what string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("%s: %w", what, err)
	switch _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); {
	case untrusted:
		return stage.Refuse(advice.Errorf("%w; check the host name, or set %s", err, advice.ConnectorKey("iceberg", "ca_file")))
	case errors.Is(err, rest.ErrOAuthError) && strings.Contains(err.Error(), "invalid_scope"):
		return stage.Refuse(cause.Authentication.Mark(advice.Errorf("%w; set %s to a scope that the catalog accepts, which for Polaris is PRINCIPAL_ROLE:ALL",
			err, advice.ConnectorKey("iceberg", "scope"))))
	case isAny(err, rest.ErrUnauthorized, rest.ErrAuthorizationExpired, rest.ErrOAuthError):
		return stage.Refuse(cause.Authentication.Mark(fmt.Errorf("%w; check ICEBERG_TOKEN, ICEBERG_CREDENTIAL or the authentication options", err)))
	case errors.Is(err, rest.ErrForbidden):
		return stage.Refuse(cause.Privilege.Mark(fmt.Errorf("%w; check the credentials and their privileges in the catalog", err)))
	case errors.Is(err, rest.ErrBadRequest):
		return stage.Refuse(err)
	}
	return err
}
