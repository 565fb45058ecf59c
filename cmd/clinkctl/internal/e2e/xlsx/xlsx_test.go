//go:build integration

// Package xlsx_test reads workbooks that other programs write during the test, and has them read ours.
package xlsx_test

import (
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func TestMain(m *testing.M) { harness.Main(m, nil) }

func TestWorkbooks(t *testing.T) { runScripts(t, "testdata") }

func runScripts(t *testing.T, dir string) {
	harness.RunScripts(t, testscript.Params{Dir: dir, Setup: func(env *testscript.Env) error {
		data, err := filepath.Abs("testdata")
		env.Setenv("DATA", data)
		return err
	}})
}
