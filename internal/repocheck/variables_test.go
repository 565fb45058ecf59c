package repocheck

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestBinaryReadsNoTestVariable(t *testing.T) {
	const ownDirectories = `{{if and .Module .Module.Main}}{{.Dir}}{{end}}`
	listing, err := exec.Command("go", "list", "-deps", "-f", ownDirectories, "./cmd/clinkctl").Output()
	if err != nil {
		t.Fatal(err)
	}

	variable := regexp.MustCompile(`"CLINKCTL_TEST_\w+`)
	checked := 0
	for dir := range strings.Lines(string(listing)) {
		names, err := filepath.Glob(filepath.Join(strings.TrimSpace(dir), "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			checked++
			if found := variable.Find(read(t, name)); found != nil {
				t.Errorf("%s names the variable %s; use a setting, or the wiring of a test program", name, found[1:])
			}
		}
	}
	if checked == 0 {
		t.Error("the binary has no source files")
	}
}
