//go:build long && !race

package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// Shell completion starts the binary on every key press. The test binary starts more slowly, so this
// builds the real one. It is slim, because iceberg-go alone needs about 0.1 s to initialize.
func TestStartsQuickly(t *testing.T) {
	const most = 30 * time.Millisecond
	binary := filepath.Join(t.TempDir(), "clinkctl")
	build := exec.Command("go", "build", "-trimpath", "-tags", "slim", "-o", binary, "../..")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	quickest := time.Minute
	for range 200 { // on a machine that has other things to do
		start := time.Now()
		if err := exec.Command(binary, "version").Run(); err != nil {
			t.Fatal(err)
		}
		if quickest = min(quickest, time.Since(start)); quickest < most {
			return
		}
	}
	t.Errorf("clinkctl version takes %v at least, and may take %v", quickest, most)
}
