package s3

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Some servers enforce If-None-Match on PutObject, which decides a commit, but not on
// CompleteMultipartUpload, which publishes a file. A name that contains the run ID has no other
// writer, so this weakens only the guarantee of a single-file destination, or of one with file_name.
const unprotectedName = "barring a concurrent write to the file's name"

// singleFile is false for the root of many tables, whose File only gives it an identity.
func (s *sink) singleFile() bool { return s.place.File != "" && s.place.Tables == "" }

// chosenNames reports whether the job names the files, so that another writer may use the same names.
func (s *sink) chosenNames() bool { return s.singleFile() || s.place.Named }

// Condition implements stage.Conditional.
func (s *sink) Condition() string {
	if s.unprotected.Load() {
		return unprotectedName
	}
	return ""
}

// Diagnose implements features.SinkDiagnoser. It also tests directories, whose runs skip this probe.
func (s *sink) Diagnose(ctx context.Context, run runstate.Token, d *stage.Diagnosis) {
	if s.client.lists.Load() == listsDenied {
		d.Warn("list uploads", "it is denied, so a killed run can leave invisible uploads that gc cannot find",
			"give the bucket an AbortIncompleteMultipartUpload lifecycle rule, or allow s3:ListBucketMultipartUploads")
	}

	const name = "conditional publish"
	const finding = "the server does not enforce If-None-Match on CompleteMultipartUpload, so "
	leave, err := s.Enter(ctx)
	var enforced bool
	if err == nil {
		enforced, err = s.enforcesAbsence(ctx, run)
		leave()
	}
	switch {
	case err != nil || enforced:
		d.Try(name, err, "grant the permission or correct the setting that the error names")
	case s.singleFile():
		d.Warn(name, finding+"two writers that publish this file at the same moment can both succeed, and one's rows are lost",
			"give the name a single writer, put {key} in it, export to a directory, or upgrade the server")
	case s.place.Named:
		d.Warn(name, finding+"a file that another program writes under the same name at the same moment can be replaced",
			"let only clinkctl write these names, or upgrade the server")
	default:
		d.Warn(name, finding+"concurrent exports to a single file can overwrite each other; this destination is not affected, because its file names contain the run ID",
			"keep exporting to directories on this server, or upgrade it")
	}
}

// enforcesAbsence reports whether the server refuses to complete an upload over an existing object.
func (s *sink) enforcesAbsence(ctx context.Context, run runstate.Token) (bool, error) {
	return s.client.enforcesAbsence.Get(ctx, func() (bool, error) {
		reply, err := s.completeOverID(ctx, run, "")
		switch {
		case err != nil || reply == nil || isUnconditional(reply):
			return false, err
		case isTaken(reply) || isConflict(reply):
			return true, nil
		}
		return false, wrap(reply, "test a conditional upload (If-None-Match)")
	})
}

// completeOverID uploads the ID object again, and returns the reply to a completion whose condition
// must fail; match is as for complete. A server that ignores the condition stores the same content,
// so the test leaves nothing to delete.
func (s *sink) completeOverID(ctx context.Context, run runstate.Token, match string) (reply, err error) {
	data := []byte(s.id + "\n")
	w := &writer{sink: s, checksum: s.checksum, artifact: runstate.Artifact{Run: run}, key: s.at.key(idNote), ctx: ctx, size: int64(len(data))}
	if s.checksum.whole() {
		if w.whole = s.checksum.new(); w.whole != nil {
			_, _ = w.whole.Write(data) // cannot fail
		}
	}
	if w.token, err = s.token(); err != nil {
		return nil, err
	}
	if err := w.create(); err != nil {
		return nil, s.refuseChecksum(err)
	}
	defer func() {
		if err != nil || reply != nil { // otherwise the upload has become the ID
			err = errors.Join(err, s.abortUpload(context.WithoutCancel(ctx), w.key, w.upload))
		}
	}()
	if err := w.put(1, data); err != nil {
		return nil, s.refuseChecksum(err)
	}
	h, err := w.handle(0, "")
	if err != nil {
		return nil, err
	}
	p := promise{handle: h}
	if err := json.Unmarshal(h.Payload, &p.payload); err != nil {
		return nil, err
	}
	// complete makes one attempt. Only a definite reply says anything about the server.
	transient := s.settling()
	transient.Retryable = func(err error) bool {
		return (status(err) == 0 || status(err) >= 500) && !isUnconditional(err) && ctx.Err() == nil
	}
	return transient.Do(ctx, func() error { return s.complete(ctx, p, match, true) }), nil
}
