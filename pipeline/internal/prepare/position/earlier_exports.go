package position

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/internal/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/internal/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/internal/records/history"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierExports is what the destinations hold that may be a job's.
type earlierExports struct {
	sequences []history.Sequence
	complete  []*runstate.State // other exports whose source is known, oldest first
	unknown   []runstate.Token  // the rest
	elsewhere runstate.Token    // the latest incremental one, if another destination has its commit record
	startUsed bool              // one of them began at the request's start_from
}

// findEarlier scans the destinations, and adds the exports that only the state knows.
func (j *Job) findEarlier(ctx context.Context) (earlier earlierExports, _ error) {
	commits, err := j.Ledger.Commits(ctx)
	if err != nil {
		return earlier, err
	}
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

func (j *Job) startsFrom(start string) bool { return start != "" && start == j.Plan.Incremental.Start }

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

// addExport adds an export that is not incremental, given its last commit.
func (j *Job) addExport(ctx context.Context, earlier *earlierExports, commits history.Commits, s *runstate.State) error {
	b := s.Begun
	earlierLink := b.Chain != nil && commits.Links(b.Export())[0] != s
	if b.Position != nil || s.Totals().Rows == 0 || earlierLink {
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
		return true, nil
	}
	loss, lost, err := j.findLoss(ctx, s)
	if lost && err == nil {
		j.Log.Warn(loss.String()+", so the source of an earlier export does not count as exported", "run", s.Begun.Export(), "key", s.Begun.Key)
	}
	return !lost, err
}

// mayOwn reports whether a run has the job's name, source or cursor column. A run with another
// value of a variable in its source has not.
func (j *Job) mayOwn(b *runstate.Begun) bool {
	p, similar := j.Plan, j.Compare(b)
	hasOtherSource := similar.OtherValue && !similar.SameSource &&
		request.SourceSequence(similar.Plan) != request.SourceSequence(p.Of(b.Export()))
	if hasOtherSource {
		return false
	}
	if similar.OtherTables && b.Job != p.Name { // a first copy looks at each table's destination
		return false
	}
	sameOrigin := p.Origin != "" && b.Origin == p.Origin
	if b.Job == p.Name || sameOrigin || similar.SameSource {
		return true
	}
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

// listTableNames sets tableNames if mayContinueTables needs them for some commits.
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

// mayOwnManifest is mayOwn for an export whose commit record is not at these destinations. A manifest
// has no digests of its source files, so a base name is all that shows a moved one.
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

// sharesFile reports whether the source has one of some files, by path or else by base name and digest.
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
