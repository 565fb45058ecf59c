package local_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
)

func newSplitStore(t *testing.T) harness.SplitStore {
	w := harness.NewWorkspace(t)
	return harness.SplitStore{Workspace: w, To: w.Path("lake"), Settings: "metadata_to: " + w.Path("records"),
		Files: func() map[string][]byte { return filesBelow(t, w.Path("lake")) }}
}

func filesBelow(t *testing.T, dir string) map[string][]byte {
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// moveRecords does what a refusal advises.
func moveRecords(t *testing.T, from, to string) {
	for name := range filesBelow(t, from) {
		if strings.Contains(name, ".clinkctl/") || strings.Contains(name, "_manifest-") {
			target := filepath.Join(to, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.Rename(filepath.Join(from, name), target)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestMetadataTo(t *testing.T) {
	t.Parallel()
	newSplitStore(t).Exercise()
}

func TestMetadataToIsAddedChangedAndRemoved(t *testing.T) {
	for _, mode := range []string{"keyed", "keyed stateless", "incremental", "incremental stateless", "keyless"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			s := newSplitStore(t)
			run := func(code int, key string) harness.Result {
				t.Helper()
				if strings.HasSuffix(mode, "stateless") {
					s.LoseState()
				}
				switch strings.Fields(mode)[0] {
				case "keyed":
					return s.Exec(code, "run", s.Job("job", "in-{key}.csv", "/dt={key}/"), "--key", key)
				case "keyless":
					return s.Exec(code, "run", s.Job("job", "in-"+key+".csv", "/"), "--mode", "append")
				}
				return s.Exec(code, "run", s.Job("job", "in-*.csv", "/", "incremental: files"))
			}
			s.Settings = ""
			s.Deliver(1)
			run(0, "1")
			from := s.To
			for i, step := range []struct{ key, setting, records, refusal string }{
				{"2", "metadata_to: " + s.Path("a"), s.Path("a/file" + s.To), "same path below " + s.Path("a/file"+s.To)},
				{"3", "metadata_to: " + s.Path("b"), s.Path("b/file" + s.To), "are not in " + s.Path("b/file"+s.To)},
				{"4", "", s.To, "keeps its commit records elsewhere"},
			} {
				s.Settings = step.setting
				s.Deliver(i + 2)
				run(64, step.key).Says(step.refusal)
				moveRecords(t, from, step.records)
				from = step.records
				for _, key := range []string{step.key, "1"} {
					if r := run(0, key); strings.Contains(strings.ToLower(r.Err), "warn") && mode != "keyless" {
						t.Errorf("step %d: %s", i, r.Err)
					}
				}
				s.Exec(0, "verify", s.Path("job.yaml"))
			}
			s.Has("", "1 2 3 4")
		})
	}
}

func TestMetadataToAfterEitherDirectoryIsLost(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	remove := func(name string) {
		s.LoseState()
		if err := os.RemoveAll(s.Path(name)); err != nil {
			t.Fatal(err)
		}
	}
	job := s.Job("job", "in-*.csv", "/", "incremental: files")
	s.Deliver(1)
	s.Exec(0, "run", job)
	remove("lake")
	s.Exec(4, "verify", job).Prints("missing")
	s.Exec(0, "gc", job, "--yes")
	s.Deliver(2)
	s.Exec(0, "run", job)
	s.Has("", "2")

	remove("records")
	s.Exec(64, "run", job).Says("delete every .clinkctl directory")
	remove("lake/.clinkctl")
	s.Exec(0, "run", job)
	s.Has("", "1 2 2")
}

func TestMetadataToWithASingleFile(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	s.Deliver(1)
	job := s.Job("job", "in-{key}.csv", "/{key}.csv")
	s.Exec(0, "run", job, "--key", "1")
	s.LoseState()
	s.Exec(0, "run", job, "--key", "1")
	s.Exec(64, "run", job, "--key", "1", "--overwrite").Says("cannot be replaced with metadata_to")
	s.Has("", "1")
}

func TestInvalidMetadataTo(t *testing.T) {
	t.Parallel()
	s := newSplitStore(t)
	s.Deliver(1)
	for _, c := range []struct{ to, settings, problem string }{
		{"/", "metadata_to: 'records/{key}'", "cannot use variables"},
		{"/", "metadata_to: " + s.To + "/records", "is inside the destination"},
		{"/", "metadata_to: 'ftp://127.0.0.1/records'", "unsupported backend scheme"},
		{"/", "metadata_options: {region: x}", "requires metadata_to"},
		{"/", s.Settings + ", metadata_options: {region: x}", "does not apply to a local directory"},
		{"/", s.Settings + ", layout: dir", "publishes the manifest inside"},
		{"/a.csv", s.Settings + ", replace: ours", "needs the manifests beside"},
	} {
		s.Settings = c.settings
		s.Exec(64, "plan", s.Job("job", "in-1.csv", c.to), "--key", "1").Says(c.problem)
	}
}
