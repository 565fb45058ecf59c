package position

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/request"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// earlierExports describes what the destinations of a job without a position have received.
type earlierExports struct {
	sequences []history.Sequence // the positions of the job's name or source, or of the same kind of source
	own       bool               // one of them has the job's name or source, but is not provably its position
	complete  []*runstate.State  // whole exports without a position, of the job's selection, oldest first
	unknown   runstate.Token     // the latest other export of its name or source, or ""
	elsewhere runstate.Token     // the latest export with a position whose commit record is not here, or ""
	startUsed bool               // one of them has already begun at the request's start_from

	// accounted has the runs whose rows are no reason to refuse the job: those of complete, and those of
	// its other variable values.
	accounted map[runstate.Token]bool
}

// findEarlier scans the destinations, and adds the exports that only the job's state records.
func (j *Job) findEarlier(ctx context.Context) (earlier earlierExports, _ error) {
	earlier.accounted = map[runstate.Token]bool{}
	if _, err := j.list(ctx); err != nil {
		return earlier, err
	}

	past, err := j.Ledger.Past(ctx, j.Plan.Name)
	if err != nil {
		return earlier, err
	}
	earlier.sequences = slices.DeleteFunc(past.Sequences, func(q history.Sequence) bool { return j.isOtherValue(q.Mark.State().Begun) })
	for _, q := range earlier.sequences {
		last := q.Mark.State().Begun
		sameStart := j.startsFrom(last.Position.Start)

		// A renamed job with a bookmark has nothing in common with its former self but its start. One that
		// has another database too has only its cursor, and an upsert would overwrite the rows of another job.
		sameCursor := j.Plan.Source.Cursor != nil && last.Position.Cursor == cursorOf(j.Plan) && !j.Plan.ManyTables()
		if j.mayOwn(last) || sameStart && j.Plan.Bookmarks() || sameCursor && j.Plan.Incremental.Start == "" {
			earlier.own = true
			earlier.startUsed = earlier.startUsed || sameStart
		}
	}

	for _, x := range past.Runs {
		if x.Commit == nil {
			j.addUnrecorded(&earlier, x)
		} else if err := j.addExport(ctx, &earlier, past.Commits, x.Commit); err != nil {
			return earlier, err
		}
	}
	return earlier, nil
}

// addUnrecorded adds to earlier a run that has left a manifest at the destinations, but no commit record.
func (j *Job) addUnrecorded(earlier *earlierExports, x *history.Run) {
	verdict := ownership.Job{Plan: &j.Plan}.Classify(x.Export)
	isOfJob := verdict.SameName || verdict.SameSource || slices.ContainsFunc(x.Sources, j.isListed)
	if isOfJob && (len(x.Rows) > 0 || x.Incremental) {
		earlier.startUsed = earlier.startUsed || j.startsFrom(x.StartFrom)
		earlier.unknown = max(earlier.unknown, x.Run)
	}
	if x.Incremental {
		earlier.elsewhere = max(earlier.elsewhere, x.Run)
	}
}

// startsFrom reports whether the job has a start_from, and its value is start.
func (j *Job) startsFrom(start string) bool { return start != "" && start == j.Plan.Incremental.Start }

// isOtherValue reports whether a run is the job's with another value of a variable that selects its rows.
// Each value has a position of its own.
func (j *Job) isOtherValue(b *runstate.Begun) bool {
	similar := j.Compare(b)
	sameSource := similar.SameSource || request.SourceSequence(similar.Plan) == request.SourceSequence(j.Plan.Of(b.Export()))
	sameFilterText := similar.Plan.FilterDigest() == j.Plan.FilterDigest()
	return similar.OtherValue && (!sameSource || sameFilterText && !similar.SameFilter)
}

// mayOwn reports whether a run has the job's name or source. Two jobs that capture the changes of other
// tables are separate, and the first copy of each table checks its destinations.
func (j *Job) mayOwn(b *runstate.Begun) bool {
	similar := j.Compare(b)
	if b.Job == j.Plan.Name {
		return true
	}
	if j.Plan.CapturesChanges() && b.Position != nil && b.Position.Cursor == runstate.LogCursor {
		return similar.SamePosition
	}
	return similar.SameSource || j.Plan.Origin != "" && b.Origin == j.Plan.Origin
}

// addExport adds a commit to earlier. Of an export with several commits, only the last one counts.
func (j *Job) addExport(ctx context.Context, earlier *earlierExports, commits history.Commits, s *runstate.State) error {
	b := s.Begun
	if j.isOtherValue(b) {
		earlier.accounted[b.Export()] = true
		return nil
	}

	earlierLink := b.Chain != nil && commits.Links(b.Export())[0] != s
	sharesFile := slices.ContainsFunc(b.Splits, func(split runstate.Split) bool { return j.isListed(split.Part) })
	isOfJob := sharesFile || j.mayOwn(b)
	if b.Position != nil {
		earlier.own = earlier.own || sharesFile
		earlier.startUsed = earlier.startUsed || sharesFile && j.startsFrom(b.Position.Start)
		return nil
	}
	if !isOfJob || s.Totals().Rows == 0 || earlierLink || commits.Redone(b) {
		return nil
	}

	if present, err := j.stillPresent(ctx, s); !present || err != nil {
		return err
	}

	// A cursor cannot tell which rows another kind of export has covered.
	isWhole := s.Final() && len(s.Lost()) == 0
	if isWhole && cursorOf(j.Plan) == "" && j.Compare(b).SameFilter {
		earlier.complete = append(earlier.complete, s)
		earlier.accounted[b.Export()] = true
	} else {
		earlier.unknown = max(earlier.unknown, b.Export())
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
		message.Warnf("starting_over", "%s, so the source of an earlier export does not count as exported", loss.String()).
			Log(j.Log, "run", s.Begun.Export(), "key", s.Begun.Key)
	}
	return !lost, err
}

// findOccupied returns one of a plan's destinations with rows that the job's first run cannot account
// for, or "". --mode append and --again accept any rows.
func (j *Job) findOccupied(ctx context.Context, p plan.Plan, accounted map[runstate.Token]bool) (string, error) {
	if !j.Plan.FailExisting || j.Again > 0 {
		return "", nil
	}

	for _, s := range p.RowSinks() {
		if !s.AddsRows() || s.Tables != "" {
			continue
		}
		c, err := j.Ledger.ReadContents(ctx, s, nil)
		if err != nil {
			return "", err
		}

		isForeign := func(m *publish.Manifest) bool { return !accounted[m.ExportID()] }
		if slices.ContainsFunc(c.Exports, isForeign) || c.HasRows && len(c.Exports) == 0 {
			return s.To, nil
		}
	}
	return "", nil
}
