package sftp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// adviceDirect is the alternative for a server on which a file cannot be renamed into place.
func adviceDirect() advice.Text {
	return advice.Textf("or upload under the final name, with a weaker guarantee, by using %s", advice.ConnectorValue("sftp", "upload", "direct"))
}

// direct spools a file below metadata_to, and uploads it under its final name after the commit
// decision. A note precedes the upload, so a file without one has certainly not been sent.
type direct struct{ *sink }

func sendingNote(d delivery) string { return stage.Hidden + "/sending-" + hashed(d.Staged) }

// find takes a refused request for a missing file. createFlags protects a file that it hides.
func (s direct) find(ctx context.Context, name string) (*namenode.Info, error) {
	info, err := s.lookup(ctx, s.path(name))
	if errors.Is(err, errNoStat) {
		return nil, nil
	}
	return info, err
}

// createFlags asks for an exclusive creation only where that is the only check, since not every server has it.
func (s direct) createFlags(ctx context.Context, name string) (int, error) {
	_, err := s.lookup(ctx, name)
	if errors.Is(err, errNoStat) {
		return os.O_EXCL, nil
	}
	return os.O_TRUNC, err
}

// test writes nothing, because the receiver may take every file.
func (s direct) test(ctx context.Context) (_ *abilities, err error) {
	found := &abilities{Deletes: true} // there is nothing to delete
	found.Lists, err = s.canList(ctx)
	if err == nil {
		found.Syncs, err = s.syncDir(ctx, s.at.path)
	}
	return found, err
}

func (s direct) put(ctx context.Context, name string, data []byte) error {
	if taken, err := s.find(ctx, name); taken != nil {
		return cmp.Or(err, fs.ErrExist)
	}
	_, err := s.writeFile(ctx, s.path(name), data)
	return err
}

func (s direct) observe(ctx context.Context, d delivery) (stage.Evidence, error) {
	name := s.path(d.Final())
	final, err := s.find(ctx, d.Final())
	if err != nil {
		return stage.Evidence{}, err
	}
	free, later, err := s.claim(ctx, d, final)
	if err != nil {
		return stage.Evidence{}, err
	}
	_, err = s.records.Note(ctx, sendingNote(d))
	begun := err == nil
	switch {
	case unlessAbsent(err) != nil:
		return stage.Evidence{}, err
	case later != "":
		return superseded(name, later), nil
	case begun && final == nil:
		return interrupted(name, "the server does not show it"), nil
	case begun && !final.Dir && final.Size <= d.Bytes:
		if e, err := s.compareUpload(ctx, d, *final); e.State != stage.Foreign || !free {
			return e, err
		}
	case !free:
		return foreign(name, *final), nil
	}
	digest, err := s.spoolDigest(ctx, d, d.Bytes)
	if digest != d.Digest {
		return stage.Evidence{State: stage.Gone, NeverPublished: !begun, Detail: d.spoolName() + " below metadata_to is missing or damaged"}, err
	}
	return stage.Evidence{State: stage.Staged, Detail: d.spoolName() + " is below metadata_to"}, nil
}

// compareUpload tells a complete upload, and a partial one that can be repeated, from another file.
func (s direct) compareUpload(ctx context.Context, d delivery, final namenode.Info) (stage.Evidence, error) {
	name := s.path(d.Final())
	sent, err := s.content(ctx, d.Final(), &final)
	switch {
	case err != nil:
		return stage.Evidence{}, err
	case sent.Digest == "":
		return interrupted(name, fmt.Sprintf("the file there, of %d bytes, cannot be read", final.Size)), nil
	case sent.Digest == d.Digest:
		return stage.Evidence{State: stage.Published, Detail: name + " matches the spooled file"}, nil
	}
	start, startErr := s.spoolDigest(ctx, d, final.Size)
	whole, err := s.spoolDigest(ctx, d, d.Bytes)
	if err = cmp.Or(startErr, err); err != nil {
		return stage.Evidence{}, err
	}
	if start != sent.Digest || whole != d.Digest {
		return foreign(name, final), nil
	}
	return stage.Evidence{State: stage.Staged, Detail: name + " is partly uploaded"}, nil
}

func interrupted(name, finding string) stage.Evidence {
	return stage.Evidence{State: stage.Gone, InDoubt: true,
		Detail: fmt.Sprintf("the upload of %s was interrupted, and %s; ask the receiver whether it has all of the file, a part or nothing", name, finding)}
}

func (s direct) send(ctx context.Context, d delivery) error {
	return s.readSpool(ctx, d, func(spool io.Reader) error {
		u, err := s.beginUpload(ctx, d)
		if err != nil {
			return err
		}
		if _, err := io.CopyBuffer(u, io.LimitReader(spool, d.Bytes), make([]byte, largePacket)); err != nil {
			_ = u.conn.fail(err) // closing the file would declare it complete
			u.GiveUp()
			return err
		}
		return u.Finish(context.WithoutCancel(ctx))
	})
}

// beginUpload opens the file only once, since each try can hand the receiver an empty file.
func (s direct) beginUpload(ctx context.Context, d delivery) (*upload, error) {
	name := s.path(d.Final())
	flags, err := s.createFlags(ctx, name)
	if err != nil {
		return nil, err
	}
	err = s.records.PutNote(ctx, sendingNote(d), []byte(d.Name+" "+d.Final()+"\n"))
	first := err == nil
	if !first && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	f := file{ctx: ctx}
	ctx = context.WithoutCancel(ctx) // a note without a file needs an operator
	err = s.once(ctx, "create", name, func(c *conn, name string) (err error) {
		f.conn = c
		f.remote, err = c.OpenFile(name, os.O_WRONLY|os.O_CREATE|flags)
		return err
	})
	if err == nil {
		return startUpload(f), nil
	}
	if untouched := isReply(err) || f.conn == nil; first && untouched {
		err = fmt.Errorf("%v; check that the user may write in %s, and that the name is allowed and free", err, path.Dir(name))
		return nil, errors.Join(err, s.records.Remove(ctx, sendingNote(d)))
	}
	return nil, err
}

func (s direct) discard(ctx context.Context, d delivery) (unsent bool, err error) {
	if err := s.records.Remove(ctx, d.spoolName()); err != nil {
		return false, err
	}
	_, err = s.records.Note(ctx, sendingNote(d))
	return err != nil, unlessAbsent(err)
}

func (s direct) cleanUp(ctx context.Context, d delivery) error {
	if err := s.records.Remove(ctx, d.spoolName()); err != nil {
		return err
	}
	return s.records.Remove(ctx, sendingNote(d))
}
