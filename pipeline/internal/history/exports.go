package history

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clinkctl/clinkctl/pipeline/internal/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// Export is a committed export, as its destinations record it.
type Export struct {
	Run      runstate.Token `json:"run"`
	Job      string         `json:"job"`
	Key      string         `json:"key,omitempty"`
	Again    int            `json:"again,omitempty"`
	State    string         `json:"state"`
	Rows     int64          `json:"rows"`
	Began    time.Time      `json:"began"`
	Ended    time.Time      `json:"ended,omitzero"` // unknown for some exports
	Position string         `json:"position,omitempty"`
	To       []string       `json:"to"`
	// Variables holds the values of the job's own variables, as runstate.JobIdentity does.
	Variables map[string]string `json:"variables,omitempty"`
}

// The values of Export.State, besides runstate.Done and runstate.Partial.
const (
	StateIncomplete = "incomplete" // committed, but not fully published
	StateDeleted    = "deleted"    // by forget or --overwrite
	StateLost       = "lost"       // see Loss
)

// Exports returns the exports in a scope, oldest first.
func (scanner *Scanner) Exports(ctx context.Context, scope Scope, activity *Activity) (exports []Export, err error) {
	v, err := scanner.Scan(ctx, scope, activity)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	byRun := map[runstate.Token]*Export{}
	for _, s := range v.Sites {
		if s.Err != nil {
			return nil, outcome.DestinationFailure(s.At.To, s.Err)
		}
		for _, m := range s.Manifests {
			if m.Rejects || scope.Job != "" && m.Job != scope.Job {
				continue
			}
			if byRun[m.Run] == nil {
				byRun[m.Run] = &Export{Run: m.Run, Job: m.Job, Key: m.Key, Again: m.Again, State: string(m.Outcome), Rows: m.Rows, Began: m.Run.Began(), Position: m.Position}
			}
			byRun[m.Run].To = append(byRun[m.Run].To, s.At.To)
		}
	}
	for _, run := range slices.Sorted(maps.Keys(byRun)) {
		exports = append(exports, *byRun[run])
	}
	return exports, nil
}
