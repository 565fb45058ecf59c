package run

import (
	"cmp"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// closePosition journals the bookmark of a source that has been read to its end. A bookmark is the
// position from which the job's next run continues. closePosition does nothing unless the run began
// with an open position, whose end is known only after reading.
func (ar *Active) closePosition(src source.Source) error {
	state := ar.State()
	at := state.Begun.Position
	if at == nil || !at.Open || len(state.Open()) > 0 {
		return nil
	}

	next, err := src.(source.Bookmarked).Bookmark()
	if err != nil {
		return err
	}

	// Without a new bookmark the next run reads the same rows, which is harmless only for upserts.
	wouldRepeat := state.Rows()+state.Rejected() > 0 && !ar.Plan.OnlyUpserts()
	if wouldRepeat && (next == "" || next == at.Low) {
		return &format.DataError{Offset: format.Unplaced, Reason: advice.Plain("the command has printed rows but no new bookmark, so every run would repeat them"),
			Advice: advice.Plain("have it write the position after its last row to the file that CLINKCTL_VAR_BOOKMARK_FILE names")}
	}

	// The bookmark is stored in a unit without rows. An empty one leaves the position unchanged.
	last := runstate.Unit{Attempt: len(state.Attempts), Checkpoint: state.NextCheckpoint(0), Bookmark: new(cmp.Or(next, at.Low))}
	return ar.Journal.Append(runstate.Record{Prepared: &last})
}
