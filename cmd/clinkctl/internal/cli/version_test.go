//go:build long && !race

package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
)

// Shell completion starts the binary on every key press. The test binary starts more slowly, so this
// builds the real one. It is slim, because iceberg-go alone needs about 0.1 s to initialize.
func TestStartsQuickly(t *testing.T) {
	const most = 45_000 // allocations, which unlike time do not depend on the machine
	binary := filepath.Join(t.TempDir(), "clinkctl")
	build := exec.Command("go", "build", "-trimpath", "-tags", "slim", "-o", binary, "../..")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	version := exec.Command(binary, "version")
	version.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := version.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}

	total := 0
	for _, match := range regexp.MustCompile(`(\d+) allocs`).FindAllSubmatch(trace, -1) {
		allocations, _ := strconv.Atoi(string(match[1]))
		total += allocations
	}
	if total == 0 || total > most {
		t.Errorf("initializing the packages makes %d allocations, want 1 to %d:\n%s", total, most, trace)
	}
}
