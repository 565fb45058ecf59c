package harness

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Header is the first line of a workspace's source.
const Header = "id,name\n"

// The variables that every workspace sets.
const (
	stateVariable    = "CLINKCTL_STATE"
	metadataVariable = "AWS_EC2_METADATA_DISABLED"
)

// Workspace is one test's directory, with a source (orders.csv), a state directory and a private
// environment. It changes nothing in the process, so tests can run in parallel.
type Workspace struct {
	T        *testing.T
	Dir      string
	Rows     []string          // the source's rows
	Options  map[string]string // the sink's backend options
	JobLines []string          // extra top-level lines of the job file
	Env      map[string]string // overrides the process's environment

	release string // the binary that Start runs in place of clinkctl; see Using
}

// NewWorkspace returns a workspace whose source has six rows, exported as two files of three.
func NewWorkspace(t *testing.T) *Workspace {
	t.Helper()
	w := &Workspace{T: t, Dir: t.TempDir()}
	w.Env = map[string]string{stateVariable: w.Path("state"), metadataVariable: "true"}
	w.WriteSource(6, 3, 8)
	return w
}

// Environ returns the process's environment without its CLINKCTL_ variables, overridden by Env.
func (w *Workspace) Environ() []string {
	environ := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		_, overridden := w.Env[name]
		return overridden || strings.HasPrefix(name, "CLINKCTL_")
	})
	for name, value := range w.Env {
		environ = append(environ, name+"="+value)
	}
	return environ
}

// Call runs a command in this process, with the workspace's environment.
func (w *Workspace) Call(with wiring.Wiring, args ...string) Result {
	var out, err bytes.Buffer
	with.Environ = w.Environ
	code := cli.Main(args, with, cli.Streams{Out: &out, Err: &err})
	return w.result(args, code, out.String(), err.String())
}

// Run runs a command to completion. It starts a process only for a release (see Using), or for a variable
// of Env that a connector may read from the process's own environment.
func (w *Workspace) Run(args ...string) Result {
	w.T.Helper()
	needsProcess := w.release != ""
	for name := range w.Env {
		needsProcess = needsProcess || name != stateVariable && name != metadataVariable
	}

	if needsProcess {
		return w.Wait(w.Start("clinkctl", args...))
	}
	return w.Call(production.Wiring(), args...)
}

// result checks the commands that a finished command has suggested, unless a release ran it.
func (w *Workspace) result(args []string, code int, stdout, stderr string) Result {
	if err := CheckSuggestions(stdout + stderr); err != nil && w.release == "" {
		w.T.Error(err)
	}
	return Result{w.T, args, code, stdout, stderr}
}

// Start runs a program that was registered with Main as a child process.
func (w *Workspace) Start(program string, args ...string) *Process {
	w.T.Helper()
	if program == "clinkctl" && w.release != "" {
		program = w.release
	}
	p := &Process{Cmd: exec.Command(program, args...), done: make(chan error, 1)}
	p.Cmd.Env = w.Environ()
	p.Cmd.Stdout = &p.Out
	p.Cmd.Stderr = &p.Err
	if err := p.Cmd.Start(); err != nil {
		w.T.Fatal(err)
	}
	go func() { p.done <- p.Cmd.Wait() }()
	w.T.Cleanup(func() { _ = p.Cmd.Process.Kill() }) // only a failed test leaves it running
	return p
}

// Wait waits for a process to exit.
func (w *Workspace) Wait(p *Process) Result {
	w.T.Helper()
	select {
	case err := <-p.done:
		code := 0
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			code = failed.ExitCode()
		} else if err != nil {
			w.T.Fatal(err)
		}
		return w.result(p.Cmd.Args[1:], code, p.Out.String(), p.Err.String())
	case <-time.After(Timeout):
		w.T.Fatalf("the process does not end: %s", p.Err.String())
		return Result{}
	}
}

// WriteSource writes a source of n rows of width bytes and limits the rows per output file.
func (w *Workspace) WriteSource(n, artifact, width int) {
	w.T.Helper()
	w.Rows = make([]string, n)
	for i := range w.Rows {
		row := fmt.Sprintf("%d,name-%d-", i, i)
		w.Rows[i] = row + strings.Repeat("x", max(0, width-len(row)-1)) + "\n"
	}
	w.WriteFile("orders.csv", Header+strings.Join(w.Rows, ""))
	w.JobLines = []string{fmt.Sprintf("checkpoint: {rows: %d}", artifact), "commit_wait: 0s"}
}

// Path returns the absolute path of a file in the workspace.
func (w *Workspace) Path(name string) string { return filepath.Join(w.Dir, name) }

// WriteFile writes a file in the workspace.
func (w *Workspace) WriteFile(name, text string) {
	w.T.Helper()
	if err := os.WriteFile(w.Path(name), []byte(text), 0o600); err != nil {
		w.T.Fatal(err)
	}
}

// ReadFile reads a file in the workspace.
func (w *Workspace) ReadFile(name string) string {
	w.T.Helper()
	text, err := os.ReadFile(w.Path(name))
	if err != nil {
		w.T.Fatal(err)
	}
	return string(text)
}

// RunDirs lists the run directories in the local state.
func (w *Workspace) RunDirs() []string {
	w.T.Helper()
	found, err := filepath.Glob(w.Path("state/*/*/journal"))
	if err != nil {
		w.T.Fatal(err)
	}
	for i := range found {
		found[i] = filepath.Dir(found[i])
	}
	return found
}

// State reads the journal of the only run.
func (w *Workspace) State() *runstate.State {
	w.T.Helper()
	runs := w.RunDirs()
	if len(runs) != 1 {
		w.T.Fatalf("there are %d runs: %v", len(runs), runs)
	}
	return w.StateOf(runs[0])
}

// StateOf reads the journal in a run directory.
func (w *Workspace) StateOf(dir string) *runstate.State {
	w.T.Helper()
	view, err := runstate.Read(vfs.OS(), dir)
	if err != nil {
		w.T.Fatal(err)
	}
	return view.State
}

// Token returns the ID of the only run.
func (w *Workspace) Token() string { w.T.Helper(); return string(w.State().Begun.Run) }

// ResumeCommand returns the command that resumes the only run.
func (w *Workspace) ResumeCommand() string { w.T.Helper(); return "clinkctl resume " + w.Token() }

// FirstHandle returns the first handle of the only run.
func (w *Workspace) FirstHandle() runstate.Handle {
	w.T.Helper()
	for h := range w.State().Kept() {
		return h
	}
	w.T.Fatal("the run has no artifact")
	return runstate.Handle{}
}

// AssertOutstanding checks that the only run is decided but open, with so many files to publish.
func (w *Workspace) AssertOutstanding(outstanding int) {
	w.T.Helper()
	if s := w.State(); s.Decision != runstate.Commit || s.Ended != nil || len(s.Outstanding()) != outstanding {
		w.T.Errorf("the run is decided %q, ended %v, with %d outstanding and not %d", s.Decision, s.Ended, len(s.Outstanding()), outstanding)
	}
}
