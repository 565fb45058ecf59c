package blob

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
)

// outages has what the clients of a service share to ride them out.
type outages struct {
	servers retry.Servers
	sleep   func(context.Context, time.Duration) error
}

// outageTransport repeats requests during an outage, below the SDK's own brief retries. Every request
// is conditional or idempotent.
type outageTransport struct {
	next    http.RoundTripper
	outages *outages // nil turns it off
}

var (
	errUnavailable = errors.New("the server is unavailable")

	unavailableStatuses = []int{
		http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}
)

func isOutage(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted
}

func (t outageTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	canRepeat := r.Body == nil || r.Body == http.NoBody || r.GetBody != nil
	if t.outages == nil || !canRepeat {
		return t.next.RoundTrip(r)
	}

	var reply *http.Response
	isRepeated := false
	policy := retry.Policy{Backoff: retry.Steps(), Retryable: isOutage, Sleep: t.outages.sleep}
	policy.OnRetry = func(error) {
		isRepeated = true
		if reply != nil {
			_ = reply.Body.Close() // only the last reply is reported
			reply = nil
		}
	}

	err := t.outages.servers.At(r.URL.Host).Do(r.Context(), policy, func() (err error) {
		reply, err = t.send(r, isRepeated)
		if err == nil && slices.Contains(unavailableStatuses, reply.StatusCode) {
			return errUnavailable
		}
		return err
	})
	if reply != nil {
		return reply, nil // the SDK interprets its status
	}
	return nil, err
}

func (t outageTransport) send(r *http.Request, isRepeated bool) (*http.Response, error) {
	if isRepeated && r.GetBody != nil {
		body, err := r.GetBody()
		if err != nil {
			return nil, err
		}
		r = r.Clone(r.Context())
		r.Body = body
	}
	return t.next.RoundTrip(r)
}
