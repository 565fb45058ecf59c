package s3_test

import (
	"errors"
	"io/fs"
	"testing"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// GCS and Azure store the run as clinkctl_run. On S3, that name is free for users.
func TestRunMetadataIsHyphenated(t *testing.T) {
	t.Parallel()
	st, fake := fakeStore(t)
	s, a := st.sink(t, nil).(stage.Recognizer), artifactOfTests
	for name, want := range map[string]runstate.Token{"clinkctl-run": a.Run, "clinkctl_run": ""} {
		fake.PutObject(st.bucket, "x/"+a.Name(), []byte("row"), map[string]string{name: string(a.Run)})
		if got, err := s.PublishedBy(t.Context(), a.Name()); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestProbeNamesAreReserved(t *testing.T) {
	t.Parallel()
	st, _ := fakeStore(t)
	s, name := st.sink(t, nil), stage.Hidden+"/probe-1"
	_, read := s.Note(t.Context(), name)
	_, stat := s.(stage.Directory).File(t.Context(), name)
	for call, err := range map[string]error{"Note": read, "File": stat,
		"PutNote": s.PutNote(t.Context(), name, nil), "Remove": s.(stage.Directory).Remove(t.Context(), name)} {
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: got %v, want an invalid name", call, err)
		}
	}
}
