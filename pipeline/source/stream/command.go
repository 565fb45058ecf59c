package stream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/subprocess"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/stage"
)

// varPrefix starts the names under which a command receives template variables. It keeps them apart
// from settings such as CLINKCTL_KEY, since the command may itself run clinkctl.
const varPrefix = "CLINKCTL_VAR_"

// Command returns the connector that reads the standard output of Source.Command. The data ends
// only if the command exits with status 0. Errors never quote the command, which may hold secrets.
func Command(env Env) source.Connector {
	can := &plan.Capabilities{Stream: true, Bookmarks: true}
	return source.Connector{Name: plan.ConnectorCommand, Capabilities: can, Open: func(ctx context.Context, p plan.Plan) (source.Snapshot, error) {
		if len(p.Source.Command) == 0 { // a stored plan has no command
			return nil, source.ErrNotReplayable
		}
		runCommand, marks := run, &bookmarks{}
		if p.Bookmarks() {
			runCommand = marks.run
			if p.Incremental.Start != plan.StartBeginning { // for a preview, which has no position
				marks.last = p.Incremental.Start
			}
		}
		s, err := env.open(ctx, p, producer{stoppable: true, copyTo: func(ctx context.Context, w io.Writer) error {
			return runCommand(ctx, env.command(p), w)
		}})
		if err != nil {
			return nil, err
		}
		s.(*snapshot).bookmarks = marks
		return s, nil
	}}
}

func (e Env) command(p plan.Plan) *exec.Cmd {
	program, args := p.Source.Command[0], p.Source.Command[1:]
	cmd := exec.Command(program, args...)
	if cmd.Err != nil && program == "bash" && slices.Contains(args, "pipefail") {
		cmd = exec.Command("sh", args...) // BusyBox has pipefail too; a shell without it fails
	}
	cmd.Stderr = e.Stderr
	cmd.Env = slices.Clone(e.Environ())
	cmd.WaitDelay = time.Second
	for name, value := range p.Vars {
		if !strings.Contains(name, ":") { // {date:FORMAT} or {key:FORMAT} of a column
			cmd.Env = append(cmd.Env, varPrefix+strings.ToUpper(name)+"="+value)
		}
	}
	subprocess.Isolate(cmd)
	return cmd
}

// run copies a command's output to w. The command and its children are dead when it returns.
func run(ctx context.Context, cmd *exec.Cmd, w io.Writer) error {
	output, stdout, err := os.Pipe()
	if err != nil {
		return err
	}
	cmd.Stdout = stdout
	err = cmd.Start()
	_ = stdout.Close() // the child has its own copy
	if err != nil {
		for errors.Unwrap(err) != nil { // the outer errors quote the program
			err = errors.Unwrap(err)
		}
		return errors.Join(stage.Refuse(fmt.Errorf("%w: %v", cause.NoCommand, err)), output.Close())
	}
	kill := func() {
		subprocess.KillTree(cmd.Process)
		_ = output.Close() // a daemon may still hold the other end
	}
	defer kill()
	defer context.AfterFunc(ctx, kill)()
	copied := make(chan error, 1)
	go func() { copied <- copyAll(w, output) }()
	if err := cmd.Wait(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		why := cause.CommandFailed.With(cmd.ProcessState.String())
		return why.Mark(fmt.Errorf("the command failed: %w", err)) // the caller closes w, which ends the copy
	}
	return <-copied
}
