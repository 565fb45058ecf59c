package sftp

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"path"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

const spoolExt = ".spool"

// spooled returns the artifact of the records directory that holds the content of a direct upload.
func (d delivery) spooled() runstate.Artifact {
	a, _ := namenode.ParseStagedName(d.Staged) // parseHandle has checked it
	return runstate.Artifact{Run: a.Run, Subtask: a.Subtask, Checkpoint: a.Checkpoint, Attempt: a.Attempt, Ext: "x" + hashed(d.Staged) + spoolExt}
}

func (d delivery) spoolName() string { return d.spooled().Name() }

type spoolWriter struct {
	stage.ByteWriter
	sink     *sink
	artifact runstate.Artifact
	delivery delivery
}

func (s direct) create(ctx context.Context, a runstate.Artifact, d delivery) (_ stage.ByteWriter, err error) {
	d.Direct = true
	d.Staged, err = namenode.StagedName(a, s.env.Random)
	_, nameErr := runstate.ParseName(a.Name())
	if err := errors.Join(err, nameErr, stage.CheckFinal(a.As)); err != nil {
		return nil, err
	}
	w, err := s.records.Create(ctx, d.spooled())
	if err != nil {
		return nil, err
	}
	return spoolWriter{w, s.sink, a, d}, nil
}

func (w spoolWriter) Prepare(ctx context.Context, rows int64, digest string) (runstate.Handle, error) {
	h, err := w.ByteWriter.Prepare(ctx, rows, digest)
	if err == nil {
		err = w.sink.records.Publish(ctx, h)
	}
	if err != nil {
		return runstate.Handle{}, err
	}
	h.Name = w.artifact.Name()
	h.As = w.artifact.As
	h.Sink = w.artifact.Sink
	h.Place, h.Backend = w.sink.place.To, scheme
	h.Payload, err = json.Marshal(w.delivery)
	return h, err
}

func (s *sink) readSpool(ctx context.Context, d delivery, read func(io.Reader) error) error {
	store, err := s.recordsBackend.Store(ctx, s.recordsAt)
	if err != nil {
		return err
	}
	if connection, ok := store.(io.Closer); ok {
		defer connection.Close()
	}
	r, err := store.Open(ctx, s.recordsAt.To+"/"+d.spoolName(), "", 0)
	if err != nil {
		return err
	}
	defer r.Close()
	return read(r)
}

// spoolDigest returns the digest of a spool file's first bytes, or "" if the file is missing.
func (s *sink) spoolDigest(ctx context.Context, d delivery, length int64) (string, error) {
	h := runstate.NewHasher()
	err := s.readSpool(ctx, d, func(r io.Reader) error {
		_, err := io.Copy(h, io.LimitReader(r, length))
		return err
	})
	if err != nil {
		return "", unlessAbsent(err)
	}
	return h.Digest(), nil
}

// spools lists the spool files of all runs.
func (s *sink) spools(ctx context.Context) (found []stage.Found, err error) {
	if s.upload != uploadDirect {
		return nil, nil
	}
	err = s.records.Walk(ctx, "", func(e stage.Entry) {
		if a, err := runstate.ParseName(e.Name); err == nil && path.Dir(e.Name) == "." && path.Ext(e.Name) == spoolExt {
			found = append(found, stage.Found{Run: a.Run, Name: e.Name, Since: e.ModTime.UTC(), Parts: 1, Bytes: e.Bytes})
		}
	})
	return found, err
}
