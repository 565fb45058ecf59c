package ui

import (
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/runstate"
)

// chainProgress joins the links of an export that commits per checkpoint into one progress report.
type chainProgress struct {
	export    runstate.Token   // "" unless the current run is a link
	handsOver bool             // the last link ended successfully, and the next run is its successor
	more      bool             // the current link's commit does not complete the export
	earlier   outcome.Snapshot // as of the end of the previous link
}

// record notes the state of the current run.
func (c *chainProgress) record(s *runstate.State) {
	if s.Begun.Export() != c.export {
		*c = chainProgress{export: s.Begun.Export()}
	}
	c.more = s.Decision == runstate.Commit && !s.Final()
}

// add returns the progress of the export, given that of its current link.
func (c *chainProgress) add(now outcome.Snapshot) outcome.Snapshot {
	if c.more {
		now.Decision = runstate.Undecided
	}
	before := c.earlier
	if before.Total == 0 { // this process has read nothing for an earlier link
		return now
	}
	now.Share = addShare(before.Share, now.Share)
	now.Total, now.Kept = before.Total, before.Kept
	now.Artifacts, now.Published = now.Artifacts+before.Artifacts, now.Published+before.Published
	subtasks := slices.Clone(before.Subtasks)
	for i, s := range now.Subtasks {
		if i == len(subtasks) {
			subtasks = append(subtasks, outcome.Share{})
		}
		subtasks[i] = addShare(subtasks[i], s)
	}
	now.Subtasks = subtasks
	return now
}

// addShare extends before with now, whose Total is what remained to be read.
func addShare(before, now outcome.Share) outcome.Share {
	return outcome.Share{Total: before.Bytes + now.Total, Bytes: before.Bytes + now.Bytes, Rows: before.Rows + now.Rows, Units: before.Units + now.Units}
}
