//go:build integration && long && linux

package rehearsal_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

const diskBytes = 256 << 20

// host is a machine with a name of its own, and one small disk for its home and temporary directories.
// It consists of namespaces, which need no privilege, and which last as long as their first process.
type host struct {
	t     *testing.T
	first *exec.Cmd
	disk  string // where its processes see the disk
}

func newHost(t *testing.T, name string) *host {
	h := &host{t: t, disk: t.TempDir()}

	// If the test is killed, the first process sees the end of its input, and kills its process group.
	const boot = `hostname "$1" && mount -t tmpfs -o size="$2" disk "$3" && mkdir "$3/tmp" && echo ready && read -r _; kill -KILL 0`
	h.first = exec.Command("unshare", "--map-root-user", "--mount", "--uts", "sh", "-c", boot, "boot", name, strconv.Itoa(scaled(diskBytes)), h.disk)
	h.first.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	h.first.Stderr = os.Stderr

	_, err := h.first.StdinPipe() // h.first keeps it open
	must(t, err)
	output, err := h.first.StdoutPipe()
	must(t, err)
	must(t, h.first.Start())
	t.Cleanup(h.destroy)

	if !bufio.NewScanner(output).Scan() {
		t.Fatal("the host did not start; the test needs user namespaces")
	}
	return h
}

// command prepares a shell command on the host, with no other variables than PATH and the given ones.
func (h *host) command(line string, environ []string) *exec.Cmd {
	pid := h.first.Process.Pid
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(pid), "--user", "--mount", "--uts", "--preserve-credentials", "sh", "-c", line)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.disk, "TMPDIR=" + h.disk + "/tmp"}, environ...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: pid}
	return cmd
}

// usedBytes returns how much of the disk is in use.
func (h *host) usedBytes() int {
	var disk syscall.Statfs_t
	must(h.t, syscall.Statfs(fmt.Sprintf("/proc/%d/root%s", h.first.Process.Pid, h.disk), &disk))
	return int(disk.Blocks-disk.Bfree) * int(disk.Bsize)
}

// destroy kills the host's processes, which also discards its disk.
func (h *host) destroy() {
	if h.first.ProcessState != nil {
		return
	}

	must(h.t, syscall.Kill(-h.first.Process.Pid, syscall.SIGKILL))
	_ = h.first.Wait() // it reports the signal
}
