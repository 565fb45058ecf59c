package ui

import (
	"encoding/json"
	"os"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/runstate/vfs"
)

// Progress is the content of runstate.ProgressFile and of --progress json, as described in
// docs/reference/json.md. It is advisory and never synced.
type Progress struct {
	At      time.Time `json:"at"`
	Job     string    `json:"job"`
	Run     string    `json:"run"`
	Host    string    `json:"host"`
	Process int       `json:"process"`
	Left    bool      `json:"left,omitempty"` // the process has released the run
	// Set if the run was released incomplete.
	Code  outcome.Code `json:"code,omitempty"`
	Error string       `json:"error,omitempty"`
	Cause string       `json:"cause,omitempty"`
	Next  string       `json:"next,omitempty"`
	// DefaultState means that Next lacks --state, because that process did not need it.
	DefaultState bool `json:"default_state,omitempty"`
	outcome.Snapshot
	Rate     int64         `json:"bytes_per_second"`
	Subtasks []ShareRate   `json:"subtasks,omitempty"`
	Stall    *stall.Report `json:"stall,omitempty"`

	SecondsLeft int64 `json:"seconds_left,omitempty"` // until Overall is done; 0 if unknown
}

// Sized reports whether the source has a size, or an estimate that has not been exceeded.
func (p *Progress) Sized() bool { return p.Total > 0 && p.Bytes <= p.Total }

// Percent returns how much of the source all attempts together have read.
func (p *Progress) Percent() int64 { return min(100, 100*(p.Kept+p.Bytes)/max(1, p.Kept+p.Total)) }

// Remaining formats the estimated time for the rest, or returns "" if it is unknown.
func (p *Progress) Remaining() string {
	if p.SecondsLeft > 0 {
		return FormatAge(time.Duration(p.SecondsLeft)*time.Second) + " left"
	}
	if p.Overall != nil || p.Rate <= 0 || !p.Sized() || p.Decision != runstate.Undecided {
		return ""
	}
	return FormatAge(ShareRate{p.Share, p.Rate}.remaining()) + " left"
}

// ReadProgress returns a run's progress, or nil if it is missing or unreadable.
func ReadProgress(fsys vfs.FS, dir string) *Progress {
	data, err := vfs.ReadFile(fsys, path.Join(dir, runstate.ProgressFile))
	if err != nil {
		return nil
	}
	var p Progress
	if json.Unmarshal(data, &p) != nil {
		return nil
	}
	return &p
}

// ObjectStore is implemented by state in an object store.
type ObjectStore interface {
	Replace(name string, data []byte) error
}

// writeProgress replaces the progress file atomically. Errors are ignored: progress is advisory.
func writeProgress(dir string, text []byte) {
	name := path.Join(dir, runstate.ProgressFile)
	if os.WriteFile(name+".new", text, 0o644) == nil {
		_ = os.Rename(name+".new", name)
	}
}

// Stuck reports whether the process fails the health check: it is stalled and past max_run.
func (p *Progress) Stuck() bool { return p.Stall != nil && p.Stall.Overdue }
