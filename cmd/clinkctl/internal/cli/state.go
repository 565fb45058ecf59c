package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/wiring"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/sink/splitsink"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/job"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/objects"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// stateLocation is an opened state location, with the flags that suggested commands need to find it.
type stateLocation struct {
	name  string // directory or URL, for messages
	dir   string // absolute path in fsys, symbolic links resolved
	fsys  vfs.FS
	flags shell.Words
}

// stateOpener resolves and opens state locations.
type stateOpener struct {
	wiring wiring.Wiring
	log    *slog.Logger
}

func (a *app) states() stateOpener { return stateOpener{a.wiring, a.log} }

// stateAtSink is the --state value that keeps the state at the root of the first destination.
const stateAtSink = "sink"

// Lease limits for state in an object store.
const (
	heartbeatsPerLease = 6 // missed heartbeats after which runstate/objects allows a takeover
	minLease           = time.Second
)

// fromFlags opens the state for a command that has no job file.
func (o stateOpener) fromFlags(s *config.Settings) (stateLocation, error) {
	lease, err := s.Duration(config.LeaseOption(), 0)
	if err != nil {
		return stateLocation{}, err
	}
	return o.forJob(&job.Job{State: s.Text(config.StateOption()), Lease: lease}, s.NeedsStateFlag())
}

// forJob opens a job's state location, or the default one. repeat adds --state to suggested
// commands.
func (o stateOpener) forJob(j *job.Job, repeat bool) (stateLocation, error) {
	if j.Lease != 0 && j.Lease < minLease {
		return stateLocation{}, config.UsageErrorf("the lease must be at least %v, got %v", minLease, j.Lease)
	}

	given := location.Local(j.State)
	if err := location.Check(given); err != nil {
		return stateLocation{}, config.UsageErrorf("the state location %w", err)
	}
	if given == stateAtSink || strings.Contains(given, "://") {
		return o.inObjectStore(given, j.Plan.Sinks, j.Lease)
	}

	dir := given
	if dir == "" {
		repeat = false
		dir = o.defaultDir()
	}
	if dir == "" {
		if _, err := o.wiring.FS.Real("/"); err != nil { // this platform has no local state
			return stateLocation{}, err
		}
		return stateLocation{}, config.UsageErrorf("cannot determine the state directory; set --state, CLINKCTL_STATE, `state:` in the job " +
			"file, STATE_DIRECTORY (systemd), XDG_STATE_HOME or HOME")
	}

	abs, err := filepath.Abs(dir)
	if err != nil {
		return stateLocation{}, err
	}
	real, err := o.wiring.FS.Real(filepath.ToSlash(abs))
	if err != nil {
		return stateLocation{}, err
	}
	if info, err := o.wiring.FS.Stat(real); err == nil && !info.Dir {
		return stateLocation{}, &outcome.Failure{Code: outcome.Usage, Err: config.UsageErrorf("state: %s is not a directory", real)}
	}

	h := stateLocation{name: real, dir: real, fsys: vfs.Private(o.wiring.FS, real)}
	if repeat {
		h.flags = shell.Format("--state %s", real)
	}
	return h, nil
}

// errStateUnusable marks the errors of probe.
var errStateUnusable = errors.New("the state cannot be used")

// probe checks that an object store supports the conditional writes that locking needs.
// Read-only commands skip it. silent is the exit code to use if the store is unreachable.
func (h stateLocation) probe(silent outcome.Code) error {
	store, ok := h.fsys.(*objects.FS)
	if !ok {
		return nil
	}
	err := store.Probe(".probe")
	if err == nil {
		return nil
	}

	code := silent
	if errors.Is(err, objects.ErrRefused) || errors.Is(err, stage.ErrRefused) {
		code = outcome.Usage
	}
	failure := &outcome.Failure{Code: code, Err: cause.Tag(fmt.Errorf("state %s: %w", h.name, err), errStateUnusable)}
	return failure.Because(cause.State)
}

// command returns a clinkctl command to suggest, with the flags that select the state.
func (h stateLocation) command(format string, args ...any) shell.Words {
	return shell.Format("clinkctl %s %s", shell.Format(format, args...), h.flags)
}

// ephemeralWarning returns a warning if the state directory is on ephemeral storage, or the zero Message.
func (h stateLocation) ephemeralWarning() message.Message {
	kind, err := h.fsys.Kind(h.dir)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return message.Warnf("check_skipped", "cannot determine the file system of the state directory: %v", err)
	case kind == "tmpfs":
		return message.Warnf("ephemeral_state", "the state directory is in memory (tmpfs): a reboot loses its interrupted runs and findings").
			WithFix("set --state to persistent storage")
	case kind == "overlay":
		return message.Warnf("ephemeral_state", "the state directory is inside the container (overlay): a new container lacks its interrupted runs and findings").
			WithFix("mount a volume or use --state sink")
	}
	return message.Message{}
}

// inObjectStore opens state in an object store.
func (o stateOpener) inObjectStore(given string, sinks []plan.Sink, lease time.Duration) (stateLocation, error) {
	at, err := o.place(given, sinks)
	if err != nil {
		return stateLocation{}, err
	}
	if backend, err := o.wiring.Backend(at.To); err == nil && backend.State == nil && given == stateAtSink {
		return stateLocation{}, config.UsageErrorf("this destination cannot hold state; set --state to a local directory%s", stateSchemes(o.wiring))
	}
	return o.at(at, lease)
}

func (o stateOpener) at(at stage.Place, lease time.Duration) (stateLocation, error) {
	backend, err := stateBackend(o.wiring, at.To)
	if err != nil {
		return stateLocation{}, err
	}
	store, err := backend.State(context.Background(), at)
	if err != nil {
		return stateLocation{}, fmt.Errorf("open the state at %s: %w", at.To, err)
	}

	period := cmp.Or(lease/heartbeatsPerLease, o.wiring.Beat)
	fsys := objects.New(store, objects.Env{Random: o.wiring.Random, Period: period, Log: o.log,
		Now: o.wiring.Now, Sleep: retry.Sleep, Watch: o.leaseWaitLogger()})
	return stateLocation{name: at.To, dir: "/", fsys: fsys, flags: shell.Format("--state %s", at.To)}, nil
}

// place resolves a state URL, with the connection options of the first sink of the same scheme.
// State in a sink's bucket also takes that sink's encryption and ACL, which a policy may require.
// A metadata_to in the same bucket takes precedence.
func (o stateOpener) place(given string, sinks []plan.Sink) (stage.Place, error) {
	if given == stateAtSink {
		if len(sinks) == 0 {
			return stage.Place{}, config.UsageErrorf("--state sink requires a job file; pass one, or use --state s3://...")
		}
		root := splitsink.Records(sinks[0].Root())
		return stage.Place{To: root.To + "/" + stage.Hidden + "/state", Reach: root.Reach, Shape: root.Shape}, nil
	}

	backend, err := stateBackend(o.wiring, given)
	if err != nil {
		return stage.Place{}, err
	}

	var places []stage.Place
	for _, s := range sinks {
		if base := splitsink.Base(s.Reach); location.Server(base.To) == location.Server(given) {
			places = slices.Insert(places, 0, base)
		}
		places = append(places, stage.Place{To: s.To, Reach: splitsink.Without(s.Reach), Shape: s.Shape})
	}

	var reach, shape map[string]any
	for _, s := range places {
		if strings.HasPrefix(s.To, backend.Scheme+"://") {
			reach = s.Reach
			break
		}
	}
	for _, s := range places {
		// The same bucket name at another endpoint or account is another bucket.
		if location.Server(s.To) == location.Server(given) && s.Reach["endpoint"] == reach["endpoint"] && s.Reach["account"] == reach["account"] {
			shape = s.Shape
			break
		}
	}

	if backend.Expand == nil {
		return stage.Place{To: given, Reach: reach, Shape: shape}, nil
	}
	at, err := backend.Expand(given, reach, 0)
	if err != nil {
		return at, config.UsageErrorf("state: %w", err)
	}
	if shape != nil {
		at.Shape = shape
	}
	return at, nil
}

// spoolDir returns the default spool directory for state in an object store, and otherwise "".
func (o stateOpener) spoolDir(home stateLocation) string {
	if _, remote := home.fsys.(runstate.Claimer); !remote {
		return ""
	}
	return path.Join(cmp.Or(o.defaultDir(), fmt.Sprintf("%s/clinkctl-%d", os.TempDir(), os.Getuid())), ".spool")
}

// defaultDir returns the default state directory, or "". Relative paths are ignored, as the
// XDG specification requires.
func (o stateOpener) defaultDir() string {
	first, _, _ := strings.Cut(o.wiring.Getenv("STATE_DIRECTORY"), ":")
	if path.IsAbs(first) {
		return first
	}
	if xdg := o.wiring.Getenv("XDG_STATE_HOME"); path.IsAbs(xdg) {
		return path.Join(xdg, "clinkctl")
	}
	if home := o.wiring.Getenv("HOME"); path.IsAbs(home) {
		return path.Join(home, ".local", "state", "clinkctl")
	}
	return ""
}

// stateBackend returns the backend of a state URL.
func stateBackend(w wiring.Wiring, url string) (stage.Backend, error) {
	backend, err := w.Backend(url)
	if _, omitted := errors.AsType[wiring.OmittedError](err); omitted {
		return backend, config.UsageErrorf("state: %w", err)
	}
	if err != nil || backend.State == nil {
		scheme, _, _ := strings.Cut(url, "://") // the rest may hold a password
		return backend, config.UsageErrorf("unsupported state location %s://; use a local directory%s", scheme, stateSchemes(w))
	}
	return backend, nil
}

// stateSchemes lists the URL schemes that can hold state.
func stateSchemes(w wiring.Wiring) string {
	text := ""
	for _, b := range w.Included() {
		if b.State != nil {
			text += " or " + b.Scheme + "://..."
		}
	}
	return text
}

// leaseWaitLogger reports the wait for a lease once per run, although the wait starts over with
// each heartbeat of a live owner.
func (o stateOpener) leaseWaitLogger() func(run string, most time.Duration) {
	var logged sync.Map
	return func(run string, most time.Duration) {
		if _, repeated := logged.LoadOrStore(run, true); !repeated {
			o.log.Info("waiting for the previous owner's lease to expire", "run", run, "at most", most.Round(time.Millisecond))
		}
	}
}
