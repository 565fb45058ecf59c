//go:build !slim

package iceberg

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
)

var (
	errThrottled = errors.New("429 Too Many Requests: the catalog is limiting the request rate")
	errRedirect  = stage.Refuse(errors.New("the catalog redirects to another server; use that server's URL"))
)

// restTransport is below the library's authentication.
type restTransport struct {
	next      http.RoundTripper
	vending   bool
	secrets   []string     // header values that a reply may echo
	notBefore atomic.Int64 // in Unix milliseconds, from the last Retry-After
}

func (t *restTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// The library would send the credentials to any server that it is redirected to.
	if from := r.Response; from != nil && (from.Request.URL.Host != r.URL.Host || from.Request.URL.Scheme != r.URL.Scheme) {
		return nil, errRedirect
	}
	// Asking for credentials can need a privilege. A signed request cannot be changed.
	if !t.vending && r.Header.Get("X-Amz-Date") == "" {
		r = r.Clone(r.Context())
		r.Header.Del("X-Iceberg-Access-Delegation")
	}
	if err := t.wait(r); err != nil {
		return nil, err
	}
	response, err := t.next.RoundTrip(r)
	switch {
	case err != nil:
		return nil, err
	case response.StatusCode < http.StatusBadRequest:
		err = inspectReply(r, response)
	case t.noteDelay(response) == http.StatusTooManyRequests:
		err = errors.Join(errThrottled, response.Body.Close())
	default:
		_, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		err = normalizeError(response, append([]string{token}, t.secrets...))
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// inspectReply reads the reply to a load before the library does.
func inspectReply(r *http.Request, response *http.Response) error {
	if r.Method != http.MethodGet || response.StatusCode != http.StatusOK {
		return nil
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	readGrant(r.Context(), body)
	return stopIfCached(r.Context(), r.URL.Path, body)
}

// wait obeys the last Retry-After, or fails if the request cannot wait that long.
func (t *restTransport) wait(r *http.Request) error {
	until := time.UnixMilli(t.notBefore.Load())
	delay := time.Until(until)
	if deadline, ok := r.Context().Deadline(); ok && until.After(deadline) {
		return advice.Errorf("the catalog has asked for a pause of %v; try again later, or increase %s",
			delay.Round(time.Second), advice.ConnectorKey("iceberg", "timeout"))
	} else if delay > 0 {
		return retry.Sleep(r.Context(), delay)
	}
	return nil
}

// noteDelay records a reply's Retry-After, and returns its status.
func (t *restTransport) noteDelay(response *http.Response) int {
	header := response.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(header, 10, 16); err == nil {
		t.notBefore.Store(time.Now().UnixMilli() + 1 + 1000*int64(seconds))
	} else if at, err := http.ParseTime(header); err == nil {
		t.notBefore.Store(at.UnixMilli())
	}
	return response.StatusCode
}

// normalizeError gives a failure a body that names its status. The library classifies only a catalog's JSON,
// and not a gateway's page. That page is left out, since it may quote the request's headers.
func normalizeError(response *http.Response, secrets []string) error {
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return err
	}
	for _, secret := range secrets {
		if secret != "" {
			body = bytes.ReplaceAll(body, []byte(secret), []byte("xxxxx"))
		}
	}
	type failure struct {
		Message string `json:"message"`
		Type    string `json:"type"`
	}
	var reply struct {
		failure
		Error json.RawMessage `json:"error"`
	}
	var inner failure
	if json.Unmarshal(body, &reply) == nil && bytes.HasPrefix(reply.Error, []byte(`"`)) { // from OAuth2
		response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
		return nil
	}
	_ = json.Unmarshal(reply.Error, &inner) // some catalogs have it at the top level
	inner.Type, inner.Message = cmp.Or(inner.Type, reply.Type, "HTTP"), cmp.Or(inner.Message, reply.Message)
	if inner.Message == "" {
		inner.Message = fmt.Sprint(response.StatusCode, " ", http.StatusText(response.StatusCode))
	} else {
		inner.Message += fmt.Sprintf(" (HTTP %d)", response.StatusCode)
	}
	body, err = json.Marshal(map[string]failure{"error": inner})
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return err
}
