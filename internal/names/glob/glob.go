// Package glob matches source paths. Unlike a shell, it treats names that start with "." or "_" as
// hidden, as query engines do: no wildcard matches them.
package glob

import (
	"errors"
	"path"
	"slices"
	"strings"
)

// Recursive is the path segment that matches any number of directories. At the end of a pattern it
// matches every file below.
const Recursive = "**"

// Manifests is the one pattern that matches hidden names: those of the manifests of exports.
const Manifests = "_manifest-*.json"

// ErrDirectory reports that a path names a directory where a file was expected.
var ErrDirectory = errors.New("is a directory")

// HasWildcard reports whether a path or segment is a pattern.
func HasWildcard(pattern string) bool { return strings.ContainsAny(pattern, `*?[\`) }

// IsRecursive reports whether a pattern has a ** segment.
func IsRecursive(pattern string) bool { return slices.Contains(strings.Split(pattern, "/"), Recursive) }

var escaper = strings.NewReplacer(`*`, `\*`, `?`, `\?`, `[`, `\[`, `\`, `\\`)

// Escape returns the pattern that matches only name.
func Escape(name string) string { return escaper.Replace(name) }

// Below returns the pattern for all files under a directory.
func Below(dir string) string { return Escape(strings.TrimSuffix(dir, "/")) + "/" + Recursive }

// CutLiteral splits an absolute pattern after the longest of the literal directories that it starts
// with, escaped or not. Only rest is a pattern. dir is "/" if there is no such directory.
func CutLiteral(pattern string, literal []string) (dir, rest string) {
	dir, rest = "/", strings.TrimPrefix(pattern, "/")
	for _, candidate := range literal {
		for _, prefix := range []string{candidate, Escape(candidate)} {
			if after, ok := strings.CutPrefix(pattern+"/", prefix+"/"); ok && len(candidate) > len(dir) {
				dir, rest = candidate, strings.TrimSuffix(after, "/")
			}
		}
	}
	return dir, rest
}

// Segments splits a pattern at slashes and rewrites a final ** as **/*.
func Segments(pattern string) []string {
	segments := strings.Split(pattern, "/")
	if segments[len(segments)-1] == Recursive {
		return append(segments, "*")
	}
	return segments
}

// MatchSegment matches one name. As in Spark, ** also enters a partition directory such as _day=1.
func MatchSegment(segment, name string) bool {
	if !HasWildcard(segment) {
		return segment == name
	}
	if segment == Escape(name) { // it names the file, even a hidden one
		return true
	}
	if name == "" || name[0] == '.' || name[0] == '_' && segment != Manifests && (segment != Recursive || !strings.Contains(name, "=")) {
		return false
	}
	ok, _ := path.Match(segment, name) // a malformed pattern matches nothing
	return ok
}

// Match reports whether a slash-separated path matches a pattern.
func Match(pattern, name string) bool { return (*Search)(nil).Match(pattern, name) }

// Root returns the part of a source's path before the first segment with a wildcard.
func Root(pattern string) string {
	if i := strings.IndexAny(pattern, `*?[`); i >= 0 {
		pattern = pattern[:max(strings.LastIndexByte(pattern[:i], '/'), 0)]
	}
	return strings.TrimSuffix(pattern, "/")
}
