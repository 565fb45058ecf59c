// Package location tells local paths from URLs and connection strings. A mistyped URL that is taken
// for a path would become a directory, and its password would be stored as part of the name.
package location

import (
	"encoding/hex"
	"errors"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/internal/names/template"
)

var (
	wellFormed = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)
	explicit   = regexp.MustCompile(`^(\.{0,2}/|[A-Za-z]:[/\\][^/])`) // absolute, or relative on purpose
	malformed  = regexp.MustCompile(`(?is)` + strings.Join([]string{
		`://`,                     // SASL_SSL://, jdbc:postgresql:// or a leading space
		`^[^/]+:/`,                // one slash
		`^\s*(env|jdbc):`,         // a reference where none is supported
		`^[^/]*(//[^/]*)?:.*@`,    // user:password@host, without a scheme or its colon
		`^[^/]*=[^/]*;\s*\w+\s*=`, // Server=h;Database=d
		`^\s*(host|hostaddr|dbname|user|port)\s*=[^/]*\s\w+\s*=`,
		`(^|[\s;?&])\w*(password|passwd|pwd)\s*=`,
	}, "|"))
	envWithPath     = regexp.MustCompile(`^env:\w+/`)
	secretParameter = regexp.MustCompile(`(?i)[?&](delegation|sig|[\w.-]*(password|token|signature|secret))=`)
)

var (
	errMistyped = errors.New("looks like a mistyped URL or a connection string; write SCHEME://... as in `clinkctl backends`, " +
		"or start a local path with ./")
	errSecret = errors.New("has credentials in its query, which would be stored; remove the query, and set them in options or the environment")
)

// IsURL reports whether text starts with a valid scheme and "://".
func IsURL(text string) bool { return wellFormed.MatchString(text) }

// NotPath reports whether text is a URL or connection string, however malformed. A path that starts
// with /, ./ or ../ is never one.
func NotPath(text string) bool {
	return !explicit.MatchString(text) && (malformed.MatchString(text) || secretParameter.MatchString(text))
}

// Check rejects a location of files that is a mistyped URL, or a URL with a secret in its query. The
// error does not quote text, and continues a sentence that starts with the setting's name.
func Check(text string) error {
	switch {
	case strings.HasPrefix(text, "file://") && Local(text) == text:
		return errors.New("is a file:// URL with a host name; write three slashes, as in file:///data/in, or a plain path")
	case IsURL(text) && secretParameter.MatchString(text):
		return errSecret
	case envWithPath.MatchString(text):
		return errors.New("has a path after its variable, but env:NAME takes the whole location; put the path in the variable")
	case !IsURL(text) && NotPath(text):
		return errMistyped
	}
	return nil
}

// HasCredentials reports whether a URL has a user name or password before its host. An unescaped
// password may contain slashes, so a colon counts too unless a port follows it.
func HasCredentials(url string) bool {
	_, rest, _ := strings.Cut(url, "://")
	authority, path, _ := strings.Cut(rest, "/")
	return strings.Contains(authority, "@") || strings.Contains(path, "@") && !hostAndPort.MatchString(authority)
}

var hostAndPort = regexp.MustCompile(`^(\[.*\]|[^:]*)(:\d+)?$`)

var (
	fileURL = regexp.MustCompile(`^(?i:file://(?:localhost)?)(/.*)$`)
	escape  = regexp.MustCompile(template.BracesPattern + `|%[[:xdigit:]]{2}`) // a variable may hold a date's format
)

// Local returns the path that a file:// URL of this host names, or else text.
func Local(text string) string {
	m := fileURL.FindStringSubmatch(text)
	if m == nil {
		return text
	}
	return escape.ReplaceAllStringFunc(m[1], func(part string) string {
		if b, err := hex.DecodeString(part[1:]); err == nil {
			return string(b)
		}
		return part
	})
}

// Server returns a URL's scheme and host, or "" for a local path.
func Server(address string) string {
	scheme, rest, remote := strings.Cut(address, "://")
	if remote {
		host, _, _ := strings.Cut(rest, "/")
		return scheme + "://" + host
	}
	return ""
}
