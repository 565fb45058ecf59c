// Package compat tests the current binary against what the releases stored and offered.
//
// Each directory in testdata was written by the release that it is named after. Additions and
// changes of wording pass; a failure means that an upgrade would break a user, so fix the code
// rather than the test data. To add a case, extend the tables and run scripts/compat-fixtures, which
// builds the releases and records what is missing.
//
// Data on servers is covered by upgrade_test.go in the end-to-end suites.
package compat

import (
	_ "embed"
	"slices"
	"strings"
)

//go:embed releases.txt
var releases string

// Releases returns the released commits, oldest first.
func Releases() []string { return strings.Fields(releases) }

// Since returns the given release and the later ones.
func Since(release string) []string {
	all := Releases()
	return all[slices.Index(all, release):]
}
