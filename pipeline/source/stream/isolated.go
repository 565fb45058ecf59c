package stream

import (
	"context"
	"os/exec"
	"time"

	"github.com/clinkctl/clinkctl/internal/subprocess"
)

// CommandContext is like exec.CommandContext, but cancellation also kills the program's children.
func CommandContext(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	subprocess.Isolate(cmd)
	cmd.WaitDelay = 10 * time.Second
	cmd.Cancel = func() error {
		subprocess.KillTree(cmd.Process)
		return nil
	}
	return cmd
}
