package blob

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Probe publishes a test file in the staging directory, so that missing permissions and invalid
// options surface before the commit decision. It then checks that preconditions protect the file.
func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	_, invalid := runstate.ParseToken(string(run))
	return s.do(ctx, invalid, func() error {
		err := s.History.CheckFree(ctx, s.place, run)
		if err == nil && (s.place.Under == "" || s.place.File == "") { // otherwise the root's probe has tested the server
			err = s.probe(ctx, run)
		}
		if err != nil {
			return fmt.Errorf("probe %s: %w", s.at, err)
		}
		s.renewed.Store(true)
		s.renewID(ctx)
		return nil
	})
}

func (s *sink) probe(ctx context.Context, run runstate.Token) (err error) {
	p, err := s.newPayload()
	if err != nil {
		return err
	}
	data := []byte(run)
	p.Key, p.Parts = s.stagingKey(run, p.Token), 1
	f := s.describe(runstate.Artifact{Run: run}, p, int64(len(data)))
	delete(f.StagingMetadata, metaName)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	upload := s.bucket.Upload(ctx, f)
	if err := upload.Part(ctx, 0, data); err != nil {
		return err
	}
	defer func() {
		for _, key := range []string{f.Key, f.StagingKey} {
			if deleteErr := s.delete(context.WithoutCancel(ctx), key, Any); err == nil {
				err = deleteErr
			}
		}
	}()
	if f.Checksum, err = upload.Finish(ctx, f.Size); err != nil {
		return err
	}
	staging, err := s.bucket.Staged(ctx, f)
	if err != nil {
		return err
	}
	// A retry after a lost reply fails its precondition.
	if err := s.bucket.Commit(ctx, f, staging.Object, Absent); err != nil && !errors.Is(err, ErrPrecondition) {
		return err
	}
	published, err := s.bucket.Stat(ctx, f.Key)
	if err != nil {
		return err
	}
	if staging.Damage != "" || f.mismatch(published) != "" {
		return fmt.Errorf("%w: the server did not keep a test file's data or metadata, so commits cannot be verified; check the endpoint and any proxy", stage.ErrRefused)
	}
	return s.probePreconditions(ctx, f, staging.Object)
}

// probePreconditions sends requests that must fail because f is published. The staging object's
// version serves as a well-formed but wrong version of it.
func (s *sink) probePreconditions(ctx context.Context, f File, staging Object) error {
	for _, test := range []struct {
		action string
		send   func() error
	}{
		{"creating an object", func() error { return s.bucket.Put(ctx, f.Key, Absent, []byte("probe"), nil) }},
		{"publishing a file", func() error { return s.bucket.Commit(ctx, f, staging, Absent) }},
		{"replacing a file", func() error { return s.bucket.Commit(ctx, f, staging, staging.Version) }},
		{"deleting an object", func() error { return s.bucket.Delete(ctx, f.Key, staging.Version) }},
	} {
		if err := test.send(); err == nil {
			return fmt.Errorf("%w: the server ignores preconditions when %s, so concurrent runs could overwrite each other; use a server that enforces them", stage.ErrRefused, test.action)
		} else if !errors.Is(err, ErrPrecondition) {
			return err
		}
	}
	return nil
}

// renewID rewrites an old ID object, so that a lifecycle rule does not delete it while the run needs
// it. Failure is harmless in itself, and OpenID restores an expired ID from the marks.
func (s *sink) renewID(ctx context.Context) {
	o, err := s.Stat(ctx, stage.IDNote)
	if err != nil || s.env.Now().Sub(o.Modified) < time.Hour {
		return
	}
	if id, err := s.History.ReadID(ctx); err == nil && id == s.id {
		_ = s.bucket.Put(ctx, o.Key, o.Version, []byte(id+"\n"), nil)
	}
}
