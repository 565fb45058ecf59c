package plan

import "slices"

// Changes holds the settings of a job that reads its source's log of changes.
type Changes struct {
	Slot      string   `json:"slot,omitempty"`   // "" derives the name from the job's
	Create    bool     `json:"create,omitempty"` // the job may create and alter its slot and publication
	Resync    []string `json:"resync,omitempty"` // patterns of the tables to copy again
	StepBytes int64    `json:"step_bytes"`       // of changes, after which a run commits

	// These do not affect digests.
	SetReplicaIdentity    bool `json:"set_replica_identity,omitempty"`    // the job may set it to FULL where it needs that
	FullIdentities        bool `json:"full_identities,omitempty"`         // and on all other tables that it does not harm
	KeepDroppedPartitions bool `json:"keep_dropped_partitions,omitempty"` // their rows stay at the destinations
	CopyInSteps           bool `json:"copy_in_steps,omitempty"`           // commit: checkpoint, with which StepBytes also limits copies
	CopyOnLogGap          bool `json:"copy_on_log_gap,omitempty"`         // on_log_gap: copy

	// Publication names a PostgreSQL publication that the job only reads. If it is "", the job has its own.
	Publication string `json:"publication,omitempty"`

	// PostponeAfter is how long a command waits for locked tables. If it is nil, that depends on the table.
	PostponeAfter *Duration `json:"postpone_after,omitempty"`

	// SliceSubtasks is the setting subtasks of a job that copies one table in steps. Its Plan.Subtasks is 1,
	// because a mirror takes one artifact.
	SliceSubtasks int `json:"slice_subtasks,omitempty"`
}

// withoutChangePolicies returns p without Extend, and without the settings of change capture that digests ignore.
func (p Plan) withoutChangePolicies() Plan {
	p.Extend = false
	p.OnlyOwnTables = false
	if p.CapturesChanges() {
		p.Incremental = new(*p.Incremental)
		c := *p.Incremental.Changes
		c.SetReplicaIdentity = false
		c.FullIdentities = false
		c.KeepDroppedPartitions = false
		c.PostponeAfter = nil
		c.CopyInSteps = false
		c.SliceSubtasks = 0
		c.CopyOnLogGap = false
		c.Publication = ""
		p.Incremental.Changes = &c
	}
	return p
}

// CopyConnections returns how many connections a change capture job may use at each end of a copy.
func CopyConnections(p Plan) int { return max(1, p.Subtasks, p.Incremental.Changes.SliceSubtasks) }

// CapturesChanges reports whether the plan's rows come from a log of changes.
func (p Plan) CapturesChanges() bool { return p.Incremental != nil && p.Incremental.Changes != nil }

// Mirrors reports whether the sink is a table to which captured changes are applied.
func (s Sink) Mirrors() bool { return s.Records != nil && s.Records.Mirrors }

// OnlyMirrors reports whether every row sink of a table's plan is one.
func (p Plan) OnlyMirrors() bool {
	return !slices.ContainsFunc(p.RowSinks(), func(s Sink) bool { return !s.Mirrors() })
}

// AllTables is the value of Changes.Resync that makes a job start again.
const AllTables = "*"

// ResyncsAll reports whether the run copies every table again.
func (p Plan) ResyncsAll() bool {
	return p.CapturesChanges() && (slices.Contains(p.Incremental.Changes.Resync, AllTables) || !p.ManyTables() && len(p.Incremental.Changes.Resync) > 0)
}
