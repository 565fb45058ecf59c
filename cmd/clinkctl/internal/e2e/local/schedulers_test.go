//go:build integration

package local_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestSchedulingPage runs the export command of each scheduler's example twice. Only the first may
// export. For the examples without a disk, the second has a new home directory.
func TestSchedulingPage(t *testing.T) {
	for _, example := range []struct {
		name, command string
		diskless      bool
	}{
		{"cron", strings.Replace(crontabCommand(t, schedulingSnippet(t, "crontab")), " --quiet", "", 1), false},
		{"systemd", unitCommand(t), false},
		{"airflow", airflowCommand(t, schedulingSnippet(t, "python")), false},
		{"github", yamlCommand(t, workflowFile), true},
		{"kubernetes", yamlCommand(t, "configs/kubernetes/orders.yml"), true},
	} {
		t.Run(example.name, func(t *testing.T) {
			sh, command := schedulerShell(t), "unset CLINKCTL_STATE; DIR=$PWD\n"+example.command
			if example.diskless {
				sh(uploadSource)
				command = `HOME=$(mktemp -d -p "$PWD"); ` + command
			}
			for _, want := range []string{"[0-9]: exported 20 rows", "nothing to do| 0 committed, 7 already"} {
				if out := sh(command); !regexp.MustCompile(want).MatchString(out) {
					t.Errorf("want %q in:\n%s", want, out)
				}
			}
		})
	}
}

// TestSchedulingPageRetries checks which failures the workflow retries, and its exit code.
func TestSchedulingPageRetries(t *testing.T) {
	for _, c := range []struct{ name, before, onSleep, want string }{
		{"late source", "", `[ $1 != 0 ] || return 0; ` + uploadSource, "2 attempts, exit 0"},
		{"missing source", "", ":", "4 attempts, exit 1"},
		{"invalid job", "echo 'unknown: 1' >>orders.yaml", ":", "1 attempts, exit 64"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sh := schedulerShell(t)
			t.Setenv("STEP", "sleep() { echo >>attempts; "+c.onSleep+"; }\n"+yamlCommand(t, workflowFile))
			out := sh(c.before + `
				code=0; CLINKCTL_STATE= bash -ec "$STEP" || code=$?
				echo "$(wc -l <attempts) attempts, exit $code"`)
			if !strings.Contains(out, c.want) {
				t.Errorf("want %q in:\n%s", c.want, out)
			}
		})
	}
}

const (
	workflowFile = "configs/github/orders.yml"

	// uploadSource creates the source of the page's job, for the last week and in case midnight passes.
	uploadSource = `clinkctl run --quiet --state upload --keys '{date-7}..{date}' ` +
		`--from configs/data/daily/2026-11-30.csv --format csv --to 's3://lake/incoming/{key}'`
)

// schedulerShell is exampleShell with the page's job in orders.yaml.
func schedulerShell(t *testing.T) func(script string) string {
	sh := exampleShell(t)
	t.Setenv("KEY", "")
	t.Setenv("JOB", schedulingSnippet(t, "yaml job"))
	sh(`printf %s "$JOB" >orders.yaml`)
	return sh
}

// schedulingSnippet returns the first code block with the given info string after the page's heading
// "Scheduling".
func schedulingSnippet(t *testing.T, info string) string {
	p := readPage(t, "docs/nightly.md")
	before, _, _ := strings.Cut(p.text, "\n## Scheduling\n")
	headingLine := strings.Count(before, "\n")

	for _, s := range p.snippets {
		if s.info == info && s.line > headingLine {
			return s.text
		}
	}
	t.Fatalf("the page has no %q block", info)
	return ""
}

// crontabCommand gives the first line's command. All lines are in configs/crontab, which TestJobs runs.
func crontabCommand(t *testing.T, text string) string {
	table, err := os.ReadFile("../../../../../configs/crontab")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for _, line := range lines {
		if !slices.Contains(strings.Split(string(table), "\n"), line) {
			t.Errorf("configs/crontab has no line %s", line)
		}
	}
	command, err := cronCommand(lines[0])
	if err != nil {
		t.Fatal(err)
	}
	return command
}

// unitCommand has systemd check the units, and returns the command that the service starts.
func unitCommand(t *testing.T) string {
	dir, err := filepath.Abs(repoRoot + "configs/systemd")
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("systemd-analyze", "verify", "--man=no", "clinkctl-nightly.service", "clinkctl-nightly.timer", "clinkctl-failed@x.service")
	c.Env = append(os.Environ(), "SYSTEMD_UNIT_PATH="+dir+":")
	if out, err := c.CombinedOutput(); err != nil || strings.Contains(string(out), "clinkctl") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	text, err := os.ReadFile(dir + "/clinkctl-nightly.service")
	m := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindSubmatch(text)
	if m == nil {
		t.Fatalf("the service has no ExecStart (%v)", err)
	}
	return string(m[1])
}

// airflowStub records what a DAG would run.
const airflowStub = `
import sys, types

class DAG:
    def __init__(self, name, **kw): pass
    def __enter__(self): return self
    def __exit__(self, *_): pass

def BashOperator(task_id, bash_command, cwd, retries, retry_delay):
    print(bash_command.replace("{{ ds }}", "2026-11-30"))

for name, has in {"airflow": {"DAG": DAG}, "airflow.operators": {}, "airflow.operators.bash": {"BashOperator": BashOperator}}.items():
    sys.modules[name] = types.ModuleType(name)
    vars(sys.modules[name]).update(has)
exec(sys.stdin.read())
`

func airflowCommand(t *testing.T, text string) string {
	c := exec.Command("python3", "-c", airflowStub)
	c.Stdin = strings.NewReader(text)
	out, err := c.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return strings.TrimSpace(string(out))
}

// yamlCommand returns the string in a YAML file that runs clinkctl.
func yamlCommand(t *testing.T, name string) (command string) {
	text, err := os.ReadFile(repoRoot + name)
	if err != nil {
		t.Fatal(err)
	}
	var tree any
	if err := yaml.Unmarshal(text, &tree); err != nil {
		t.Fatal(err)
	}
	var walk func(v any)
	walk = func(v any) {
		switch v := v.(type) {
		case map[string]any:
			for _, x := range v {
				walk(x)
			}
		case []any:
			for _, x := range v {
				walk(x)
			}
		case string:
			if strings.Contains(v, "clinkctl run") {
				command = v
			}
		}
	}
	walk(tree)
	if command == "" {
		t.Fatalf("%s does not run clinkctl", name)
	}
	return command
}
