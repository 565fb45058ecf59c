package position

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/cursorcheck"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
)

// noteLostFiles records a loss in a step if restoring a destination has removed the rows of files
// that the source no longer has. Files that the source still has are no loss, because the position
// went back with the restore, and the run exports them again.
func (j *Job) noteLostFiles(step *Step, from Start) {
	if lost := j.lostFiles(from); len(lost) > 0 {
		loss := cursorcheck.Loss{
			Kind:    cursorcheck.LostFiles,
			Through: string(j.lastInState[from.Sequence].Export()),
			Files:   outcome.Abbreviate(lost),
		}
		step.History.Losses, _ = cursorcheck.Add(step.History.Losses, loss)
		step.Changed = true
	}

	j.Cursors[""] = request.CursorFindings{Losses: step.History.Losses}
}

// lostFiles returns the sorted paths of the files that were exported according to the job's state,
// but are now in neither the position nor the source.
func (j *Job) lostFiles(from Start) (lost []string) {
	b := j.lastInState[from.Sequence]
	if b == nil || from.Previous == nil || from.Previous.Begun.Sequence != from.Sequence || b.Again != j.Again {
		return nil
	}

	// Walk back through the commits that the state has beyond the destination's last commit.
	for b != nil && b.Sequence == from.Sequence && b.Slot > from.Previous.Begun.Slot && history.Wrote(b, j.Ledger.Open[0]) {
		for _, f := range b.Position.Files {
			if _, exported := from.At.Files[f.Path]; !exported && !j.isListed(f.Path) {
				lost = append(lost, f.Path)
			}
		}
		b = j.Ledger.Store.Entry(b.Job, b.Follows).Begun()
	}

	slices.Sort(lost)
	return slices.Compact(lost)
}
