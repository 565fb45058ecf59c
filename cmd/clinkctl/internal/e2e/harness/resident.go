package harness

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/production"
)

// Starting clinkctl costs several times as much as a small command. So `exits` runs the commands of a
// script one after another in one process, its resident. They cannot run in the test's own process,
// because scripts run in parallel, each with its own directory and environment.

var (
	// needsProcesses matches the scripts whose commands have an input, open a standard stream by its
	// name, or have a time zone, which a process reads only once.
	needsProcesses = regexp.MustCompile(`(?m)^(stdin|ttyin) |/dev/(std|fd/)|^env .*\bTZ=`)

	assignment = regexp.MustCompile(`(\w+)=`)
)

// invocation is a command that a resident is asked to run.
type invocation struct {
	Args, Env []string
	Dir       string
}

// completion is a resident's reply.
type completion struct {
	Code           int
	Stdout, Stderr []byte
}

// mainResident runs the invocations on its standard input, and prints their completions.
func mainResident() {
	requests := json.NewDecoder(os.Stdin)
	for requests.More() {
		var next invocation
		if err := requests.Decode(&next); err != nil {
			log.Fatal(err)
		}

		result, err := next.run()
		if err == nil {
			err = json.NewEncoder(os.Stdout).Encode(result)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}

// run runs the command in this process, with an empty standard input.
func (next invocation) run() (completion, error) {
	os.Clearenv()
	for _, entry := range next.Env {
		name, value, _ := strings.Cut(entry, "=")
		if err := os.Setenv(name, value); err != nil {
			return completion{}, err
		}
	}
	if err := os.Chdir(next.Dir); err != nil {
		return completion{}, err
	}

	// A source command inherits these streams, so they must be files.
	stdin, input, inputErr := os.Pipe()
	messages, stderr, stderrErr := os.Pipe()
	if err := errors.Join(inputErr, stderrErr, input.Close()); err != nil {
		return completion{}, err
	}
	realStdin, realStderr := os.Stdin, os.Stderr
	os.Stdin, os.Stderr = stdin, stderr
	defer func() { os.Stdin, os.Stderr = realStdin, realStderr }()

	var out, errOut bytes.Buffer
	copied := make(chan error)
	go func() {
		_, err := io.Copy(&errOut, messages)
		copied <- err
	}()

	code := cli.Main(next.Args, production.Wiring(), cli.Streams{Out: &out, Err: stderr})
	err := errors.Join(stdin.Close(), stderr.Close(), <-copied, messages.Close())
	return completion{code, out.Bytes(), errOut.Bytes()}, err
}

type residentKey struct{}

// resident is a script's end of its resident process, which starts with the first command.
type resident struct {
	variables []string // the names of all that the script may set
	requests  *json.Encoder
	replies   *json.Decoder
	crash     lockedBuffer
}

// newResident returns nil for a script whose commands each need a process.
func newResident(script []byte, env []string) *resident {
	if needsProcesses.Match(script) {
		return nil
	}

	r := &resident{}
	for _, match := range assignment.FindAllStringSubmatch(strings.Join(env, " ")+" "+string(script), -1) {
		r.variables = append(r.variables, match[1])
	}
	slices.Sort(r.variables)
	r.variables = slices.Compact(r.variables)
	return r
}

// residentFor returns the resident that can run a program for a script, or nil.
func residentFor(ts *testscript.TestScript, program string) *resident {
	// With another PATH, the name may stand for a wrapper.
	if program != "clinkctl" || ts.Getenv("PATH") != os.Getenv("PATH") {
		return nil
	}
	return ts.Value(residentKey{}).(*resident)
}

func (r *resident) start(ts *testscript.TestScript) {
	cmd := exec.Command("clinkctl-resident")
	cmd.Env = r.environ(ts)
	cmd.Stderr = &r.crash
	requests, inErr := cmd.StdinPipe()
	replies, outErr := cmd.StdoutPipe()
	ts.Check(errors.Join(inErr, outErr, cmd.Start()))

	r.requests = json.NewEncoder(requests)
	r.replies = json.NewDecoder(replies)
	ts.Defer(func() {
		if err := errors.Join(requests.Close(), cmd.Wait()); err != nil {
			ts.Fatalf("the resident process has failed: %v\n%s", err, r.crash.String())
		}
	})
}

// environ returns the script's present environment. An empty variable counts as unset.
func (r *resident) environ(ts *testscript.TestScript) []string {
	environ := []string{"PWD=" + ts.MkAbs(".")}
	for _, name := range r.variables {
		if value := ts.Getenv(name); value != "" {
			environ = append(environ, name+"="+value)
		}
	}
	return environ
}

// run runs clinkctl with some arguments.
func (r *resident) run(ts *testscript.TestScript, args []string) (result completion) {
	if r.requests == nil {
		r.start(ts)
	}

	ts.Check(r.requests.Encode(invocation{args, r.environ(ts), ts.MkAbs(".")}))
	if err := r.replies.Decode(&result); err != nil {
		ts.Fatalf("the resident process has ended: %v\n%s", err, r.crash.String())
	}
	return result
}
