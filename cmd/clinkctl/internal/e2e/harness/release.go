package harness

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/compat"
)

// Release is a released binary.
type Release struct{ Commit, Path string }

// Build selects the connectors of a released binary.
type Build string

// Prefer Slim, which compiles faster.
const (
	Slim Build = "slim"
	Full Build = ""
)

// The commits of the releases that can export to servers.
const (
	Version020 = "641c604"
	Version030 = "b5b4660e"
	Version040 = "f522b220"
	Version050 = "828b0d27"
	Version060 = "e24d2568"
	Version070 = "8449557f"
)

// EachRelease runs a test for each release that can export to servers. The binaries are built from
// the Git history on first use, and cached. If Brief, it uses only the latest release.
func EachRelease(t *testing.T, build Build, test func(*testing.T, Release)) {
	EachReleaseSince(t, Version020, build, test)
}

// EachReleaseSince is EachRelease for a feature that the given release introduced.
func EachReleaseSince(t *testing.T, commit string, build Build, test func(*testing.T, Release)) {
	runReleases(t, compat.Since(commit), build, test)
}

// OnlyRelease is EachRelease for behaviour that only the given release has.
func OnlyRelease(t *testing.T, commit string, build Build, test func(*testing.T, Release)) {
	runReleases(t, []string{commit}, build, test)
}

func runReleases(t *testing.T, commits []string, build Build, test func(*testing.T, Release)) {
	all := compat.Releases()
	latest := all[len(all)-1]
	if Brief() && slices.Contains(commits, latest) {
		commits = []string{latest}
	}

	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) {
			if Brief() && commit != latest {
				t.Skip("needs an earlier release; list this test in scripts/test.d/release-only.txt")
			}

			var stderr strings.Builder
			cmd := exec.Command("../../../../../scripts/compat-binary", commit, string(build))
			cmd.Stderr = &stderr
			path, err := cmd.Output()
			if err != nil {
				t.Fatalf("build release %s: %v\n%s", commit, err, &stderr)
			}
			test(t, Release{commit, strings.TrimSpace(string(path))})
		})
	}
}

// Using calls steps, during which Start runs the release in place of clinkctl. Call is not affected.
func (w *Workspace) Using(r Release, steps func()) {
	w.release = r.Path
	defer func() { w.release = "" }()
	steps()
}
