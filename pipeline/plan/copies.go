package plan

// TableCopy says how far the copy of a table has come after a run of a change capture job. The sizes
// are estimates of what the source stores.
type TableCopy struct {
	Table string    `json:"table"`
	Phase CopyPhase `json:"phase"`
	Bytes int64     `json:"bytes"`          // of the whole copy
	Done  int64     `json:"done,omitempty"` // the part of Bytes that is copied after the run

	Paused string `json:"paused,omitempty"` // why it has failed to advance; it quotes no value

	// FromEmpty means that the mirrors have only the rows of unfinished copies, and no earlier version
	// of the whole table.
	FromEmpty bool `json:"from_empty,omitempty"`

	// For a copy that waits.
	Replaces bool `json:"replaces,omitempty"` // it replaces earlier rows
	Resynced bool `json:"resynced,omitempty"` // --resync has asked for it

	// These describe only the run itself, and are not stored.
	Read     int64  `json:"-"` // the part of Done that the run reads
	Begins   bool   `json:"-"` // the run is the copy's first
	InPlace  bool   `json:"-"` // the mirrors keep their earlier rows until the copy reaches them
	Parallel bool   `json:"-"` // several connections may load what the run reads
	Whole    string `json:"-"` // why a copy that exceeds a step cannot be divided, or ""
}

// CopyPhase is the state of a TableCopy.
type CopyPhase string

// The phases, in order.
const (
	CopyWaiting  CopyPhase = "waiting"  // the copy has not begun, and the table's changes are skipped
	CopySweeping CopyPhase = "sweeping" // the mirrors lose the rows that the source no longer has
	CopyReading  CopyPhase = "reading"
	CopyComplete CopyPhase = "complete"
)

// Percent returns how much of the table is copied. It is 100 only if the copy is complete.
func (c TableCopy) Percent() int64 {
	if c.Phase == CopyComplete {
		return 100
	}
	return min(99, 100*c.Done/max(1, c.Bytes))
}
