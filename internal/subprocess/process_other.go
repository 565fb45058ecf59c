//go:build !unix

package subprocess

import (
	"os"
	"os/exec"
)

// Isolate does nothing here.
func Isolate(*exec.Cmd) {}

// KillTree kills only p. Its children fail on their next write.
func KillTree(p *os.Process) {
	_ = p.Kill() // fails if it has exited
}
