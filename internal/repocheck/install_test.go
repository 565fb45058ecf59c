package repocheck

import (
	"encoding/json"
	"os/exec"
	"testing"
)

// go install MODULE@VERSION rejects a module that has either directive.
func TestModuleHasNoReplaceOrExclude(t *testing.T) {
	read(t, "go.mod") // the test cache cannot see what a child process reads
	out, err := exec.Command("go", "mod", "edit", "-json").Output()
	if err != nil {
		t.Fatal(err)
	}
	var mod struct{ Require, Replace, Exclude []any }
	if err := json.Unmarshal(out, &mod); err != nil || len(mod.Require) == 0 {
		t.Fatalf("got %.200s, %v", out, err)
	}
	if directives := append(mod.Replace, mod.Exclude...); len(directives) > 0 {
		t.Errorf("go.mod replaces or excludes %v, which breaks go install; remove the directives", directives)
	}
}
