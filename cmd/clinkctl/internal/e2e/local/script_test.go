// Package local_test tests the command line on local and in-memory destinations. Scripts start this
// test binary about a thousand times, so avoid imports with slow initialization.
package local_test

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/e2e/harness"
	"github.com/clinkctl/clinkctl/stage/s3/s3test"
)

func TestMain(m *testing.M) { harness.MainSlim(m, nil) }

// TestScripts runs the command line as users do.
func TestScripts(t *testing.T) { runScripts(t, "testdata") }

func runScripts(t *testing.T, dir string) {
	harness.RunScripts(t, testscript.Params{Dir: dir, Cmds: map[string]func(*testscript.TestScript, bool, []string){"zip": cmdZip, "gzip": cmdGzip}, Setup: func(env *testscript.Env) error {
		env.Setenv("WORLD", filepath.Join(env.WorkDir, ".tmp"))
		return nil
	}})
}

// serveExampleBucket points the process's environment at an in-memory S3 server that has the bucket
// of the example jobs.
func serveExampleBucket(t *testing.T) {
	store := s3test.New(s3test.Options{Buckets: []string{"lake"}, AccessKey: "access", SecretKey: "secret"})
	server := httptest.NewServer(store)
	t.Cleanup(server.Close)
	t.Cleanup(store.Close)
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "CLINKCTL_") {
			t.Setenv(name, "")
		}
	}
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": server.URL, "AWS_ACCESS_KEY_ID": "access", "AWS_SECRET_ACCESS_KEY": "secret",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
		"CLINKCTL_STATE": t.TempDir(),
	} {
		t.Setenv(name, value)
	}
}
