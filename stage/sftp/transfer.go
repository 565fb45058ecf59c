package sftp

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/pkg/sftp"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// readAhead is the most bytes that a reader requests at once.
const readAhead = 2 << 20

// file is an open remote file, which lasts only as long as its connection.
type file struct {
	ctx    context.Context
	conn   *conn
	remote *sftp.File
}

func (c *client) openFile(ctx context.Context, name string, flags int) (f file, err error) {
	err = c.do(ctx, "open", name, func(c *conn, name string) (err error) {
		f = file{ctx: ctx, conn: c}
		f.remote, err = c.OpenFile(name, flags)
		return err
	})
	return f, err
}

func (f file) ReadAt(p []byte, offset int64) (n int, err error) {
	err = f.conn.guard(f.ctx, func() (err error) {
		n, err = f.remote.ReadAt(p, offset)
		return err
	})
	return n, err
}

// Close ends a read, whose outcome it cannot affect. The reply may be queued behind the data of other
// files, so it gets as much time as any other.
func (f file) Close() error {
	if f.ctx.Err() != nil {
		f.closeSoon()
		return nil
	}
	_ = f.conn.guard(f.ctx, f.remote.Close)
	return nil
}

// closeSoon closes the file or, if that takes long, the connection.
func (f file) closeSoon() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(f.ctx), grace)
	defer cancel()
	_ = f.conn.guard(ctx, f.remote.Close)
}

// Read needs a length, as all its callers have one.
func (c *client) Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	f, err := c.openFile(ctx, name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{bufio.NewReaderSize(io.NewSectionReader(f, offset, length), int(min(length, readAhead))), f}, nil
}

// digest returns the digest of the first length bytes of a file.
func (c *client) digest(ctx context.Context, name string, length int64) (string, error) {
	r, err := c.Read(ctx, name, 0, length)
	if err != nil {
		return "", err
	}
	defer r.Close()
	h := runstate.NewHasher()
	if _, err := io.Copy(h, r); err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	return h.Digest(), nil
}

// upload sends writes in order, without waiting for each reply.
type upload struct {
	file
	pipe   *io.PipeWriter
	sent   chan error
	synced bool // set by Finish
}

func (c *client) Create(ctx context.Context, name string) (namenode.Upload, error) {
	f, err := c.openFile(ctx, name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC) // names are random, and not every server has O_EXCL
	if err != nil {
		return nil, err
	}
	return startUpload(f), nil
}

func startUpload(f file) *upload {
	r, w := io.Pipe()
	u := &upload{file: f, pipe: w, sent: make(chan error, 1)}
	go func() {
		_, err := f.remote.ReadFromWithConcurrency(r, 0)
		_ = r.CloseWithError(err) // always nil
		u.sent <- err
		close(u.sent)
	}()
	return u
}

func (u *upload) Write(p []byte) (n int, err error) {
	err = u.conn.guard(u.ctx, func() (err error) {
		n, err = u.pipe.Write(p)
		return err
	})
	return n, explainWrite(err)
}

func (u *upload) Finish(ctx context.Context) error {
	return explainWrite(u.conn.guard(ctx, func() (err error) {
		if err = cmp.Or(u.pipe.Close(), <-u.sent); err == nil {
			u.synced, err = syncFile(u.remote)
		}
		return cmp.Or(err, u.remote.Close())
	}))
}

func (u *upload) GiveUp() {
	_ = u.pipe.CloseWithError(errors.New("the upload was given up")) // always nil
	u.closeSoon()                                                    // it waits for the writes in flight
}

func explainWrite(err error) error {
	if status, ok := errors.AsType[*sftp.StatusError](err); ok && status.FxCode() == sftp.ErrSSHFxFailure {
		return fmt.Errorf("the server could not write; its disk or quota may be full: %w", err)
	}
	return err
}
