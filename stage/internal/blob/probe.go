package blob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Probe publishes a test file in the staging directory, so that missing permissions and invalid
// options surface before the commit decision. It then checks that preconditions protect the file,
// unless that is known: Google allows only one write per second to a name.
func (s *sink) Probe(ctx context.Context, run runstate.Token) error {
	_, invalid := runstate.ParseToken(string(run))
	return s.do(ctx, invalid, func() error {
		err := s.History.CheckFree(ctx, s.place, run)
		switch {
		case err != nil:
		case s.place.Under == "":
			err = s.probe(ctx, run)
		case s.place.File == "": // for a single file, the root's probe has tested the server
			err = s.probeMember(ctx, run)
		}
		if err != nil {
			return fmt.Errorf("probe %s: %w", s.at, err)
		}
		s.renewed.Store(true)
		s.renewID(ctx)
		return nil
	})
}

// probeMember tests the server once for all tables of a set. Permissions can differ by prefix, so each
// other directory must accept a write, which its precondition keeps from changing anything.
func (s *sink) probeMember(ctx context.Context, run runstate.Token) error {
	ran, err := s.probed.Do(ctx, string(run), func() error { return s.probe(ctx, run) })
	if ran || s.History.CreatedID() {
		return err
	}

	err = s.bucket.Put(ctx, s.at.Key(stage.IDNote), Absent, []byte(s.id+"\n"), nil)
	if errors.Is(err, ErrPrecondition) {
		return nil
	}
	return err
}

func (s *sink) probe(ctx context.Context, run runstate.Token) (err error) {
	name, err := NewToken(s.env.Random)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &probe{sink: s, run: run, key: s.stagingKey(run, name)}
	defer func() {
		for _, key := range p.written {
			err = cmp.Or(err, s.delete(context.WithoutCancel(ctx), key, Any))
		}
	}()
	published, err := p.publish(ctx)
	if err != nil || s.bucket.Traits().EnforcesPreconditions {
		return err
	}
	return p.checkPreconditions(ctx, published)
}

// probe stages test files that all have the same final key.
type probe struct {
	sink    *sink
	run     runstate.Token
	key     string
	written []string // keys that may exist
}

var errNotKept = fmt.Errorf("%w: the server did not keep a test file's data or metadata, so commits cannot be verified; check the endpoint and any proxy", stage.ErrRefused)

func (p *probe) stage(ctx context.Context) (f File, _ Object, _ error) {
	s, data := p.sink, []byte(p.run)
	payload, err := s.newPayload()
	if err != nil {
		return f, Object{}, err
	}
	payload.Key, payload.Parts = p.key, 1
	f = s.describe(runstate.Artifact{Run: p.run}, payload, int64(len(data)))
	delete(f.StagingMetadata, metaName)
	upload := s.bucket.Upload(ctx, f)
	if err := upload.Part(ctx, 0, data); err != nil {
		return f, Object{}, err
	}
	p.written = append(p.written, f.StagingKey)
	if f.Checksum, err = upload.Finish(ctx, f.Size); err != nil {
		return f, Object{}, err
	}
	staging, err := s.bucket.Staged(ctx, f)
	if err == nil && staging.Damage != "" {
		err = errNotKept
	}
	return f, staging.Object, err
}

func (p *probe) publish(ctx context.Context) (Object, error) {
	f, staging, err := p.stage(ctx)
	if err != nil {
		return Object{}, err
	}
	// A retry after a lost reply fails, so only the object shows whether the commit succeeded.
	moved, commitErr := p.sink.bucket.Commit(ctx, f, staging, Absent)
	if moved {
		p.written = nil
	}
	p.written = append(p.written, f.Key)
	published, err := p.sink.bucket.Stat(ctx, f.Key)
	if err != nil {
		return Object{}, cmp.Or(commitErr, err)
	} else if f.mismatch(published) != "" {
		return Object{}, errNotKept
	}
	return published, nil
}

// checkPreconditions sends requests that must fail. It needs two objects, so that the version of each
// is a well-formed but wrong version of the other.
func (p *probe) checkPreconditions(ctx context.Context, published Object) error {
	bucket := p.sink.bucket
	f, staging, err := p.stage(ctx)
	if err != nil {
		return err
	}
	commit := func(match Version) error {
		_, err := bucket.Commit(ctx, f, staging, match)
		return err
	}
	for _, test := range []struct {
		action string
		send   func() error
	}{
		{"creating an object", func() error { return bucket.Put(ctx, staging.Key, Absent, []byte("probe"), nil) }},
		{"publishing a file", func() error { return commit(Absent) }},
		{"replacing a file", func() error { return commit(staging.Version) }},
		{"deleting an object", func() error { return bucket.Delete(ctx, staging.Key, published.Version) }},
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
