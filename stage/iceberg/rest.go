//go:build !slim

package iceberg

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/apache/iceberg-go/catalog/rest"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/options"
)

func (c *client) restOptions() ([]rest.Option, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = 16 // the tables of a set are loaded concurrently
	c.disconnect = func() error { transport.CloseIdleConnections(); return nil }
	if c.caFile != "" {
		roots, err := options.Roots("ca_file", c.caFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	auth, err := c.authentication()
	opts := []rest.Option{auth, rest.WithCustomTransport(restTransport{transport}), rest.WithWarehouseLocation(c.warehouse), rest.WithScope(c.scope)}
	if endpoint, _ := url.Parse(c.oauthURL); c.oauthURL != "" { // validated with the options
		opts = append(opts, rest.WithAuthURI(endpoint))
	}
	return opts, err
}

func (s settings) authentication() (rest.Option, error) {
	reference, with := s.token, rest.WithOAuthToken
	switch {
	case s.sigv4 != "":
		return rest.WithSigV4RegionSvc(s.region, s.sigv4), nil
	case s.token != "":
	case s.credential != "":
		reference, with = s.credential, rest.WithCredential
	case os.Getenv("ICEBERG_TOKEN") != "":
		reference = "env:ICEBERG_TOKEN"
	default:
		return rest.WithCredential(strings.TrimSpace(os.Getenv("ICEBERG_CREDENTIAL"))), nil
	}
	secret, err := options.Secret(reference)
	if err != nil { // not wrapped: a missing file must not look like a missing table
		return nil, fmt.Errorf("read the catalog credentials: %v", err)
	}
	return with(strings.TrimSpace(string(secret))), nil
}

var (
	errThrottled = errors.New("the catalog is limiting the request rate")
	errRedirect  = stage.Refuse(errors.New("the catalog redirects to another server; use that server's URL"))
)

type restTransport struct{ next http.RoundTripper }

func (t restTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// The library would send the credentials to any server that it is redirected to.
	if from := r.Response; from != nil && (from.Request.URL.Host != r.URL.Host || from.Request.URL.Scheme != r.URL.Scheme) {
		return nil, errRedirect
	}
	// Vended credentials are not used, and asking for them can need a privilege. A signed request
	// cannot be changed.
	if r.Header.Get("X-Amz-Date") == "" {
		r = r.Clone(r.Context())
		r.Header.Del("X-Iceberg-Access-Delegation")
	}
	response, err := t.next.RoundTrip(r)
	if err == nil && response.StatusCode == http.StatusTooManyRequests {
		return nil, errors.Join(errThrottled, response.Body.Close())
	}
	return response, err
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
		return stage.Refuse(fmt.Errorf("%w; check the host name, or set iceberg.ca_file", err))
	case isAny(err, rest.ErrUnauthorized, rest.ErrAuthorizationExpired, rest.ErrOAuthError):
		return stage.Refuse(fmt.Errorf("%w; check ICEBERG_TOKEN, ICEBERG_CREDENTIAL or the authentication options", err))
	case errors.Is(err, rest.ErrForbidden):
		return stage.Refuse(fmt.Errorf("%w; check the credentials and their privileges in the catalog", err))
	case errors.Is(err, rest.ErrBadRequest):
		return stage.Refuse(err)
	}
	return err
}
