package status

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/atomicfile"
	"github.com/clinkctl/clinkctl/internal/clockskew"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/table/access"
	"github.com/clinkctl/clinkctl/pipeline"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// An incremental job that finds no new data leaves no run, so it notes that time for monitoring. The notes
// are not directly in the job's directory, because a change to that makes the run index stale.
const (
	upToDateFile = ui.MonitoringDir + "/up-to-date" // the time, for any job with the name
	upToDateDir  = ui.MonitoringDir + "/idle"       // an idleNote for each set of destinations
)

type idleNote struct {
	At time.Time `json:"at"`
	To []string  `json:"to"`
}

// NoteUpToDate records the successes among results that left no run. Failures are only logged.
func NoteUpToDate(e *pipeline.Engine, results []outcome.Result, log *slog.Logger) {
	for _, r := range results {
		if !r.UpToDate || r.Blocked() {
			continue
		}
		dir, now := path.Join(e.State, r.Job), e.Patience.Now().UTC()
		digest := sha256.New()
		for _, to := range r.Sinks {
			fmt.Fprintln(digest, access.WithoutUser(to))
		}
		name := fmt.Sprintf("%.8x", digest.Sum(nil))
		note, err := json.Marshal(idleNote{now, r.Sinks})
		err = errors.Join(err,
			replaceFile(e, path.Join(dir, upToDateFile), now.Format(time.RFC3339Nano)),
			replaceFile(e, path.Join(dir, upToDateDir, name), string(note)))
		if err != nil {
			message.Warnf("not_recorded", "cannot record this success for status --max-age").Log(log, "error", err)
		}
	}
}

func replaceFile(e *pipeline.Engine, name, text string) error {
	if store, ok := e.FS.(ui.ObjectStore); ok {
		return store.Replace(name, []byte(text))
	}
	if _, err := vfs.MkdirAll(e.FS, path.Dir(name)); err != nil {
		return err
	}
	return atomicfile.Write(name, text)
}

// lastUpToDate returns when a job last found no new data, or zero if that is unknown or in the future. p is
// its job file's plan, or nil.
func lastUpToDate(e *pipeline.Engine, job string, p *plan.Plan) time.Time {
	data, _ := vfs.ReadFile(e.FS, path.Join(e.State, job, upToDateFile))
	at, _ := time.Parse(time.RFC3339Nano, string(data))
	if p != nil && !at.IsZero() {
		at = ownUpToDate(e, *p, at)
	}
	if clockskew.InFuture(at, e.Patience.Now()) {
		return time.Time{}
	}
	return at
}

// ownUpToDate returns the time in upToDateFile, unless another job has noted it. Older releases write only that file.
func ownUpToDate(e *pipeline.Engine, p plan.Plan, latest time.Time) (own time.Time) {
	dir, foreign := path.Join(e.State, p.Name, upToDateDir), false
	names, _ := e.FS.List(dir)
	for _, name := range names {
		var note idleNote
		data, _ := vfs.ReadFile(e.FS, path.Join(dir, name))
		if json.Unmarshal(data, &note) != nil || p.SharedSinks("", note.To) == 0 {
			foreign = foreign || note.At.Equal(latest)
		} else if note.At.After(own) {
			own = note.At
		}
	}
	if foreign {
		return own
	}
	return latest
}
