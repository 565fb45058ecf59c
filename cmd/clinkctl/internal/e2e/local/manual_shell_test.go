package local_test

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/creack/pty"
)

const (
	// documentedHome stands for the reader's working and home directory in the manual's output.
	documentedHome = "/home/etl"

	// endOfCommand starts the line with a command's exit code, which follows its output.
	endOfCommand = "end of command: "
)

// readerEnvironment selects the default state directory, and output that needs no interaction.
var readerEnvironment = []string{
	"CLINKCTL_STATE=", "XDG_STATE_HOME=", "STATE_DIRECTORY=",
	"CLINKCTL_PROGRESS=none", "PAGER=cat", "TERM=xterm", "LC_ALL=C.UTF-8", "TZ=UTC",
}

// terminalControl matches colours, and the carriage returns that a terminal adds.
var terminalControl = regexp.MustCompile("\x1b\\[[0-9;]*[mK]|\r")

// readerShell is the shell of someone who follows a page. Like theirs, it writes to a terminal, and
// keeps its variables and working directory from one command to the next.
type readerShell struct {
	input    io.Writer
	output   *bufio.Reader
	file     string   // holds the current command
	lastCode int      // of the previous command, for $?
	aliases  []string // pairs of an actual path or address, and the one that the manual shows
}

// newReaderShell starts a shell in a fresh home directory that has a copy of configs/.
func newReaderShell(t *testing.T) *readerShell {
	serveExampleBucket(t)
	home, err := filepath.EvalSymlinks(t.TempDir())
	if err == nil {
		err = os.CopyFS(filepath.Join(home, "configs"), os.DirFS(repoRoot+"configs"))
	}
	if err != nil {
		t.Fatal(err)
	}

	screen, terminal, err := pty.Open()
	if err == nil {
		err = pty.Setsize(screen, &pty.Winsize{Cols: 120, Rows: 50})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close() // so that reading the screen ends with the shell

	cmd := exec.Command("bash", "-o", "pipefail")
	cmd.Dir = home
	cmd.Env = append(append(cmd.Environ(), readerEnvironment...), "HOME="+home)
	cmd.Stdout = terminal
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Wait() // run has reported any failure
		_ = screen.Close()
	})

	return &readerShell{
		input:   input,
		output:  bufio.NewReader(screen),
		file:    filepath.Join(t.TempDir(), "command"),
		aliases: []string{home, documentedHome},
	}
}

// run runs a command, and returns its exit code and what it has written to stdout and stderr.
func (s *readerShell) run(t *testing.T, command string) (output string, code int) {
	t.Helper()
	if err := os.WriteFile(s.file, []byte(command+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := fmt.Fprintf(s.input, "(exit %d); . '%s' </dev/null 2>&1; printf '\\n%s%%d\\n' $?\n", s.lastCode, s.file, endOfCommand)
	if err != nil {
		t.Fatal(err)
	}

	var printed strings.Builder
	for {
		line, err := s.output.ReadString('\n')
		if err != nil {
			return printed.String(), 1 // the shell has exited, as it does when a script fails
		}

		line = terminalControl.ReplaceAllString(line, "")
		if number, isEnd := strings.CutPrefix(line, endOfCommand); isEnd {
			s.lastCode, err = strconv.Atoi(strings.TrimSpace(number))
			if err != nil {
				t.Fatal(err)
			}
			return withOneNewline(strings.NewReplacer(s.aliases...).Replace(printed.String())), s.lastCode
		}
		printed.WriteString(line)
	}
}

// runScript runs several commands, all of which must succeed.
func (s *readerShell) runScript(t *testing.T, script string) (output string, code int) {
	t.Helper()
	return s.run(t, "set -ex\n"+script+"set +ex")
}
