package position

import (
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/runstate"
)

// treatment is what an overwrite does about a run at its destinations.
type treatment int

const (
	keepRun     treatment = iota // it is another job's
	askForClaim                  // keeping it may duplicate rows, so --owns must decide
	replaceRun
)

// outputOwner decides which runs belong to a job. Several jobs may share a directory.
type outputOwner struct {
	*search
	others  []history.Sequence      // the open sequences besides the job's own
	derived map[runstate.Token]bool // the commits of the job's position, under any earlier name or source
}

func (s *search) newOutputOwner(sequences []history.Sequence, lineage []*runstate.State) outputOwner {
	o := outputOwner{search: s, derived: map[runstate.Token]bool{}}
	for _, q := range sequences {
		if !q.Moved && q.ID() != s.own.ID() {
			o.others = append(o.others, q)
		}
	}

	// A position can also be copied from another job, whose sequence then stays open.
	for _, commit := range lineage {
		b := commit.Begun
		isOfOther := func(q history.Sequence) bool { return q.Name == b.Sequence && q.Again == b.Again }
		o.derived[b.Run] = !slices.ContainsFunc(o.others, isOfOther)
	}
	return o
}

// judge chooses the treatment of a run.
func (o outputOwner) judge(x *history.Run) treatment {
	p := o.Plan
	verdict := ownership.Job{Plan: &p}.Classify(x.Export)
	isClaimed := slices.Contains(p.Owns, x.Name) && verdict.Relation == ownership.Own
	if o.derived[x.ID] || slices.Contains(p.Owns, string(x.Run)) || isClaimed {
		return replaceRun
	}

	// Two selections that both have a position are two jobs.
	isSibling := o.own.holdsPosition() && x.Incremental && o.isContinued(x)
	if verdict.OtherValue || isSibling && !verdict.SameSelection() {
		return keepRun
	}

	// Whoever has used a key relies on it, so only a claim deletes its output.
	isUnnamedEdit := verdict.SameSource && verdict.Unnamed && (verdict.SameName || !verdict.OtherFilter)
	if x.Key == "" && (verdict.Relation == ownership.Own || isUnnamedEdit) {
		return replaceRun
	}

	// Without a position, the job has the same doubts as in any first run.
	hasSameRows := (verdict.SameSource || slices.ContainsFunc(x.Files, o.isListed)) && verdict.SameRows()
	mayBeEdited := !o.own.holdsPosition() && (verdict.SameName || verdict.SameSource)
	if len(x.Rows) > 0 && (hasSameRows || mayBeEdited) {
		return askForClaim
	}
	return keepRun
}

// isContinued reports whether a run is in another open sequence, or has the name and selection of one.
func (o outputOwner) isContinued(x *history.Run) bool {
	return slices.ContainsFunc(o.others, func(q history.Sequence) bool {
		last := ownership.Recorded(q.Mark.State().Begun)
		if last.Plan == nil {
			return false
		}
		last.Plan.Origin = last.Origin
		verdict := ownership.Job{Plan: last.Plan}.Classify(x.Export)
		return verdict.SameName && verdict.SameSelection()
	})
}

// claimFlags returns the --owns flags that claim some runs.
func (j *Job) claimFlags(runs []*history.Run) shell.Words {
	var claims []string
	for _, x := range runs {
		// A run ID claims the least, but an incremental job has too many. The job's own name would also
		// allow the loss of rows.
		claim := string(x.Run)
		if x.Incremental && x.Name != j.Plan.Name {
			claim = x.Name
		}
		if !slices.Contains(claims, claim) {
			claims = append(claims, claim)
		}
	}
	return shell.Each("--owns %s", claims)
}

// unclaimedError returns the refusal of an overwrite beside runs that may or may not be the job's.
func (s *search) unclaimedError(runs []*history.Run) error {
	first := runs[0]
	why := "has another name, source or filter"
	if first.Key != "" {
		why = "has the key " + shell.Quote(first.Key)
	}

	keep := ""
	if !s.own.holdsPosition() {
		keep = "\n  to keep them, give this job a position of its own: `" + s.moveCommand(plan.StartBeginning).String() + "`"
	}
	return outcome.Failf(outcome.Usage, nil,
		"--overwrite may duplicate the rows of exports that it does not replace, such as run %s of job %s, which %s. Nothing was changed."+
			"\n  to delete those exports too (a job's name claims all of its exports): `%s`%s",
		first.Run, first.Name, why, s.OverwriteCommand(s.Plan, nil, s.claimFlags(runs)), keep).Because(cause.ForeignExport)
}
