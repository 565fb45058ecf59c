package harness

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/runstate"
)

// RunScripts runs the .txtar scripts in p.Dir or p.Files with the commands in this file and those
// in p.Cmds. Each script starts in its own directory, which holds its state, $CLINKCTL_STATE.
func RunScripts(t *testing.T, p testscript.Params) {
	cmds := map[string]func(*testscript.TestScript, bool, []string){
		"exits": cmdExits, "start": cmdStart, "signal": cmdSignal, "await": cmdAwait, "says": cmdSays, "ended": cmdEnded,
		"run-token": cmdRunToken, "flip": cmdFlip, "truncate": cmdTruncate, "no-escapes": cmdNoEscapes, "last-line": cmdLastLine,
		"tree": cmdTree, "rows": cmdRows, "sqlite": cmdSQLite, "offer": cmdOffer,
	}
	maps.Copy(cmds, p.Cmds)
	// On some file systems, creating a file is slow after many deletions. So the scripts' directories
	// are removed together.
	p.WorkdirRoot = t.TempDir()

	setup := p.Setup
	p.Cmds, p.RequireExplicitExec, p.RequireUniqueNames = cmds, true, true
	p.Setup = func(env *testscript.Env) error {
		env.Setenv("CLINKCTL_STATE", filepath.Join(env.WorkDir, "state"))
		env.Setenv("AWS_EC2_METADATA_DISABLED", "true")
		env.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0") // or the race detector delays every exit by a second
		env.Setenv("GOGC", "400")                                      // as the real binary sets it for its start
		env.Values[processKey{}] = map[string]*Process{}
		if setup != nil {
			if err := setup(env); err != nil {
				return err
			}
		}

		script, err := os.ReadFile(scriptFile(p, env))
		env.Values[residentKey{}] = newResident(script, env.Vars)
		return err
	}
	testscript.Run(t, p)
}

// scriptFile returns the path of the script that is being set up.
func scriptFile(p testscript.Params, env *testscript.Env) string {
	name := strings.TrimPrefix(filepath.Base(env.WorkDir), "script-") + ".txtar"
	for _, file := range p.Files {
		if filepath.Base(file) == name {
			return file
		}
	}
	return filepath.Join(p.Dir, name)
}

// Timeout bounds every wait for an expected event. It only ends a test that hangs, so it is far
// longer than a busy machine needs.
const Timeout = 3 * time.Minute

// cmdExits runs a command and checks its exit code, or "kill" for SIGKILL: exits 64 clinkctl
// run. Unlike exec, it need not start a process for clinkctl; see resident.go.
func cmdExits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND ...")
	}
	printed, told := runExpecting(ts, args[0], args[1], args[2:])
	ts.Check(CheckSuggestions(printed + told))
	if (args[0] == "3" || args[0] == "4") && !strings.Contains(told, "next: clinkctl ") && !strings.Contains(told, "see: clinkctl ") && !strings.Contains(told, `"command":"clinkctl `) {
		ts.Fatalf("exit code %s without a suggested command", args[0])
	}
	if args[0] != "0" && args[0] != "kill" && told == "" {
		ts.Fatalf("exit code %s without an error message", args[0])
	}
}

// runExpecting runs a program, checks its exit code as CheckExit does, and returns its output.
func runExpecting(ts *testscript.TestScript, want, program string, args []string) (stdout, stderr string) {
	r := residentFor(ts, program)
	if r == nil || want == "kill" {
		CheckExit(ts, ts.Exec(program, args...), want)
		return ts.ReadFile("stdout"), ts.ReadFile("stderr")
	}

	result := r.run(ts, args)
	_, _ = ts.Stdout().Write(result.Stdout) // a buffer
	_, _ = ts.Stderr().Write(result.Stderr)
	if got := strconv.Itoa(result.Code); got != want {
		ts.Fatalf("exit code %s, want %s", got, want)
	}
	return string(result.Stdout), string(result.Stderr)
}

// cmdOffer stores the command that follows a text on a line of stderr in a variable, for sh -c:
// offer COMMAND 'for a correction'.
func cmdOffer(ts *testscript.TestScript, _ bool, args []string) {
	m := regexp.MustCompile(regexp.QuoteMeta(args[1]) + "[^`\n]*`(clinkctl [^`]*)`").FindStringSubmatch(ts.ReadFile("stderr"))
	if m == nil {
		ts.Fatalf("no command follows %q", args[1])
	}
	ts.Setenv(args[0], m[1])
}

// CheckExit fails the script unless err stands for the exit code want, or for SIGKILL ("kill").
func CheckExit(ts *testscript.TestScript, err error, want string) {
	got := "0"
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		got = strconv.Itoa(failed.ExitCode())
		if status, ok := failed.Sys().(syscall.WaitStatus); ok && status.Signal() == syscall.SIGKILL {
			got = "kill"
		}
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if got != want {
		ts.Fatalf("exit code %s, want %s", got, want)
	}
}

type processKey struct{}

// Process is a command that runs in the background.
type Process struct {
	Cmd      *exec.Cmd
	Out, Err lockedBuffer
	done     chan error
}

// lockedBuffer is a buffer that is safe for concurrent use.
type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func processes(ts *testscript.TestScript) map[string]*Process {
	return ts.Value(processKey{}).(map[string]*Process)
}

// cmdStart starts a background command: start NAME COMMAND ...
func cmdStart(ts *testscript.TestScript, _ bool, args []string) {
	path, err := exec.LookPath(args[1])
	if err != nil {
		path = filepath.Join(strings.Split(ts.Getenv("PATH"), string(os.PathListSeparator))[0], args[1])
	}
	p := &Process{Cmd: exec.Command(path, args[2:]...), done: make(chan error, 1)}
	p.Cmd.Dir = ts.MkAbs(".")
	for _, name := range []string{"PATH", "HOME", "CLINKCTL_STATE", "WORLD", "FAULTS", "BEAT", "TMPDIR", "GORACE", "AWS_EC2_METADATA_DISABLED"} {
		p.Cmd.Env = append(p.Cmd.Env, name+"="+ts.Getenv(name))
	}
	p.Cmd.Stdout, p.Cmd.Stderr = &p.Out, &p.Err
	ts.Check(p.Cmd.Start())
	go func() { p.done <- p.Cmd.Wait() }()
	processes(ts)[args[0]] = p
	ts.Defer(func() { _ = p.Cmd.Process.Kill() }) // only a failed script leaves it running
}

// cmdSignal sends a signal: signal NAME TERM.
func cmdSignal(ts *testscript.TestScript, _ bool, args []string) {
	signals := map[string]os.Signal{"TERM": syscall.SIGTERM, "INT": syscall.SIGINT, "KILL": syscall.SIGKILL}
	ts.Check(processes(ts)[args[0]].Cmd.Process.Signal(signals[args[1]]))
}

// cmdEnded waits for a background command, checks its exit code and prints its output: ended
// NAME 3.
func cmdEnded(ts *testscript.TestScript, _ bool, args []string) {
	p := processes(ts)[args[0]]
	select {
	case err := <-p.done:
		_, _ = io.WriteString(ts.Stdout(), p.Out.String())
		_, _ = io.WriteString(ts.Stderr(), p.Err.String())
		CheckExit(ts, err, args[1])
	case <-time.After(Timeout):
		ts.Fatalf("%s did not exit", args[0])
	}
}

// cmdAwait waits until a file matches a glob.
func cmdAwait(ts *testscript.TestScript, _ bool, args []string) {
	await(ts, args[0], func() bool {
		names, err := filepath.Glob(ts.MkAbs(args[0]))
		return err == nil && len(names) > 0
	})
}

// cmdSays waits until a background command has printed a string: says NAME 'stopping'.
func cmdSays(ts *testscript.TestScript, _ bool, args []string) {
	p := processes(ts)[args[0]]
	await(ts, args[1], func() bool { return strings.Contains(p.Out.String()+p.Err.String(), args[1]) })
}

func await(ts *testscript.TestScript, what string, there func() bool) {
	for start := time.Now(); time.Since(start) < Timeout; time.Sleep(2 * time.Millisecond) {
		if there() {
			return
		}
	}
	ts.Fatalf("timed out waiting for %s", what)
}

// cmdRunToken stores the ID of a job's only or N-th run in a variable: run-token RUN orders [2].
func cmdRunToken(ts *testscript.TestScript, _ bool, args []string) {
	entries, err := os.ReadDir(filepath.Join(ts.Getenv("CLINKCTL_STATE"), args[1]))
	ts.Check(err)
	var tokens []string
	for _, e := range entries {
		if _, err := runstate.ParseToken(e.Name()); err == nil {
			tokens = append(tokens, e.Name())
		}
	}
	n := 1
	if len(args) > 2 {
		n, err = strconv.Atoi(args[2])
		ts.Check(err)
	} else if len(tokens) != 1 {
		ts.Fatalf("there are %d runs", len(tokens))
	}
	if len(tokens) < n {
		ts.Fatalf("there are %d runs", len(tokens))
	}
	ts.Setenv(args[0], tokens[n-1])
}

// cmdFlip changes one byte of a file: flip FILE OFFSET.
func cmdFlip(ts *testscript.TestScript, _ bool, args []string) {
	data, err := os.ReadFile(ts.MkAbs(args[0]))
	ts.Check(err)
	at, err := strconv.Atoi(args[1])
	ts.Check(err)
	data[at] ^= 1
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), data, 0o644))
}

// cmdTruncate takes bytes from the end of a file: truncate FILE BYTES.
func cmdTruncate(ts *testscript.TestScript, _ bool, args []string) {
	info, err := os.Stat(ts.MkAbs(args[0]))
	ts.Check(err)
	n, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	ts.Check(os.Truncate(ts.MkAbs(args[0]), info.Size()-n))
}

// cmdNoEscapes checks that a file is not empty and has no control characters except newlines and
// tabs.
func cmdNoEscapes(ts *testscript.TestScript, _ bool, args []string) {
	data, err := os.ReadFile(ts.MkAbs(args[0]))
	ts.Check(err)
	if len(data) == 0 {
		ts.Fatalf("%s is empty", args[0])
	}
	for i, c := range data {
		if c < ' ' && c != '\n' && c != '\t' || c == 0x7f {
			ts.Fatalf("byte %d is %#x: %q", i, c, data[max(0, i-20):min(len(data), i+20)])
		}
	}
}

// cmdLastLine checks the last line of stdout or stderr: last-line stderr 'next: clinkctl resume ...'.
func cmdLastLine(ts *testscript.TestScript, _ bool, args []string) {
	lines := strings.Split(strings.TrimRight(ts.ReadFile(args[0]), "\n"), "\n")
	if got := lines[len(lines)-1]; got != args[1] {
		ts.Fatalf("the last line is %q and not %q", got, args[1])
	}
}

// cmdTree prints every file and directory in the script's work directory.
func cmdTree(ts *testscript.TestScript, _ bool, args []string) {
	var names []string
	root := ts.MkAbs(".")
	ts.Check(filepath.Walk(root, func(path string, info os.FileInfo, err error) error {
		name, _ := filepath.Rel(root, path)
		if name != "." && name != ".tmp" && !strings.HasPrefix(name, ".tmp/") {
			names = append(names, name)
		}
		return err
	}))
	_, err := fmt.Fprintln(ts.Stdout(), strings.Join(names, "\n"))
	ts.Check(err)
}

// cmdRows checks the total number of data rows in a directory's output files: rows out 4.
func cmdRows(ts *testscript.TestScript, _ bool, args []string) {
	names, err := filepath.Glob(filepath.Join(ts.MkAbs(args[0]), "sub*"))
	ts.Check(err)
	n := 0
	for _, name := range names {
		data, err := os.ReadFile(name)
		ts.Check(err)
		n += bytes.Count(data, []byte("\n"))
		if filepath.Ext(name) == ".csv" {
			n--
		}
	}
	if strconv.Itoa(n) != args[1] {
		ts.Fatalf("%d rows in %d files, want %s", n, len(names), args[1])
	}
}
