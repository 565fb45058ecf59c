package position

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierExports describes the exports at the destinations that may belong to a job which has no
// position, for example because it was renamed.
type earlierExports struct {
	sequences []history.Sequence // the commit histories of incremental jobs
	complete  []*runstate.State  // whole non-incremental exports with a known source, oldest first
	unknown   []runstate.Token   // other exports, of which it is unclear what they covered
	elsewhere runstate.Token     // the latest incremental export whose commit record is not here, or ""
	startUsed bool               // an export has already begun at the request's start_from
}

// findEarlier returns the exports that may be the job's own. It scans the destinations, and adds
// the exports that only the job's state records.
func (j *Job) findEarlier(ctx context.Context) (earlier earlierExports, _ error) {
	commits, err := j.Ledger.Commits(ctx)
	if err != nil {
		return earlier, err
	}

	// Cache the source's files and tables, with which the exports are compared below.
	if _, err := j.list(ctx); err != nil {
		return earlier, err
	}
	if err := j.listTableNames(ctx, commits); err != nil {
		return earlier, err
	}

	if err := j.addSequences(ctx, &earlier, commits); err != nil {
		return earlier, err
	}

	manifests, err := j.Ledger.AddUnrecorded(ctx, j.Plan.Name, commits)
	if err != nil {
		return earlier, err
	}
	for _, s := range slices.Backward(commits.NewestFirst()) {
		if err := j.addExport(ctx, &earlier, commits, s); err != nil {
			return earlier, err
		}
	}

	// The remaining exports have left a manifest here, but no commit record.
	for _, m := range manifests {
		if !j.mayOwnManifest(m) {
			continue
		}
		earlier.startUsed = earlier.startUsed || j.startsFrom(m.StartFrom)
		if m.Rows > 0 || m.Position != "" {
			earlier.unknown = append(earlier.unknown, cmp.Or(m.Export, m.Run))
		}
		if m.Position != "" {
			earlier.elsewhere = max(earlier.elsewhere, cmp.Or(m.Export, m.Run))
		}
	}
	return earlier, nil
}

// startsFrom reports whether the job has a start_from, and its value is start.
func (j *Job) startsFrom(start string) bool { return start != "" && start == j.Plan.Incremental.Start }

// addSequences adds to earlier the incremental sequences that may be the job's: their last run
// resembles the job, or one of their runs has exported a file that the job's source has.
func (j *Job) addSequences(ctx context.Context, earlier *earlierExports, commits history.Commits) error {
	sequences, err := j.Ledger.Sequences(ctx, commits)
	if err != nil {
		return err
	}

	for _, q := range sequences {
		last := q.Mark.State().Begun
		related := j.mayOwn(last)
		for _, s := range commits.Lineage(last.Run) {
			if !related && err == nil {
				related, err = j.sharesFile(ctx, s.Begun.Position.Files)
			}
		}
		if related {
			earlier.sequences = append(earlier.sequences, q)
			earlier.startUsed = earlier.startUsed || j.startsFrom(last.Position.Start)
		}
	}
	return err
}

// addExport adds the non-incremental export of commit s to earlier, if it may be the job's and the
// destinations still have its rows. Of an export with several commits, only the last one counts.
func (j *Job) addExport(ctx context.Context, earlier *earlierExports, commits history.Commits, s *runstate.State) error {
	b := s.Begun
	earlierLink := b.Chain != nil && commits.Links(b.Export())[0] != s
	if b.Position != nil || s.Totals().Rows == 0 || earlierLink || commits.Redone(b) {
		return nil
	}

	var read []runstate.SourceFile
	for _, f := range j.Inventory().Files(b.Source) {
		read = append(read, f.SourceFile)
	}
	shared, err := j.sharesFile(ctx, read)
	foreign := !shared && !j.mayOwn(b)
	if err != nil || foreign {
		return err
	}

	if present, err := j.stillPresent(ctx, s); !present || err != nil {
		return err
	}
	if s.Final() && len(s.Lost()) == 0 && j.Compare(b).Related() {
		earlier.complete = append(earlier.complete, s)
	} else {
		earlier.unknown = append(earlier.unknown, b.Export())
	}
	return nil
}

// stillPresent reports whether every sink still has an export that is not incremental, and warns if not.
func (j *Job) stillPresent(ctx context.Context, s *runstate.State) (bool, error) {
	if s.Begun.MarkKey() == "" {
		return true, nil // the export has no commit record to check
	}
	loss, lost, err := j.findLoss(ctx, s)
	if lost && err == nil {
		message.Warnf("lost_export", "%s, so the source of an earlier export does not count as exported", loss.String()).
			Log(j.Log, "run", s.Begun.Export(), "key", s.Begun.Key)
	}
	return !lost, err
}

// mayOwn reports whether a run may have been made by this job, because it has the job's name,
// source or cursor column.
func (j *Job) mayOwn(b *runstate.Begun) bool {
	p, similar := j.Plan, j.Compare(b)

	// If the source has a variable, each of its values has a separate position.
	hasOtherSource := similar.OtherValue && !similar.SameSource &&
		request.SourceSequence(similar.Plan) != request.SourceSequence(p.Of(b.Export()))
	if hasOtherSource {
		return false
	}

	// A change capture job with another name and other tables is a separate job. Any overlap is found
	// later, since the first copy of a table checks that table's destinations.
	if similar.OtherTables && b.Job != p.Name {
		return false
	}

	sameOrigin := p.Origin != "" && b.Origin == p.Origin
	if b.Job == p.Name || sameOrigin || similar.SameSource {
		return true
	}

	// The name and the source may have changed at once, which leaves the cursor as the only clue. A
	// command with bookmarks has no identity other than its starting position.
	sameCursor := b.Position != nil && b.Position.Cursor != "" && b.Position.Cursor == cursorOf(p)
	mayBeRenamed := sameCursor && p.Bookmarks() && b.Position.Start == p.Incremental.Start
	mayContinue := sameCursor && p.Incremental.Start == "" && j.mayContinueTables(b)
	return mayBeRenamed || mayContinue
}

// mayContinueTables reports whether the job may write to the same tables as a run that has another name
// and another source. Mirrors do not count, since each of those is checked for its owner later.
func (j *Job) mayContinueTables(b *runstate.Begun) bool {
	if history.HasOnlyMirrors(j.Plan) {
		return false
	}

	h := plan.HistoryOf(b)
	if j.tableNames == nil || h == nil {
		return true
	}
	return slices.ContainsFunc(h.Tables, func(r plan.TableRecord) bool { return j.tableNames[strings.ToLower(r.Name)] })
}

// listTableNames caches the names of the source's tables in tableNames, unless mayContinueTables is
// not going to need them.
func (j *Job) listTableNames(ctx context.Context, commits history.Commits) error {
	src, hasTables := j.Source.(tableset.Source)
	if !hasTables || len(commits) == 0 || history.HasOnlyMirrors(j.Plan) {
		return nil
	}

	listing, err := src.List(ctx)
	if err != nil {
		return outcome.SourceFailure(err)
	}

	j.tableNames = map[string]bool{}
	for _, t := range listing.Tables {
		j.tableNames[strings.ToLower(t.Name.Table)] = true
	}
	return nil
}

// mayOwnManifest reports whether an export may have been made by this job, judging only by its
// manifest. A manifest has no digests of its source files, so a moved file can be recognized only
// by its base name.
func (j *Job) mayOwnManifest(m *publish.Manifest) bool {
	p := j.Plan
	for _, name := range m.Sources {
		mayHaveMoved := m.Position != "" && len(j.byName[path.Base(name)]) > 0
		if mayHaveMoved || j.isListed(name) {
			return true
		}
	}

	sameCursor := cursorOf(p) != "" && p.Incremental.Start == "" && strings.HasPrefix(m.Position, cursorOf(p)+" ")
	mayContinue := sameCursor && !history.HasOnlyMirrors(p)
	return m.Job == p.Name || m.Origin == p.Origin || mayContinue
}

// sharesFile reports whether the source has any of the files that an earlier run has read. A file
// matches by its path or, in case it was moved, by its base name and digest. The source must have
// been listed.
func (j *Job) sharesFile(ctx context.Context, read []runstate.SourceFile) (bool, error) {
	for _, then := range read {
		for _, now := range j.byName[path.Base(then.Path)] {
			if now.Path == then.Path {
				return true, nil
			}
			if now.Bytes == then.Bytes && then.Digest != "" {
				if same, err := j.hasDigest(ctx, now, then.Digest); same || err != nil {
					return same, err
				}
			}
		}
	}
	return false, nil
}
