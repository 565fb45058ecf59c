//go:build integration

package local_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestSchedulingPage validates each scheduler snippet of the page and runs its command.
func TestSchedulingPage(t *testing.T) {
	commands := map[string]string{} // by snippet
	for _, s := range snippets(t, repoRoot+"docs/operations/scheduling.md") {
		if s.info == "bash" || s.info == "text" { // they need more than the example jobs, or are output
			continue
		}
		t.Run(s.info, func(t *testing.T) {
			commands[s.info] = snippetCommand(t, s)
		})
	}
	if len(commands) != 7 {
		t.Fatalf("there are %d snippets", len(commands))
	}
	delete(commands, "systemd clinkctl-nightly.timer")
	delete(commands, "systemd clinkctl-failed@.service")
	serveExampleBucket(t)
	dir := t.TempDir()
	if err := copyExamples(dir); err != nil {
		t.Fatal(err)
	}
	for info, command := range commands {
		c := exec.Command("/bin/sh", "-c", command)
		c.Dir = dir
		c.Env = append(os.Environ(), "CLINKCTL_STATE=", "HOME="+filepath.Join(dir, strings.Fields(info)[0]), "DIR="+dir)
		if out, err := c.CombinedOutput(); err != nil {
			t.Errorf("%s: %s: %v\n%s", info, command, err, out)
		}
	}
}

// snippetCommand checks a snippet, and gives the command that it runs, "" where it runs none.
func snippetCommand(t *testing.T, s snippet) string {
	kind, name, _ := strings.Cut(s.info, " ")
	switch kind {
	case "crontab":
		return crontabCommand(t, s.text)
	case "systemd":
		return unitCommand(t, name, s.text)
	case "python":
		return airflowCommand(t, s.text)
	case "yaml":
		if name == "github" && !regexp.MustCompile(`(?s)actions/setup-go@.* go install .*/cmd/clinkctl@.*run: clinkctl run`).MatchString(s.text) {
			t.Error("the workflow must install Go and clinkctl before it runs clinkctl")
		}
		return yamlCommand(t, s.text)
	}
	t.Fatalf("nothing here knows %q", s.info)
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

// unitCommand lets systemd check a unit, which is in configs/systemd too, and gives what it starts.
func unitCommand(t *testing.T, name, text string) string {
	if file, err := os.ReadFile("../../../../../configs/systemd/" + name); err != nil || string(file) != text {
		t.Errorf("configs/systemd/%s is not what the page has (%v)", name, err)
	}
	dir := t.TempDir()
	units := map[string]string{"clinkctl-failed@.service": "[Service]\nExecStart=/bin/true\n", "clinkctl-nightly.service": "[Service]\nExecStart=/bin/true\n"}
	units[name] = text
	for file, text := range units {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := exec.Command("systemd-analyze", "verify", "--man=no", filepath.Join(dir, name))
	c.Env = append(os.Environ(), "SYSTEMD_UNIT_PATH="+dir+":")
	if out, err := c.CombinedOutput(); err != nil || bytes.Contains(out, []byte(name)) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	m := regexp.MustCompile(`(?m)^ExecStart=/bin/sh -c '(.*)'$`).FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	return strings.NewReplacer("%%", "%", "$$", "$").Replace(m[1])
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

// yamlCommand returns the string in a YAML document that runs clinkctl.
func yamlCommand(t *testing.T, text string) (command string) {
	var tree any
	if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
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
		t.Error("it runs no clinkctl")
	}
	return command
}
