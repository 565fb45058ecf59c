// Package vended passes short-lived storage credentials from a catalog to an object store's client. They
// travel in the context of the call that opens the store, so no option, handle or journal can hold them.
package vended

import (
	"context"
	"net/http"
)

// Credentials are an S3 key with its session token, or only the token of GCS or Azure.
type Credentials struct{ KeyID, Secret, Token string }

// Provider renews credentials as they expire. It is safe for concurrent use.
type Provider interface {
	Credentials(ctx context.Context) (Credentials, error)
	// Invalidate reports that a server has rejected the current credentials.
	Invalidate()
}

type key struct{}

// With makes the stores that are opened under the returned context use p instead of their own credentials.
func With(ctx context.Context, p Provider) context.Context { return context.WithValue(ctx, key{}, p) }

// From returns the provider of a context, or nil.
func From(ctx context.Context) Provider {
	p, _ := ctx.Value(key{}).(Provider)
	return p
}

// Transport adds the current token to each request.
type Transport struct {
	Provider
	Next      http.RoundTripper
	Authorize func(r *http.Request, token string)
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	c, err := t.Credentials(r.Context())
	if err != nil {
		if r.Body != nil {
			_ = r.Body.Close()
		}
		return nil, err
	}
	authorized := r.Clone(r.Context())
	t.Authorize(authorized, c.Token)
	response, err := t.Next.RoundTrip(authorized)
	if err != nil {
		return nil, err
	}
	response.Request = r
	if response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden {
		t.Invalidate()
	}
	return response, nil
}
