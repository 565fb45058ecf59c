package stream

import (
	"os/exec"
	"runtime"
	"strconv"

	"github.com/clinkctl/clinkctl/internal/subprocess"
)

// RunAttached runs a command from CommandContext. If this process dies first, even by SIGKILL, the
// command and its children are killed too, provided that the system has /bin/sh.
func RunAttached(cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	defer watchGroup(cmd.Process.Pid)()
	return cmd.Wait()
}

// watchGroup starts a shell that kills a process group when its pipe from this process closes.
// Linux's parent-death signal would reach only a launcher, such as the one that pip installs.
func watchGroup(group int) (stop func()) {
	watchdog := exec.Command("/bin/sh", "-c", `read -r line; kill -s KILL -- "-$1"`, "clinkctl-watchdog", strconv.Itoa(group))
	subprocess.Isolate(watchdog) // to survive a signal to this process's group
	if runtime.GOOS == "windows" {
		return func() {}
	}
	if _, err := watchdog.StdinPipe(); err != nil || watchdog.Start() != nil {
		return func() {}
	}
	return func() {
		_ = watchdog.Process.Kill() // fails if it has exited
		_ = watchdog.Wait()         // closes the pipe, and reports the kill
	}
}
