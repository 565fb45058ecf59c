package life_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/cli"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	local "github.com/clinkctl/clinkctl/stage/file"
)

// result is what a command printed.
type result struct {
	Code int `json:"-"`
	Runs []struct {
		Run   string
		Ended time.Time
	}
	text string
}

func (l *life) state() string { return l.path("state%d", l.host) }

// environment returns the variables of the next command. The IDs of directories depend only on the life.
func (l *life) environment() []string {
	l.commands++
	return append(os.Environ(), "CLINKCTL_STATE="+l.state(), "CLINKCTL_PROGRESS=none", fmt.Sprintf("LIFE_SEED=%d-%d", l.IDs, l.commands))
}

func seeded(environ []string) wiring.Wiring {
	var seed [32]byte
	copy(seed[:], environ[slices.IndexFunc(environ, func(v string) bool { return strings.HasPrefix(v, "LIFE_SEED=") })])
	w := harness.Wiring(local.Backend(vfs.OS(), stage.Locked(rand.NewChaCha8(seed))))
	w.Environ = func() []string { return environ }
	return w
}

// call runs a command in this process.
func (l *life) call(args ...string) (r result) {
	var out, errs bytes.Buffer
	if args[0] == "status" {
		args = append(args, "--json")
	}
	r.Code = cli.Main(args, seeded(l.environment()), cli.Streams{Out: &out, Err: &errs})
	if args[0] == "status" {
		l.must(json.Unmarshal(out.Bytes(), &r))
		out.Reset()
	}
	r.text = out.String() + errs.String()
	l.log(args, r.Code, r.text)
	l.must(harness.CheckSuggestions(r.text))
	if args[0] == "run" {
		r.Code = l.judgeFindings(r)
	}
	return r
}

var noise = regexp.MustCompile(`(?m)^(.*level=(DEBUG|INFO).*|  (to|guarantee:) .*|.*filtered out|.*tmpfs.*|.*\(overlay\).*)\n|time=\S+ level=`)

func (l *life) log(args []string, code int, text string) {
	l.t.Log(strings.ReplaceAll(fmt.Sprintf("host %d: %s: exit %d\n%s", l.host, strings.Join(args, " "), code, noise.ReplaceAllString(text, "")), l.dir, ""))
}

func (l *life) execute(program string, environ []string, args ...string) {
	cmd := exec.Command(program, args...)
	cmd.Env = append(l.environment(), environ...)
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		l.must(err)
	}
	l.log(append(append(environ, program), args...), cmd.ProcessState.ExitCode(), string(text))
}

// kill runs a command that dies at its nth durable step, if it has that many.
func (l *life) kill(n int, args ...string) {
	l.execute("clinkctl-mortal", []string{fmt.Sprint("LIFE_KILL=", n+1)}, append(args, "--events", "-")...)
}

// mainMortal is clinkctl with a SIGKILL after the journal record, note or publication number $LIFE_KILL,
// or after the first event that contains $LIFE_KILL_AT.
func mainMortal() {
	var left countdown
	n, _ := strconv.Atoi(os.Getenv("LIFE_KILL")) // 0 never kills
	left.Store(int64(n))
	w := seeded(os.Environ())
	for i, b := range w.Backends {
		w.Backends[i].Open = func(ctx context.Context, at stage.Place, create bool) (stage.Sink, error) {
			sink, err := features.Open(ctx, b, at, create)
			if err != nil {
				return nil, err
			}
			sink.Sink = mortalSink{sink.Sink, &left}
			return sink, nil
		}
	}
	os.Exit(cli.Main(os.Args[1:], w, cli.Streams{Out: &left, Err: os.Stderr}))
}

type countdown struct{ atomic.Int64 }

func (c *countdown) tick() {
	if c.Add(-1) == 0 {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // a process may always signal itself
		select {}
	}
}

// Write receives the events.
func (c *countdown) Write(p []byte) (int, error) {
	if text := os.Getenv("LIFE_KILL_AT"); text != "" && bytes.Contains(p, []byte(text)) {
		c.Store(1)
	}
	c.tick()
	return io.Discard.Write(p)
}

type mortalSink struct {
	stage.Sink
	left *countdown
}

func (s mortalSink) PutNote(ctx context.Context, name string, data []byte) error {
	defer s.left.tick()
	return s.Sink.PutNote(ctx, name, data)
}

func (s mortalSink) Publish(ctx context.Context, h runstate.Handle) error {
	defer s.left.tick()
	return s.Sink.Publish(ctx, h)
}

var (
	nextLine = regexp.MustCompile(`(?m)^next: (clinkctl .*)$`)
	gone     = regexp.MustCompile(`permanently gone, run: (clinkctl .*'\.\.\.')`) // no volume is ever unmounted
	dropped  = regexp.MustCompile(`42P01\); fix the table and resume\nnext: clinkctl resume (\S+)`)
	offered  = regexp.MustCompile("([^\n`]*)`(clinkctl [^`]*)`")
)

// succeed repeats a command, following the advice of each failure, until it exits 0. f is its key.
func (l *life) succeed(j *job, f *file, args ...string) result {
	const patience = 12
	r := l.call(args...)
	for attempt := 0; r.Code != 0; attempt++ {
		l.check()
		if attempt == patience {
			l.t.Fatalf("the advice does not lead to exit 0")
		}
		l.countStop(r)
		// A key is refused if both its name and its source have changed, or if a table has only a part of it.
		if l.Keyed && r.Code == 64 && (len(f.exporters) > 1 && len(j.names) > 1 && strings.Contains(r.text, "different job configuration") || strings.Contains(r.text, "only some checkpoints")) {
			f.stale = true
			return r
		}
		if advice := l.advice(j, r, args); advice == nil {
			r = l.call(args...)
		} else if r = l.follow(j, f, r, advice); r.Code == 0 {
			r = l.call(args...)
		}
	}
	return r
}

// advice returns the command that an operator who knows the job's past would take from a failure, or
// nil for a plain retry.
func (l *life) advice(j *job, r result, failed []string) []string {
	r.text = findingRemedy.ReplaceAllString(r.text, "") // the failure comes first
	if quarantine := gone.FindStringSubmatch(r.text); quarantine != nil {
		return words(quarantine[1])
	}
	if run := dropped.FindStringSubmatch(r.text); run != nil && l.scopes.used { // rather than create the table by hand
		return []string{"resolve", run[1], "--all", "--as", "lost", "--reason", "dropped"}
	}
	if strings.Contains(r.text, "Restore them and repeat the command") {
		for _, f := range l.files {
			l.unarchive(f)
		}
		return nil
	}
	choice := ""
	if next := nextLine.FindStringSubmatch(r.text); next != nil {
		choice = next[1]
	}
	for _, offer := range offered.FindAllStringSubmatch(r.text, -1) {
		reason, command := offer[1], offer[2]
		switch {
		case strings.Contains(reason, "without the earlier rows"):
		case strings.Contains(reason, "delete the job's earlier output"): // the model expects those rows to stay
		case strings.Contains(reason, "for a correction"), // no name is used for a second delivery
			strings.Contains(reason, "consumer") && slices.ContainsFunc(l.sinks, func(s *sink) bool { return s.tookFrom(command) }),
			slices.ContainsFunc(j.names, func(name string) bool { return strings.Contains(reason, "job "+name+" ") }):
			return words(command)
		case choice == "" && !strings.Contains(reason, "job even") && !strings.Contains(reason, "job odd"):
			choice = command
		}
	}
	if choice == "" && l.Keyed && (strings.Contains(r.text, "--overwrite") || strings.Contains(r.text, "add --owns")) && !slices.Contains(failed, "--overwrite") {
		return slices.Concat(failed, overwriteFlags(j))
	}
	if choice == "" && r.Code != 1 && r.Code != 3 {
		l.t.Fatalf("exit %d without a command that leads out of it", r.Code)
	}
	return words(choice)
}

var shellWord = regexp.MustCompile(`'[^']*'|\S+`)

func words(command string) (args []string) {
	for _, word := range shellWord.FindAllString(strings.TrimPrefix(command, "clinkctl "), -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	return args
}

// follow runs a suggested command, after telling the model what the message says that it does.
func (l *life) follow(j *job, f *file, failure result, args []string) result {
	if strings.Contains(failure.text, "duplicates") {
		l.repeating(j)
	}
	if slices.Contains(args, "--redo-file") {
		dryRun := l.call(args...)
		l.check()
		if dryRun.Code != 0 {
			return dryRun
		}
		if !strings.Contains(dryRun.text, "Use --yes") {
			l.t.Fatalf("the dry run does not say how to confirm it")
		}
		args = append(args, "--yes")
		l.replacing(j, l.files...)
	}
	if slices.Contains(args, "--overwrite") {
		l.replacing(j, f)
	}
	r := l.call(args...)
	if moves := rewinds(failure); len(moves) > 0 && r.Code == 0 {
		l.repeatingAt(j, l.sinks...)
		r = l.call(moves[0]...)
	}
	return r
}

var changeOfDirectory = regexp.MustCompile("`cd [^`]* && ")

// rewinds returns the commands with which a message offers to export the rows that are declared lost.
func rewinds(failure result) (commands [][]string) {
	_, advice, _ := strings.Cut(failure.text, "later runs skip the rows that are declared lost")
	advice, _, _ = strings.Cut(advice, "\n")
	advice = changeOfDirectory.ReplaceAllString(advice, "`")
	for _, offer := range offered.FindAllStringSubmatch(advice, -1) {
		commands = append(commands, words(offer[2]))
	}
	return commands
}
