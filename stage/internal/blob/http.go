package blob

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/clinkctl/clinkctl/stage/options"
)

// HTTPClient returns a client with the ca, proxy and timeout options. It follows no redirects, which
// could forward credentials, and returns objects as stored, without decompressing them.
func (s Settings) HTTPClient() (*http.Client, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost, t.DisableCompression = s.Parallel+maxConcurrentCommits, true
	if s.CA != "" {
		roots, err := options.Roots("the ca option", s.CA)
		if err != nil {
			return nil, err
		}
		t.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	if s.Proxy != "" {
		proxy, err := url.Parse(s.Proxy)
		if err != nil {
			return nil, err
		}
		t.Proxy = http.ProxyURL(proxy)
	}
	return &http.Client{Transport: outageTransport{timeoutTransport{t, s.Timeout}, s.outages},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// timeoutTransport limits the wait for a response and for each read of its body. A deadline for the
// whole request would cut off long downloads.
type timeoutTransport struct {
	next  http.RoundTripper
	limit time.Duration
}

func (t timeoutTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(t.limit, func() { cancel(timeoutError{}) })
	reply, err := t.next.RoundTrip(r.WithContext(ctx))
	inTime := timer.Stop()
	if err == nil {
		reply.Body = WatchBody(reply.Body, t.limit, cancel)
		return reply, nil
	}
	cancel(nil)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		err = fmt.Errorf("%w; for a private CA, set the ca option", err)
	} else if !inTime {
		err = timeoutError{}
	}
	return nil, err
}

// timeoutError is a net.Error that the SDKs retry.
type timeoutError struct{}

func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Temporary() bool { return true }
func (timeoutError) Error() string {
	return "the request timed out; check the endpoint or increase the timeout option"
}

var errStalled = errors.New("download stalled")

// WatchBody cancels a request when a read of its body blocks for longer than limit, and on Close.
func WatchBody(body io.ReadCloser, limit time.Duration, cancel context.CancelCauseFunc) io.ReadCloser {
	timer := time.AfterFunc(limit, func() { cancel(errStalled) })
	timer.Stop()
	return &watchedBody{body, limit, cancel, timer}
}

type watchedBody struct {
	body   io.ReadCloser
	limit  time.Duration
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	defer b.timer.Stop()
	return b.body.Read(p)
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}
