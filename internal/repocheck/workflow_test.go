//go:build linux

package repocheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

// The hosted workflow names its stages, so a new one could be left out unnoticed.
func TestWorkflowRunsEachStageOnce(t *testing.T) {
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct {
				Matrix struct{ Include []struct{ Stages string } }
			}
		}
	}
	if err := yaml.Unmarshal(read(t, ".github/workflows/test.yml"), &workflow); err != nil {
		t.Fatal(err)
	}

	var listed []string
	for _, group := range workflow.Jobs["test"].Strategy.Matrix.Include {
		listed = append(listed, strings.Fields(group.Stages)...)
	}

	var defined []string
	definition := regexp.MustCompile(`(?m)^(?:default|conda):([a-z0-9-]+)\(\)`)
	for _, match := range definition.FindAllStringSubmatch(readMatches(t, "scripts/test.d/stages/*.sh"), -1) {
		defined = append(defined, match[1])
	}

	slices.Sort(listed)
	slices.Sort(defined)
	if diff := cmp.Diff(defined, listed); diff != "" || len(defined) == 0 {
		t.Errorf("the jobs of test.yml must have each stage of CI once (-defined +listed):\n%s", diff)
	}
}
