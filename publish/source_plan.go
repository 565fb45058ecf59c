package publish

import (
	"bytes"
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/table/masking"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Reading is how a run read its source. Manifests record it, so that a job that has lost its state
// reads the next source in the same way.
type Reading struct {
	Detect          bool              `json:"detect,omitempty"`           // dialect and partition detection was enabled
	SourceColumns   []runstate.Column `json:"source_columns,omitempty"`   // the input of a select list
	AddedColumns    []string          `json:"added_columns,omitempty"`    // the job's first exports lacked them
	DeferredColumns []string          `json:"deferred_columns,omitempty"` // had no values, and were left out
	Masked          *masking.Tracking `json:"masked,omitempty"`           // identifies the masked ones among SourceColumns
	QueryResult     bool              `json:"query_result,omitempty"`     // the columns were inferred from a DuckDB query's result
}

// ReadingOf extracts the Reading from a run's plan. The plans of the first release, which had no
// detection, lack a revision.
func ReadingOf(b *runstate.Begun) (r Reading) {
	var plan struct {
		Revision int
		Infer    bool
		Select   string
		Columns  []runstate.Column
		Resolved struct {
			Added, Deferred []string
			Masked          *masking.Tracking
		}
		Source struct {
			Connector string
			Detected  struct{ Off bool }
		}
	}
	r.Detect = json.Unmarshal(b.Plan, &plan) == nil && plan.Revision > 0 && !plan.Source.Detected.Off
	r.AddedColumns, r.DeferredColumns = plan.Resolved.Added, plan.Resolved.Deferred
	r.QueryResult = plan.Infer && plan.Source.Connector == "duckdb"
	if plan.Select != "" {
		r.SourceColumns = plan.Columns
		r.Masked = plan.Resolved.Masked
	}
	return r
}

// identityOf extracts the job's identity from a run's plan, or returns nil if it has none.
func identityOf(b *runstate.Begun) *runstate.JobIdentity {
	var plan struct{ Identity *runstate.JobIdentity }
	if json.Unmarshal(b.Plan, &plan) != nil {
		return nil
	}
	return plan.Identity
}

// skipsChecks reports whether a run's plan has left out the job's checks.
func skipsChecks(b *runstate.Begun) bool {
	var plan struct{ Checks struct{ Skipped bool } }
	mayBeSet := bytes.Contains(b.Plan, []byte(`"checks":`)) // this saves decoding a large plan
	return mayBeSet && json.Unmarshal(b.Plan, &plan) == nil && plan.Checks.Skipped
}

// restarts reports whether an incremental run replaces all earlier output of its job.
func restarts(b *runstate.Begun) bool {
	var plan struct{ History struct{ Overwrite *struct{} } }
	mayBeSet := bytes.Contains(b.Plan, []byte(`"overwrite":`)) // this saves decoding a large plan
	return mayBeSet && json.Unmarshal(b.Plan, &plan) == nil && plan.History.Overwrite != nil
}

// scopeOf extracts a sink's replace_where from a run's plan.
func scopeOf(b *runstate.Begun, sink int) string {
	var plan struct {
		Sinks []struct{ Records stage.Capabilities }
	}
	if json.Unmarshal(b.Plan, &plan) != nil || sink >= len(plan.Sinks) {
		return ""
	}
	return plan.Sinks[sink].Records.Scope
}
