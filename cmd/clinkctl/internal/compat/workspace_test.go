//go:build linux

package compat

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	recording      = flag.String("record", "", "record the test data of this release")
	long           = flag.Bool("long", false, "continue the fixtures of every release in every way")
	releasedBinary = flag.String("binary", "", "the binary of the release to record")
)

// The releases that introduced the features under test.
const (
	first   = "a6e695e"
	second  = "641c604"
	third   = "b5b4660e"
	fourth  = "f522b220"
	fifth   = "828b0d27"
	sixth   = "e24d2568"
	seventh = "8449557f"
)

// offers reports whether the binary under test has the features of a release.
func offers(release string) bool {
	return *recording == "" || slices.Contains(Since(release), *recording)
}

// sameFile returns the flag that lets a new key export a file again. No recorded release needs it.
func sameFile() string {
	if *recording != "" {
		return ""
	}
	return " --set on_existing=add"
}

// eachRelease runs a test for the given release and the later ones.
func eachRelease(t *testing.T, since string, test func(t *testing.T, release string)) {
	t.Parallel()
	for _, release := range Since(since) {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

// waysFor chooses among the ways to continue a fixture: all for the latest release or with -long, and
// otherwise one, so that the suite grows little with each release. Releases take turns at the ways.
func waysFor[T any](release string, ways map[string]T) map[string]T {
	age := len(Since(release)) - 1
	if age == 0 || *long {
		return ways
	}

	names := slices.Sorted(maps.Keys(ways))
	chosen := names[age%len(names)]
	return map[string]T{chosen: ways[chosen]}
}

var buildDir string

func TestMain(m *testing.M) {
	var err error
	if buildDir, err = os.MkdirTemp("", "clinkctl-build-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
}

// The programs under test. The slim build starts several times faster, so the other serves only the
// tests that match needsEveryConnector.
var (
	slimBinary = sync.OnceValues(func() (string, error) { return build("slim", "-tags=slim") })
	fullBinary = sync.OnceValues(func() (string, error) { return build("full") })

	needsEveryConnector = regexp.MustCompile(`^Test(Iceberg|InterfaceOutput)`)
)

// binary returns the program for a test.
func binary(t *testing.T) (string, error) {
	if *recording != "" {
		return *releasedBinary, nil
	}
	if needsEveryConnector.MatchString(t.Name()) {
		return fullBinary()
	}
	return slimBinary()
}

// build compiles the working tree, and returns the path of the program.
func build(variant string, flags ...string) (string, error) {
	// The test cache cannot see what a child process reads. Listing the source directories makes
	// the cached result depend on them.
	const root = "../../../.."
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && name != root && strings.HasPrefix(d.Name(), ".") {
			return filepath.SkipDir
		}
		return err
	})
	if err != nil {
		return "", err
	}

	name := filepath.Join(buildDir, variant, "clinkctl")
	args := slices.Concat([]string{"build", "-ldflags=-s -w", "-o", name}, flags, []string{"../.."})
	if out, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return name, nil
}

// workspace is a working directory and an object store in which the binary runs.
type workspace struct {
	t     *testing.T
	dir   string
	store *objectStore
}

// newWorkspace creates an empty workspace. Journals and plan digests contain absolute paths, so
// its path is fixed. A lock on the directory keeps concurrent tests apart.
func newWorkspace(t *testing.T, name string) *workspace {
	w := &workspace{t: t, dir: "/tmp/clinkctl-compat-" + name}
	for !w.tryLock() {
	}
	w.reset()
	return w
}

// tryLock waits for the lock. It returns false if the previous holder has removed the directory.
func (w *workspace) tryLock() bool {
	check(w.t, os.MkdirAll(w.dir, 0o755))
	dir, err := os.Open(w.dir)
	if os.IsNotExist(err) {
		return false
	}
	check(w.t, err)
	w.t.Cleanup(func() { check(w.t, dir.Close()) })
	check(w.t, syscall.Flock(int(dir.Fd()), syscall.LOCK_EX))
	locked, err := dir.Stat()
	check(w.t, err)
	if current, err := os.Stat(w.dir); err != nil || !os.SameFile(locked, current) {
		check(w.t, syscall.Flock(int(dir.Fd()), syscall.LOCK_UN))
		return false
	}
	w.t.Cleanup(func() { check(w.t, os.RemoveAll(w.dir)) })
	return true
}

func (w *workspace) reset() {
	w.remove("*")
	w.store = newObjectStore(w.t)
}

func (w *workspace) glob(pattern string) []string {
	names, err := fs.Glob(os.DirFS(w.dir), pattern)
	check(w.t, err)
	return names
}

func (w *workspace) remove(pattern string) {
	for _, name := range w.glob(pattern) {
		check(w.t, os.RemoveAll(filepath.Join(w.dir, name)))
	}
}

func (w *workspace) write(name, text string) {
	check(w.t, os.MkdirAll(filepath.Dir(filepath.Join(w.dir, name)), 0o755))
	check(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o644))
}

func (w *workspace) read(name string) string {
	data, err := os.ReadFile(filepath.Join(w.dir, name))
	check(w.t, err)
	return string(data)
}

// command prepares the binary with space-separated arguments and none of the caller's environment.
func (w *workspace) command(args string, env ...string) *exec.Cmd {
	name, err := binary(w.t)
	check(w.t, err)
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*time.Minute)
	w.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, strings.Fields(args)...)
	cmd.Dir = w.dir
	cmd.Env = append([]string{
		"HOME=" + w.dir, "PATH=/usr/bin:/bin", "CLINKCTL_STATE=state", shortLease(),
		"GOGC=400", // or the full build collects garbage throughout its start
		"AWS_ENDPOINT_URL=" + w.store.url, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=test-access-key", "AWS_SECRET_ACCESS_KEY=test-secret-key",
	}, env...)
	return cmd
}

// shortLease returns the variable that lets a run be taken over within a second.
func shortLease() string {
	if *recording == first { // which has no such setting
		return "CLINKCTL_TEST_BEAT=100ms"
	}
	return "CLINKCTL_LEASE=1s"
}

// run runs the binary and requires the given exit code.
func (w *workspace) run(code int, args string, env ...string) (stdout, stderr string) {
	w.t.Helper()
	var out, errOut bytes.Buffer
	cmd := w.command(args, env...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != code {
		w.t.Fatalf("%v clinkctl %s: got %v, want exit code %d\n%s%s", env, args, err, code, &out, &errOut)
	}
	return out.String(), errOut.String()
}

// ok runs a command that must succeed and returns its standard output.
func (w *workspace) ok(args string, env ...string) string {
	w.t.Helper()
	out, _ := w.run(0, args, env...)
	return out
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
