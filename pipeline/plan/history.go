package plan

import (
	"cmp"
	"encoding/json"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/runstate"
)

// History relates a run to the job's earlier ones. It does not affect digests.
type History struct {
	Index int `json:"index,omitempty"` // the number of the job's last index note, as a hint

	PartNotes []int `json:"part_notes,omitempty"` // the same for the part counter of each sink, if any has one

	Volumes map[string]string `json:"volumes,omitempty"` // the mount point of each local destination, unless it is "/"

	LaterKey string `json:"later_key,omitempty"` // the latest date key that the job had committed, if it is after the run's

	// For an incremental job.
	LastRows runstate.Token `json:"last_rows,omitempty"` // the last earlier run with rows that the position relies on
	Partial  []PartialFile  `json:"partial,omitempty"`   // files of the position that have a remainder
	Skipped  []string       `json:"skipped,omitempty"`   // files that an operator has passed
	Moved    bool           `json:"moved,omitempty"`     // an operator has set the position,
	From     runstate.Token `json:"from,omitempty"`      // to that of this run

	Overwrite *Overwrite `json:"overwrite,omitempty"` // set if the run replaces all earlier output

	// For a cursor.
	Losses   []cursorcheck.Loss   `json:"losses,omitempty"`   // found since an operator last set the position
	Accepted string               `json:"accepted,omitempty"` // see cursorcheck.Position
	Highest  string               `json:"highest,omitempty"`  // the source's highest value while that is below the position, or "none"
	Lowest   string               `json:"lowest,omitempty"`   // the source's lowest integer when the position last advanced
	Identity cursorcheck.Identity `json:"identity,omitzero"`  // of the source table
	Range    CursorRange          `json:"range,omitzero"`

	Log json.RawMessage `json:"log,omitempty"` // the position of a change capture job, which only its source can read

	// Recopied has the tables whose first record is not a row, but only empties their mirrors before a copy.
	// A job's only table has the name "".
	Recopied []string `json:"recopied,omitempty"`

	Parallel []string `json:"parallel,omitempty"` // the tables whose slices several connections may load, named as in Recopied

	Unfinished []TableCopy `json:"unfinished,omitempty"` // the copies that later runs continue

	Tables []TableRecord `json:"tables,omitempty"` // for a job of many tables, sorted
}

// Overwrite describes the run of an incremental job that has --overwrite.
type Overwrite struct {
	// Rows has the rows of the replaced output, by table. The run must have at least as many. A job's
	// only table has the name "".
	Rows map[string]int64 `json:"rows,omitempty"`
}

// OverwritesPosition reports whether a run is that of an incremental job with --overwrite.
func (h *History) OverwritesPosition() bool { return h != nil && h.Overwrite != nil }

// PartialFile is a file of which an abandoned export published only some ranges.
type PartialFile struct {
	Path string           `json:"path"`
	Done []runstate.Range `json:"done"` // sorted, with digests and without split numbers
}

// HistoryOf returns the History of a run, or nil if an older release began it.
func HistoryOf(b *runstate.Begun) *History {
	var p struct{ History *History }
	if json.Unmarshal(b.Plan, &p) != nil {
		return nil
	}
	return p.History
}

// RecopiedTables returns the Recopied of a run's History.
func RecopiedTables(b *runstate.Begun) []string {
	if b.Position == nil || b.Position.Cursor != runstate.LogCursor {
		return nil
	}
	return cmp.Or(HistoryOf(b), &History{}).Recopied
}

// ReportedRows returns how many of a run's records are rows or changes of its source.
func ReportedRows(b *runstate.Begun, records int64) int64 {
	return max(0, records-int64(len(RecopiedTables(b))))
}

// CurrentPosition is the Amendment.MoveTo that keeps the position, and so only accepts its losses.
const CurrentPosition = "current"

// Amendment is an operator's change to the position of an incremental job. One of MoveTo, Skip and
// Redo is set.
type Amendment struct {
	MoveTo  string   // a run ID, or a value of Incremental.Start
	Tables  []string // patterns of the tables that MoveTo applies to; nil means all
	Records *Sink    // a former destination that holds that run's commit record
	Skip    []string // source files to pass
	Redo    []string // source files to export again, in place of their earlier rows
}
