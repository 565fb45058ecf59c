// Command gotest summarizes `go test -json` output from standard input. Unlike go test, it fails
// if a test was skipped or if none ran. With -v it also prints the logs of passing tests.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

const slowSeconds = 5

// firstMessage matches the first line that a test has logged. The list of failures repeats it,
// because long output, such as a server's log, can push it out of an excerpt.
var firstMessage = regexp.MustCompile(`\n +\S+\.go:\d+: .{0,300}`)

func main() {
	if err := summarize(os.Stdout, os.Stdin, slices.Contains(os.Args, "-v")); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func summarize(w io.Writer, r io.Reader, verbose bool) error {
	output := map[string][]byte{} // of the tests and packages that have not finished
	var problems []error
	passed := 0
	for events := json.NewDecoder(r); events.More(); {
		var e struct {
			Action, Package, Test, Output string
			Elapsed                       float64
		}
		if err := events.Decode(&e); err != nil {
			return fmt.Errorf("read go test output: %w", err)
		}
		name := e.Package + " " + e.Test
		switch {
		case e.Action == "build-output":
			fmt.Fprint(w, e.Output)
		case e.Action == "output":
			output[name] = append(output[name], e.Output...)
		case e.Action == "fail", e.Action == "skip" && e.Test != "":
			problems = append(problems, fmt.Errorf("%s: %s%s", strings.ToUpper(e.Action), name, firstMessage.Find(output[name])))
			// A timeout fails the package, but its stack trace is the output of an unfinished test.
			for other, text := range output {
				if other == name || e.Test == "" && strings.HasPrefix(other, name) {
					fmt.Fprintf(w, "%s", text)
					delete(output, other)
				}
			}
		case e.Action == "pass":
			if e.Test != "" {
				passed++
			}
			if verbose && strings.Contains(string(output[name]), ".go:") {
				fmt.Fprintf(w, "%s", output[name])
			} else if e.Elapsed >= slowSeconds && !strings.Contains(e.Test, "/") {
				fmt.Fprintf(w, "%7.1f s  %s\n", e.Elapsed, name)
			}
			delete(output, name)
		}
	}
	fmt.Fprintf(w, "%d tests passed\n", passed)
	if passed == 0 && problems == nil {
		return errors.New("no test ran")
	}
	return errors.Join(problems...)
}
