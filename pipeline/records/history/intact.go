package history

import (
	"context"
	"path"
	"time"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/base/sinks"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// The records at a root describe a run of many tables completely, unless one of its members has lost
// the run. So a survey that only lists exports first looks for a sign of loss, which is cheap, and reads
// the records of just those members that show one.

// withoutIntact returns the members that may have lost one of their runs. If ctx has a deadline, the
// search takes at most two thirds of the time, and warns of the members that it has not reached.
func (v *Survey) withoutIntact(ctx context.Context, members []*pendingMember) (doubtful []*pendingMember) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*2/3)
		defer cancel()
	}

	listed := map[string]bool{}
	for _, root := range v.Sites {
		root.listManifestsBelow(ctx, listedPerMember*len(members), listed)
	}

	isIntact := make([]bool, len(members))
	isLate := make([]bool, len(members))
	batch.Each(ctx, len(members), batch.Width, func(ctx context.Context, i int) {
		m := members[i]
		if v.rootDescribes(m) {
			isIntact[i] = m.isListed(listed) || (ctx.Err() == nil && v.showsNoLoss(ctx, m))
			isLate[i] = !isIntact[i] && ctx.Err() != nil
		}
	})

	late := 0
	for i, m := range members {
		if isLate[i] {
			late++
		} else if !isIntact[i] {
			doubtful = append(doubtful, m)
		}
	}
	if late > 0 {
		message.Warnf("check_skipped", "there was no time to check some tables for lost rows; clinkctl verify checks all").
			Log(v.Log, "job", v.Job, "tables", late)
	}
	return doubtful
}

// rootDescribes reports whether each of a member's runs has a commit record, or a manifest at its root.
func (v *Survey) rootDescribes(m *pendingMember) bool {
	for _, in := range m.runs {
		if v.Marks[in.set.Run] == nil && in.set.Root.Manifests[in.set.Run] == nil {
			return false
		}
	}
	return true
}

// listedPerMember limits a listing of a root, so that it never takes longer than opening the members
// would. An object store lists 1,000 names in a request.
const listedPerMember = 200

// listManifestsBelow adds to found the addresses of the manifests below a root in an object store. It
// gives up after limit objects. Other storage would need a request for each directory.
func (s *Site) listManifestsBelow(ctx context.Context, limit int, found map[string]bool) {
	if !sinks.InObjectStore(s.At.To) || len(s.Sets) == 0 || s.ManifestTo != nil || s.Data == nil || s.Data.Directory == nil {
		return
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()

	// An error only leaves more members to be opened.
	_ = s.Data.Directory.Walk(ctx, "", func(e stage.Entry) {
		if IsManifest(e.Name) && runOfManifest(path.Base(e.Name)) >= s.survey.Since {
			found[below(s.At.To, e.Name)] = true
		}
		limit--
		if limit <= 0 {
			stop()
		}
	})
}

// isListed reports whether a directory has the manifests of all its runs, given their addresses.
func (m *pendingMember) isListed(manifests map[string]bool) bool {
	for _, in := range m.runs {
		if !manifests[below(m.sink.Place().To, runstate.ManifestName(in.set.Run))] {
			return false
		}
	}
	return true
}

// showsNoLoss opens a member, and reports whether it is the destination that its runs wrote to, and has
// been neither dropped nor rolled back since. An error counts as false; reading the member reports it.
func (v *Survey) showsNoLoss(ctx context.Context, m *pendingMember) bool {
	sink, err := v.Sinks.Open(ctx, sitePlace(m.sink, true), false)
	if err != nil {
		return false
	}
	defer sinks.CloseAll([]*features.Sink{sink}) // nothing is buffered
	if !stage.HasID(sink) {
		return false
	}

	for _, in := range m.runs {
		if in.index >= 0 && sink.Identity() != stage.FolderOf(in.set.begun.Sinks[in.index].Identity) {
			return false
		}
		if m.sink.Records == nil || v.expectedOf(in).Rows == 0 {
			continue
		}
		if state, err := tableState(ctx, sink, in.set.Run); state != Present || err != nil {
			return false
		}
	}
	return true
}

// expectedOf returns the manifest that a committed run should have at a member.
func (v *Survey) expectedOf(in membership) *publish.Manifest {
	if in.index < 0 {
		return in.listed
	}
	return v.expectedAt(v.Commits[in.set.Run], in.index)
}
