package history

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A directory keeps its ID when it is moved, and also when it is copied. This file tells the two
// cases apart: a moved directory should have every run that was committed to its ID, whereas a copy
// has only the runs from before it was made.

// siteOf returns the site that has the ID of one of a run's sinks, preferably at the recorded
// address, or nil.
func (v *Survey) siteOf(b *runstate.Begun, sink int) (found *Site) {
	if sink >= len(b.Sinks) {
		return nil
	}

	for _, s := range v.byID[stage.FolderOf(b.Sinks[sink].Identity)] {
		if s.At.To == directoryOf(b.Sinks[sink]) {
			return s
		}
		if _, same := s.IndexIn(b); same && found == nil {
			found = s
		}
	}
	return found
}

// findCopies fills Site.copies. It examines the journaled runs that were committed to a site's ID
// under another address, and of which the site has no record. Such a run went to a separate copy of
// the directory if the other address still has different contents, or if that address is gone and
// the site's own address was in use before the run.
func (v *Survey) findCopies(ctx context.Context) {
	type visit struct {
		site *Site
		dir  string
	}
	seen := map[visit]bool{}

	for _, r := range slices.Concat(v.Claimed, v.Journals) {
		if _, committed := v.Journaled[r.Run]; !committed {
			continue
		}

		b := r.Begun()
		for _, id := range b.Sinks {
			for _, s := range v.byID[stage.FolderOf(id.Identity)] {
				at := visit{s, directoryOf(id)}
				if seen[at] || s.Records != nil {
					continue
				}
				otherAddress := at.dir != s.At.To
				if otherAddress && s.hasRecordOf(b.Run) {
					continue
				}
				seen[at] = true

				if recorded, err := sinks.SinkOf(b, id); err == nil && otherAddress {
					gone, copied := v.compareDirectory(ctx, recorded, s)
					siteUsedEarlier := seen[visit{s, s.At.To}]
					s.copies[at.dir] = copied || (gone && siteUsedEarlier)
				}
			}
		}
	}
}

// compareDirectory opens the directory at another address, and reports whether it no longer has the
// site's ID (gone) or is a copy of the site (copied). Both results are false if the two addresses
// lead to the same directory, or if the other address cannot be read.
func (v *Survey) compareDirectory(ctx context.Context, other plan.Sink, s *Site) (gone, copied bool) {
	ctx, cancel := context.WithTimeout(ctx, sinks.LookupTimeout)
	defer cancel()

	o := v.open(ctx, other, true)
	defer o.close()

	gone = o.Err == nil && (!o.Exists() || o.Data.Identity() != s.Data.Identity())
	return gone, o.isCopyOf(s)
}
