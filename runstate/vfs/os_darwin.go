package vfs

import (
	"errors"
	"fmt"
	"syscall"

	"golang.org/x/sys/unix"
)

func changeTime(stat *syscall.Stat_t) syscall.Timespec { return stat.Ctimespec }

func renameNoReplace(oldname, newname string) error {
	return rename(oldname, newname, unix.RENAME_EXCL, "without replacing")
}

func exchange(a, b string) error { return rename(a, b, unix.RENAME_SWAP, "with atomic exchange") }

func rename(oldname, newname string, flag uint32, what string) error {
	err := retryInterrupted(func() error { return unix.RenamexNp(oldname, newname, flag) })
	if errors.Is(err, unix.EINVAL) || errors.Is(err, ErrUnsupported) {
		return fmt.Errorf("%w: the file system does not support rename %s (%v)", ErrUnsupported, what, err)
	}
	return err
}

func allocate(fd int, size int64) error { return writeZeros(fd, size) }

func writeBack(int, int64) error { return nil }

func kindName(stat *unix.Statfs_t) string { return unix.ByteSliceToString(stat.Fstypename[:]) }

// HasWriter reports that it is unknown whether a process has a file open for writing.
func (osFS) HasWriter(string) (open, known bool) { return false, false }
