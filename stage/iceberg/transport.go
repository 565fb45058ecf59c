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

// restTransport sends the requests to a REST catalog, after the library has added its authentication.
type restTransport struct {
	next      http.RoundTripper
	vending   bool
	secrets   []string     // header values that a reply may echo
	notBefore atomic.Int64 // in Unix milliseconds, from the last Retry-After
}

func (t *restTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	// The library would send the credentials to any server that it is redirected to.
	from := r.Response // set if this request follows a redirect
	if from != nil && (from.Request.URL.Host != r.URL.Host || from.Request.URL.Scheme != r.URL.Scheme) {
		return nil, errRedirect
	}

	// The library's header asks for storage credentials, which can need a privilege. Remove it unless the
	// job wants them, or the request is already signed.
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
	default:
		err = t.handleFailure(r, response)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// handleFailure returns errThrottled for status 429. Otherwise it prepares the reply for the library.
func (t *restTransport) handleFailure(r *http.Request, response *http.Response) error {
	t.noteDelay(response)
	if response.StatusCode == http.StatusTooManyRequests {
		return errors.Join(errThrottled, response.Body.Close())
	}

	_, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return normalizeError(response, append([]string{token}, t.secrets...))
}

// inspectReply reads the reply to a load before the library does.
func inspectReply(r *http.Request, response *http.Response) error {
	if r.Method != http.MethodGet || response.StatusCode != http.StatusOK {
		return nil
	}
	body, err := io.ReadAll(response.Body)
	err = errors.Join(err, response.Body.Close())
	if err != nil {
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

// noteDelay records a reply's Retry-After.
func (t *restTransport) noteDelay(response *http.Response) {
	header := response.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(header, 10, 16); err == nil {
		t.notBefore.Store(time.Now().UnixMilli() + 1 + 1000*int64(seconds))
	} else if at, err := http.ParseTime(header); err == nil {
		t.notBefore.Store(at.UnixMilli())
	}
}

// normalizeError gives a failure a body that names its status. The library classifies only a catalog's JSON,
// and not a gateway's page. That page is left out, since it may quote the request's headers.
func normalizeError(response *http.Response, secrets []string) error {
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	err = errors.Join(err, response.Body.Close())
	if err != nil {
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

	// An OAuth2 error has a string in "error", and is passed on as it is.
	if json.Unmarshal(body, &reply) == nil && bytes.HasPrefix(reply.Error, []byte(`"`)) {
		setBody(response, body)
		return nil
	}

	var inner failure
	_ = json.Unmarshal(reply.Error, &inner) // some catalogs have its fields at the top level instead
	inner.Type = cmp.Or(inner.Type, reply.Type, "HTTP")
	inner.Message = cmp.Or(inner.Message, reply.Message)
	if inner.Message == "" {
		inner.Message = fmt.Sprint(response.StatusCode, " ", http.StatusText(response.StatusCode))
	} else {
		inner.Message += fmt.Sprintf(" (HTTP %d)", response.StatusCode)
	}

	body, err = json.Marshal(map[string]failure{"error": inner})
	setBody(response, body)
	return err
}

func setBody(response *http.Response, body []byte) {
	response.Body = io.NopCloser(bytes.NewReader(body))
	response.ContentLength = int64(len(body))
}
