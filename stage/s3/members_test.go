package s3_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/s3"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

// openMembers searches and then opens the directories of n tables, as a first run does.
func openMembers(t *testing.T, st *store, n int) ([]stage.Sink, []error) {
	backend := s3.Backend(st.env(nil))
	sinks, errs := make([]stage.Sink, n), make([]error, n)
	batch.Each(t.Context(), n, batch.Width, func(ctx context.Context, i int) {
		at := st.at(fmt.Sprint("lake/t", i), nil)
		at.Under = st.at("lake", nil).To
		at.Passive = true
		if reader, err := backend.Open(ctx, at, false); err == nil {
			_, _ = reader.Manifests(ctx) // only its requests matter
			_ = reader.Close()
		}

		at.Passive = false
		sinks[i], errs[i] = backend.Open(ctx, at, true)
		if errs[i] == nil {
			t.Cleanup(func() { must(t, sinks[i].Close()) })
			errs[i] = sinks[i].(stage.Prober).Probe(ctx, artifactOfTests.Run)
		}
	})
	return sinks, errs
}

func TestNewMembersShareRequests(t *testing.T) {
	t.Parallel()
	cost := func(n int) int {
		st, fake := fakeStore(t)
		_, errs := openMembers(t, st, n)
		must(t, errors.Join(errs...))
		return len(fake.Requests())
	}
	if each := (cost(12) - cost(2)) / 10; each > 2 {
		t.Errorf("%d requests per table, want only those that write and read its ID", each)
	}
}

func TestDeniedMemberFailsAlone(t *testing.T) {
	t.Parallel()
	st, fake := fakeStore(t)
	for _, state := range []string{"new", "used"} {
		fake.Set(s3test.Deny, s3test.On{Key: "/t2/", Verb: s3test.PutObject})
		fake.Set(s3test.Deny, s3test.On{Key: "/t2/", Verb: s3test.CreateMultipartUpload})
		_, errs := openMembers(t, st, 3)
		if errs[0] != nil || errs[1] != nil || errs[2] == nil {
			t.Errorf("%s directories: got %v, want an error for the last", state, errs)
		}

		fake.Unset(s3test.Deny)
		_, errs = openMembers(t, st, 3)
		must(t, errors.Join(errs...))
	}
}

func TestMembersSweepUploadOfLostReply(t *testing.T) {
	t.Parallel()
	for _, kind := range []s3test.Kind{"", s3test.MinIO} {
		st, fake := fakeStore(t)
		fake.Like(kind)
		sinks, errs := openMembers(t, st, 3)
		must(t, errors.Join(errs...))

		fake.Set(s3test.ErrorAfter, s3test.On{Verb: s3test.CreateMultipartUpload, Key: "/t1/", Times: 1})
		for _, s := range sinks {
			w, err := s.(stage.Bytes).Create(t.Context(), artifactOfTests)
			must(t, err)
			h, err := prepare(t, w, []byte("row"))
			must(t, err)
			must(t, s.Publish(t.Context(), h))
		}

		before := fake.Count(s3test.ListMultipartUploads)
		must(t, batch.UntilError(t.Context(), len(sinks), batch.Width, func(ctx context.Context, i int) error {
			return sinks[i].Sweep(ctx, artifactOfTests.Run, nil)
		}))
		listings := fake.Count(s3test.ListMultipartUploads) - before
		if left := fake.Uploads(st.bucket); len(left) > 0 || listings >= len(sinks) {
			t.Errorf("like %q: %d listings have left %d uploads", kind, listings, len(left))
		}
	}
}
