package sftp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// renaming uploads a file under a temporary name. Only one rename of that name can succeed, so no
// retry can deliver the file twice.
type renaming struct{ *sink }

func (s renaming) find(ctx context.Context, name string) (*namenode.Info, error) {
	return s.lookup(ctx, s.path(name))
}

func (s renaming) put(ctx context.Context, name string, data []byte) error {
	temp, err := s.scratchName()
	if err != nil {
		return err
	}
	if _, err = s.writeFile(ctx, temp, data); err == nil {
		err = s.Rename(ctx, temp, s.path(name))
	}
	if err != nil {
		_, _ = s.session.Remove(context.WithoutCancel(ctx), temp, false) // a later probe tries again
	}
	return err
}

// staging implements namenode.Staging.
type staging struct {
	sink     *sink
	artifact runstate.Artifact
	delivery
}

func (s renaming) create(ctx context.Context, a runstate.Artifact, d delivery) (stage.ByteWriter, error) {
	d.Prefix, d.Suffix, _ = strings.Cut(s.tempName, "*")
	return s.dir.Stage(ctx, a, &staging{s.sink, a, d})
}

func (u *staging) Begin(ctx context.Context) (_ namenode.Upload, err error) {
	if u.Staged, err = namenode.StagedName(u.artifact, u.sink.env.Random); err != nil {
		return nil, err
	}

	upload, err := u.sink.session.Create(ctx, u.sink.path(u.temp()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; its directory was removed, so create that again", err)
	}
	return upload, err
}

func (u *staging) Remove(ctx context.Context) error {
	_, err := u.sink.session.Remove(ctx, u.sink.path(u.temp()), false)
	if errors.Is(err, fs.ErrPermission) {
		return nil // Sweep reports it
	}
	return err
}

func (u *staging) Verify(ctx context.Context, size int64) (any, error) {
	info, err := u.sink.lookup(ctx, u.sink.path(u.temp()))
	switch {
	case err != nil:
		return nil, err
	case info == nil:
		return nil, errTaken(u.temp())
	case info.Size != size:
		return nil, fmt.Errorf("size mismatch: the server has %d bytes, expected %d", info.Size, size)
	}
	u.Modified = info.ModTime.Unix()
	return u.delivery, nil
}

func (s renaming) observe(ctx context.Context, d delivery) (e stage.Evidence, err error) {
	// OpenSSH renames with link and unlink, so both names exist for a moment.
	settle := retry.Policy{Backoff: retry.Steps(20*time.Millisecond, 100*time.Millisecond, 400*time.Millisecond), Sleep: s.env.Sleep}
	var temp, final *namenode.Info
	_, err = settle.Poll(ctx, func() (_ bool, err error) {
		if temp, err = s.lookup(ctx, s.path(d.temp())); err == nil {
			final, err = s.lookup(ctx, s.path(d.Final()))
		}
		return temp == nil || final == nil || d.Replace, err
	})
	if err != nil {
		return e, err
	}
	free, later, err := s.claim(ctx, d, final)
	name := s.path(d.Final())
	switch {
	case err != nil:
		return e, err
	case later != "":
		return superseded(name, later), nil
	case free && temp != nil && temp.Size == d.Bytes:
		return stage.Evidence{State: stage.Staged, Detail: fmt.Sprintf("%s has %d bytes", d.temp(), d.Bytes)}, nil
	case free && temp != nil:
		return stage.Evidence{State: stage.Gone, Detail: fmt.Sprintf("%s has %d bytes, expected %d", d.temp(), temp.Size, d.Bytes)}, nil
	case final == nil:
		return stage.Evidence{State: stage.Gone, InDoubt: true, Detail: fmt.Sprintf("neither %s nor its temporary file exists, and its delivery has no receipt; ask the receiver whether it has collected the file", name)}, nil
	case free:
		if e, err = s.compare(ctx, d, *final); e.State == stage.Foreign {
			e = stage.Evidence{State: stage.Gone, Detail: fmt.Sprintf("%s is missing, and %s is an earlier export", d.temp(), name)}
		}
		return e, err
	case temp != nil || final.Dir || final.Size != d.Bytes:
		return foreign(name, *final), nil
	}
	return s.compare(ctx, d, *final)
}

// compare identifies a file of the right size by its content or, if that is unreadable, its time.
func (s renaming) compare(ctx context.Context, d delivery, final namenode.Info) (stage.Evidence, error) {
	name := s.path(d.Final())
	digest, err := s.digest(ctx, name, final.Size)
	switch unreadable := errors.Is(err, fs.ErrPermission); {
	case err != nil && !unreadable:
		return stage.Evidence{}, err
	case digest == d.Digest || unreadable && final.ModTime.Unix() == d.Modified:
		return stage.Evidence{State: stage.Published, Detail: name + " matches the uploaded file"}, nil
	}
	return stage.Evidence{State: stage.Foreign, Detail: name + " differs from the uploaded file"}, nil
}

func (s renaming) send(ctx context.Context, d delivery) error {
	ctx = context.WithoutCancel(ctx)
	temp, final := s.path(d.temp()), s.path(d.Final())
	err := s.rename(ctx, temp, final)
	if !d.Replace || !isReply(err) {
		return err
	}
	if err = s.overwrite(ctx, temp, final); !isReply(err) {
		return err
	}
	if e, lookErr := s.observe(ctx, d); lookErr != nil || e.State != stage.Staged { // another process was faster
		return cmp.Or(lookErr, err)
	}
	if _, err := s.session.Remove(ctx, final, false); err != nil {
		return err
	}
	return s.rename(ctx, temp, final)
}

// overwrite renames a file over another atomically, if the server can.
func (s *sink) overwrite(ctx context.Context, from, to string) error {
	return s.once(ctx, "rename", from, func(c *conn, from string) error {
		if _, ok := c.HasExtension("posix-rename@openssh.com"); !ok {
			return fs.ErrPermission
		}
		return c.PosixRename(from, remote(to))
	})
}

func (s renaming) discard(ctx context.Context, d delivery) (unsent bool, err error) {
	return s.session.Remove(ctx, s.path(d.temp()), false)
}

// cleanUp removes the temporary file of a delivery that a later run has superseded.
func (s renaming) cleanUp(ctx context.Context, d delivery) (err error) {
	if d.Replace {
		_, err = s.discard(ctx, d)
	}
	return unlessDenied(err)
}
