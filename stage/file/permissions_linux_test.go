package file_test

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/file"
)

// otherGroup returns a group that the user may assign, preferably not the primary one.
func otherGroup() int {
	if os.Getuid() == 0 {
		return 4242
	}
	groups, _ := os.Getgroups()
	for _, gid := range groups {
		if gid != os.Getgid() {
			return gid
		}
	}
	return os.Getgid()
}

// share makes dir setgid and, where ACLs are supported, gives it the default ACL
// user::rwx,user:4243:r-x,group::rwx,mask::rwx,other::---.
func share(t *testing.T, dir string) {
	noErrors(t, os.MkdirAll(dir, 0o777), os.Chown(dir, -1, otherGroup()), syscall.Chmod(dir, 0o2770))
	acl, err := binary.Append([]byte{2, 0, 0, 0}, binary.LittleEndian, []struct {
		Tag, Permissions uint16
		ID               uint32
	}{{0x01, 7, 0}, {0x02, 5, 4243}, {0x04, 7, 0}, {0x10, 7, 0}, {0x20, 0, 0}})
	noErrors(t, err)
	if err := syscall.Setxattr(dir, "system.posix_acl_default", acl, 0); !errors.Is(err, errors.ErrUnsupported) {
		noErrors(t, err)
	}
}

func permissions(t *testing.T, name string) string {
	var stat syscall.Stat_t
	noErrors(t, syscall.Stat(name, &stat))
	text := fmt.Sprintf("%d:%d %o", stat.Uid, stat.Gid, stat.Mode)
	for _, kind := range []string{"access", "default"} {
		buf := make([]byte, 256)
		if n, err := syscall.Getxattr(name, "system.posix_acl_"+kind, buf); err == nil {
			text += fmt.Sprintf(" %s=%x", kind, buf[:n])
		}
	}
	return text
}

// requireInherited compares a file or directory with one that is created beside it.
func requireInherited(t *testing.T, name string) {
	t.Helper()
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		noErrors(t, os.Mkdir(name+".direct", 0o777))
	} else {
		noErrors(t, os.WriteFile(name+".direct", nil, 0o666))
	}
	if got, want := permissions(t, name), permissions(t, name+".direct"); got != want {
		t.Errorf("%s has permissions %s, want %s", name, got, want)
	}
}

func TestPublishedFilesInheritFromTheirDirectory(t *testing.T) {
	for _, shared := range []string{"", "/a=1", "/a=1/b=2", "/" + stage.Hidden} {
		to := t.TempDir()
		s := openOS(t, to)
		share(t, to+shared)
		a := artifactA
		a.Folder = "a=1/b=2"
		noErrors(t, s.Publish(t.Context(), stageBytes(t, s, a, []byte("1\n"))), s.PutNote(t.Context(), "_SUCCESS", nil))
		requireInherited(t, to+"/"+a.Name())
		requireInherited(t, to+"/_SUCCESS")
	}
}

func TestAtomicDirectoryInheritsFromItsParent(t *testing.T) {
	parent := t.TempDir()
	at := stage.Place{To: parent + "/day"}
	at.Set, at.Run = true, runA
	s, err := file.Backend(vfs.OS(), rand.Reader).Open(t.Context(), at, true)
	noErrors(t, err)
	share(t, parent)
	h, set := stageBytes(t, s, artifactA, []byte("1\n")), s.(stage.Set)
	noErrors(t, set.Ready(t.Context()), s.Publish(t.Context(), h), set.Appear(t.Context()))
	requireInherited(t, at.To)
	requireInherited(t, at.To+"/"+h.Name)
}

func TestReplacementKeepsPermissions(t *testing.T) {
	for _, mode := range []os.FileMode{0o600, 0o440, 0o666} {
		at := stage.Place{To: t.TempDir()}
		a := artifactA
		old := []byte("old\n")
		at.File = partner
		at.Ours = true
		a.As = partner
		s, err := file.Backend(vfs.OS(), rand.Reader).Open(t.Context(), at, true)
		noErrors(t, err)
		name := at.To + "/" + at.File
		noErrors(t, os.WriteFile(name, old, 0), os.Chmod(name, mode), os.Chown(name, -1, otherGroup()),
			s.PutNote(t.Context(), runstate.ManifestName(runB), manifestOf(t, old)))
		want := permissions(t, name)
		share(t, at.To)

		noErrors(t, s.Publish(t.Context(), stageBytes(t, s, a, []byte("new\n"))))
		if data, err := os.ReadFile(name); string(data) != "new\n" {
			t.Fatalf("content = %q, %v", data, err)
		}
		if got := permissions(t, name); got != want {
			t.Errorf("permissions = %s, want %s", got, want)
		}
	}
}

func TestUnusablePartitionIsRejectedBeforeStaging(t *testing.T) {
	const partition = memTo + "/a=1"
	for name, create := range map[string]func(*vfs.Mem) error{
		"link":          func(mem *vfs.Mem) error { return mem.Symlink("/data", partition) },
		"dangling link": func(mem *vfs.Mem) error { return mem.Symlink("/none", partition) },
		"file":          func(mem *vfs.Mem) error { return vfs.WriteNew(mem, partition, nil) },
		"mount":         func(mem *vfs.Mem) error { return mem.Mount(partition) },
	} {
		mem, s := newMem(t)
		noErrors(t, create(mem))
		a := artifactA
		a.Folder = "a=1/b=2"
		_, err := s.(stage.Bytes).Create(t.Context(), a)
		if !errors.Is(err, stage.ErrUnpublishable) || !strings.Contains(err.Error(), partition+" is") {
			t.Errorf("%s: got %v, want a rejection that names the partition", name, err)
		}
	}
}

// Removing the link would hide the files of other runs.
func TestRemoveKeepsLinkedPartition(t *testing.T) {
	to, moved := t.TempDir(), t.TempDir()
	noErrors(t, os.Symlink(moved, to+"/a=1"), os.WriteFile(moved+"/other", nil, 0o666))
	noErrors(t, openOS(t, to).(stage.Directory).Remove(t.Context(), "a=1/"+artifactA.Name()))
	_, err := os.Stat(to + "/a=1/other")
	noErrors(t, err)
}
