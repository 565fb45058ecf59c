//go:build linux

package compat

import (
	"strings"
	"testing"
)

// The release has found the sources of two keys changed. The finding of the key "accepted" was then accepted.
func TestFindings(t *testing.T) {
	eachRelease(t, fifth, func(t *testing.T, release string) {
		w := restore(t, release, "findings")
		status, _ := w.run(4, "status --check --json")
		if !strings.Contains(status, "changed_source") {
			t.Errorf("the open finding is gone:\n%s", status)
		}

		w.ok("run orders.yaml --key open --overwrite")
		w.ok("run orders.yaml --key accepted")
		w.ok("status --check")
	})
}
