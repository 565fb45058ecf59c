//go:build unix

// Package subprocess starts commands without a terminal, and kills them with their children.
package subprocess

import (
	"os"
	"os/exec"
	"syscall"
)

// Isolate starts cmd in its own session, so that KillTree reaches its children. In a mere background
// process group, a password prompt would suspend the command forever instead of failing.
func Isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// KillTree kills a process that Isolate has started, and its children.
func KillTree(p *os.Process) {
	_ = syscall.Kill(-p.Pid, syscall.SIGKILL) // fails if the whole group has exited
}
