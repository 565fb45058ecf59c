package hdfs

import (
	"context"
	"fmt"
	"io/fs"

	colinmarc "github.com/colinmarc/hdfs/v2"

	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// Bits of HdfsFileStatusProto.flags.
const (
	flagACL = 1 << iota
	flagEncrypted
	flagErasureCoded
)

// statusOf may return nil, whose getters return zero values.
func statusOf(info fs.FileInfo) *colinmarc.FileStatus {
	status, _ := info.Sys().(*colinmarc.FileStatus)
	return status
}

func infoOf(info fs.FileInfo) namenode.Info {
	status := statusOf(info)
	return namenode.Info{
		Name:         info.Name(),
		ID:           max(int64(status.GetFileId()), 0),
		Dir:          info.IsDir(),
		Size:         info.Size(),
		ModTime:      info.ModTime(),
		Group:        status.GetGroup(),
		Encrypted:    status.GetFlags()&flagEncrypted != 0 || status.GetFileEncryptionInfo() != nil,
		ErasureCoded: status.GetFlags()&flagErasureCoded != 0 || status.GetEcPolicy() != nil,
	}
}

// CheckSupported rejects encryption zones and erasure coding. Both are the client's job in HDFS.
// The library has no erasure coding, and would ask a key server outside the guard of its connections.
func (c *client) CheckSupported(name string, info namenode.Info) error {
	const fix = "which hdfs:// does not support; use webhdfs:// (with checksum: false for a destination)"
	switch {
	case info.Encrypted:
		return stage.Refuse(fmt.Errorf("%s is in an encryption zone, %s", name, fix))
	case info.ErasureCoded:
		return stage.Refuse(fmt.Errorf("%s uses erasure coding, %s", name, fix))
	}
	return nil
}

// IsOpen reports whether a file is open for writing.
func (c *client) IsOpen(ctx context.Context, name string) (open bool, err error) {
	err = c.call(ctx, "stat", name, func(s *session) (err error) {
		open, err = isOpen(s.Client, name)
		return err
	})
	return open, err
}

// SetXAttr creates or replaces an extended attribute.
func (c *client) SetXAttr(ctx context.Context, name, key, value string) error {
	return c.call(ctx, "setxattr", name, func(s *session) error { return s.SetXAttr(name, key, value) })
}

// XAttr returns an extended attribute. It lists first, since asking for an absent one is an error.
func (c *client) XAttr(ctx context.Context, name, key string) (value string, err error) {
	err = c.call(ctx, "getxattr", name, func(s *session) error {
		attrs, err := s.ListXAttrs(name)
		if _, ok := attrs[key]; !ok {
			return err
		}
		attrs, err = s.GetXAttrs(name, key)
		value = attrs[key]
		return err
	})
	return value, err
}

// FreeSpace implements stage.SpaceReporter.
func (c *client) FreeSpace(ctx context.Context) (bytes int64, err error) {
	err = c.call(ctx, "statfs", "/", func(s *session) error {
		info, err := s.StatFs()
		bytes = int64(info.Remaining)
		return err
	})
	return bytes, err
}
