// Package webhook posts JSON to the URLs of the notify setting. Any part of a URL may be a secret, so
// no error quotes one.
package webhook

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
)

// Target is a URL, or env:NAME for a variable that holds one.
type Target string

// Parse reads a target or a list of them. It returns the valid ones even with an error.
func Parse(setting any) (targets []Target, err error) {
	items, isList := setting.([]any)
	if !isList && setting != nil {
		items = []any{setting}
	}
	for _, item := range items {
		text, _ := item.(string)
		name, isVariable := strings.CutPrefix(text, "env:")
		namesVariable := isVariable && name != "" && !strings.ContainsAny(name, ":/$")
		if namesVariable || isURL(text) {
			targets = append(targets, Target(text))
		} else {
			err = errors.New("must be an http:// or https:// URL, env:NAME for a variable that holds one, or a list of these")
		}
	}
	return targets, err
}

func isURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

// URL resolves the target.
func (t Target) URL(getenv func(string) string) (string, error) {
	name, isVariable := strings.CutPrefix(string(t), "env:")
	if !isVariable {
		return string(t), nil
	}
	value := strings.TrimSpace(getenv(name))
	if !isURL(value) {
		return "", errors.New("its variable is unset, or is not an http:// or https:// URL")
	}
	return value, nil
}

// Post sends body once. It follows no redirect, which could drop the body and disclose the URL.
func Post(ctx context.Context, address string, body []byte) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	reply, err := client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("the server answered %d %s", reply.StatusCode, http.StatusText(reply.StatusCode))
	}
	return nil
}

func withoutURL(err error) error {
	var errno syscall.Errno
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("the server did not answer in time")
	case errors.As(err, new(*net.DNSError)):
		return errors.New("the host name could not be resolved")
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return errors.New("the server's certificate could not be verified")
	case errors.As(err, &errno):
		return errno
	}
	return errors.New("the server gave no valid answer")
}
