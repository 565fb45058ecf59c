package plan

// CursorRange relates a run to the other ranges of its load; see Plan.CommitsRanges.
type CursorRange struct {
	More bool `json:"more,omitempty"` // the load continues after this range

	// The totals of the load's earlier ranges.
	Rows     int64 `json:"rows,omitempty"`
	Rejected int64 `json:"rejected,omitempty"`
	Filtered int64 `json:"filtered,omitempty"`

	// Those that shared the run's snapshot had SharedRecords records, with cursor values after SharedLow.
	SharedLow     string `json:"shared_low,omitempty"`
	SharedRecords int64  `json:"shared_records,omitempty"`
}

// Records returns the number of source records in the load's earlier ranges.
func (r CursorRange) Records() int64 { return r.Rows + r.Rejected + r.Filtered }

// CommitsRanges reports whether the job commits its new rows in ranges of a cursor. Each range is an
// ordinary incremental run, whose own plan does not commit checkpoints.
func (p Plan) CommitsRanges() bool { return p.CommitCheckpoints && p.Source.Cursor != nil }

// CursorRange returns the run's place in its load. It is the zero value for a run that is not a
// range. h may be nil.
func (h *History) CursorRange() CursorRange {
	if h == nil {
		return CursorRange{}
	}
	return h.Range
}
