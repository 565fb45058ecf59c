package sftp

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// tries is how often a request or a small upload is attempted.
const tries = 4

// client is a namenode.Client that connects when it needs to.
type client struct {
	login    login
	env      Env
	refusals *sync.Map // see connector

	mu     sync.Mutex
	conn   *conn
	closed error
}

var _ interface {
	namenode.Client
	namenode.POSIX
	namenode.OpenChecker
} = session{}

func (c *client) connection(ctx context.Context) (*conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := cmp.Or(ctx.Err(), c.closed); err != nil {
		return nil, err
	}
	if c.conn != nil && c.conn.failure.Load() == nil {
		return c.conn, nil
	}
	if last, ok := c.refusals.Load(c.login); ok && time.Since(last.(refusal).at) < loginPause {
		return nil, last.(refusal).err
	}
	conn, err := connect(ctx, c.login, c.env.Around)
	c.conn = conn
	if errors.Is(err, namenode.ErrPermanent) {
		c.refusals.Store(c.login, refusal{err, time.Now()})
	}
	return conn, err
}

// loginPause is how long a process does not repeat a failed login, which could lock the account.
const loginPause = 5 * time.Minute

type refusal struct {
	err error
	at  time.Time
}

func (c *client) disconnect() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = permanent(stage.ErrClosed)
	if c.conn != nil {
		_ = c.conn.fail(stage.ErrClosed)
	}
	return nil
}

// remote translates a URL's path. One that starts with /~ is relative to the login directory.
func remote(name string) string {
	if rest, ok := strings.CutPrefix(name+"/", "/~/"); ok {
		return path.Clean("./" + rest)
	}
	return name
}

// once makes a call about a file.
func (c *client) once(ctx context.Context, op, name string, call func(c *conn, name string) error) error {
	conn, err := c.connection(ctx)
	if err != nil {
		return err
	}
	err = conn.guard(ctx, func() error { return call(conn, remote(name)) })
	if _, named := errors.AsType[*fs.PathError](err); err == nil || named {
		return err
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// do is once for an idempotent call, which it repeats on a new connection.
func (c *client) do(ctx context.Context, op, name string, call func(c *conn, name string) error) error {
	return c.retrying().Do(ctx, func() error { return c.once(ctx, op, name, call) })
}

func (c *client) retrying() retry.Policy {
	return retry.Policy{Backoff: retry.Exponential(200*time.Millisecond, 5*time.Second), Attempts: tries, Sleep: c.env.Sleep,
		Retryable: func(err error) bool { return !isReply(err) && !errors.Is(err, namenode.ErrPermanent) }}
}

func describe(f fs.FileInfo) namenode.Info {
	return namenode.Info{Name: f.Name(), Dir: f.IsDir(), Size: f.Size(), ModTime: f.ModTime()}
}

func (c *client) Stat(ctx context.Context, name string) (info namenode.Info, err error) {
	err = c.do(ctx, "stat", name, func(c *conn, name string) error {
		f, err := c.Stat(name)
		if err == nil {
			info = describe(f)
		}
		return err
	})
	return info, err
}

var errNoStat = errors.New("the server does not tell whether a file exists")

// lookup is Stat, but returns nil for a missing file.
func (c *client) lookup(ctx context.Context, name string) (*namenode.Info, error) {
	info, err := c.Stat(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if isReply(err) {
		err = permanent(advice.Errorf("%w (%w); check the path and the permissions, %s", errNoStat, err, adviceDirect()))
	}
	return &info, err
}

// List follows symbolic links, but keeps a broken one, so that reading it fails.
func (c *client) List(ctx context.Context, dir string) (all []namenode.Info, err error) {
	err = c.do(ctx, "list", dir, func(c *conn, dir string) error {
		entries, err := c.ReadDir(dir)
		all = nil
		for _, f := range entries {
			if f.Mode()&fs.ModeSymlink != 0 {
				if target, err := c.Stat(path.Join(dir, f.Name())); err == nil {
					f = target
				} else if !isReply(err) {
					return err
				}
			}
			all = append(all, describe(f))
		}
		return err
	})
	if err != nil && isReply(err) { // servers differ in their error for a file
		if info, statErr := c.Stat(ctx, dir); statErr == nil && !info.Dir {
			return nil, &fs.PathError{Op: "list", Path: dir, Err: fs.ErrNotExist}
		}
	}
	return all, err
}

func (c *client) Mkdirs(ctx context.Context, dir string) error {
	info, err := c.lookup(ctx, dir)
	switch {
	case err != nil:
		return err
	case info != nil && info.Dir:
		return nil
	case info != nil || dir == "/":
		return permanent(&fs.PathError{Op: "mkdir", Path: dir, Err: errors.New("not a directory")})
	}
	if err := c.Mkdirs(ctx, path.Dir(dir)); err != nil {
		return err
	}

	return c.changeDir(ctx, path.Dir(dir), func() error {
		err := c.do(ctx, "mkdir", dir, func(c *conn, dir string) error { return c.Mkdir(dir) })
		if err == nil {
			return nil
		}
		if info, statErr := c.Stat(ctx, dir); statErr == nil && info.Dir {
			return nil // another process or try has made it
		}
		return err
	})
}

func (c *client) SyncDir(ctx context.Context, dir string) error {
	_, err := c.syncDir(ctx, dir)
	return err
}

// syncDir reports whether the server has synced a directory. OpenSSH opens one like a file.
func (c *client) syncDir(ctx context.Context, dir string) (synced bool, err error) {
	err = c.do(ctx, "sync", dir, func(c *conn, dir string) error {
		if _, ok := c.HasExtension("fsync@openssh.com"); !ok {
			return nil
		}
		f, err := c.Open(dir)
		if isReply(err) {
			return nil
		} else if err != nil {
			return err
		}
		defer file{ctx: ctx, conn: c, remote: f}.release()

		synced, err = syncFile(f)
		return err
	})
	return synced, err
}

// Rename checks the new name first, unless the server is known not to overwrite.
func (c *client) Rename(ctx context.Context, from, to string) error {
	if !c.isUnixOpenSSH() {
		if err := c.checkFree(ctx, to); err != nil {
			return err
		}
	}

	return c.changeDir(ctx, path.Dir(to), func() error {
		err := c.rename(ctx, from, to)
		if isReply(err) { // it does not say whether the name is taken
			return cmp.Or(c.checkFree(ctx, to), err)
		}
		return err
	})
}

// checkFree returns fs.ErrExist if the target of a rename exists.
func (c *client) checkFree(ctx context.Context, name string) error {
	taken, err := c.lookup(ctx, name)
	if err == nil && taken != nil {
		return &fs.PathError{Op: "rename", Path: name, Err: fs.ErrExist}
	}
	return err
}

// rename sends one plain rename request. The posix-rename extension would overwrite.
func (c *client) rename(ctx context.Context, from, to string) error {
	return c.once(ctx, "rename", from, func(c *conn, from string) error { return c.Rename(from, remote(to)) })
}

// Remove returns fs.ErrExist for a directory that is not empty. With all, it first deletes the
// directory's own files, which is all that a temporary one has.
func (c *client) Remove(ctx context.Context, name string, all bool) (was bool, err error) {
	err = c.do(ctx, "remove", name, func(c *conn, name string) error {
		info, err := c.Lstat(name)
		if err != nil {
			return err
		} else if !info.IsDir() {
			return c.Remove(name)
		}
		entries, err := c.ReadDir(name)
		if len(entries) > 0 && !all {
			return permanent(fs.ErrExist)
		}
		for _, f := range entries {
			err = cmp.Or(err, c.Remove(path.Join(name, f.Name())))
		}
		return cmp.Or(err, c.RemoveDirectory(name))
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (*client) Checksum(context.Context, string) (namenode.Checksum, error) {
	return namenode.Checksum{}, errors.ErrUnsupported
}

// IsOpen is always false, since SFTP cannot tell.
func (*client) IsOpen(context.Context, string) (bool, error) { return false, nil }
