package subprocess

import (
	"errors"
	"os"
	"syscall"
)

// Exited reports whether this host is known to have no process with the given ID.
func Exited(pid int) bool {
	process, err := os.FindProcess(pid)
	return err == nil && errors.Is(process.Signal(syscall.Signal(0)), os.ErrProcessDone)
}
