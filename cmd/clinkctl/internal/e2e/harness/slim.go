//go:build !slim && !integration && !long

package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
)

// MainSlim is Main for a suite that starts thousands of processes, none of which needs the full
// build. That build starts so slowly that a plain `go test` would time out, so the programs come
// from a slim build of the same test binary.
func MainSlim(m *testing.M, programs map[string]func()) {
	all := allPrograms(programs)
	testscript.Main(slimSuite{m, all}, all)
}

// slimSuite runs tests with a slim build of their programs first on the PATH.
type slimSuite struct {
	tests    *testing.M
	programs map[string]func()
}

func (s slimSuite) Run() int {
	dir, err := os.MkdirTemp("", "clinkctl-slim-")
	if err == nil {
		defer os.RemoveAll(dir)
		err = s.install(dir)
	}
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "install the slim programs:", err)
		return 1
	}

	return s.tests.Run()
}

func (s slimSuite) install(dir string) error {
	binary := filepath.Join(dir, "slim.test")
	build := exec.Command("go", "test", "-c", "-vet=off", "-tags=slim", "-ldflags=-s -w", "-o", binary)
	if output, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, output)
	}

	// A test binary runs the program whose name it is started under.
	for name := range s.programs {
		if err := os.Link(binary, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return os.Setenv("PATH", dir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}
