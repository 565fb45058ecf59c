package position

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/shell"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// treatment is what an overwrite does about a run at its destinations.
type treatment int

const (
	keepRun         treatment = iota // it is another job's
	keepWithWarning                  // it may be the job's, from before an edit
	askForClaim                      // keeping it may duplicate rows, so --owns must decide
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
func (o outputOwner) judge(x *storedRun) treatment {
	p := o.Plan
	verdict := ownership.Job{Plan: &p}.Classify(x.Export)
	if o.derived[x.id] || slices.Contains(p.Owns, string(x.Run)) || o.owns(x, verdict) {
		return replaceRun
	}
	if len(x.rows) == 0 || verdict.OtherValue {
		return keepRun
	}

	// Without a position, the job has the same doubts as in any first run.
	readsSameSource := x.Origin == p.Origin || slices.ContainsFunc(x.sources, o.isListed)
	switch {
	case readsSameSource && !verdict.OtherFilter:
		return askForClaim
	case !o.own.holdsPosition() && o.mayOwnRun(x):
		return askForClaim
	case verdict.Relation != ownership.Foreign:
		return keepWithWarning
	case x.incremental && verdict.Unnamed && x.commit == nil && !o.isContinued(x):
		return keepWithWarning
	}
	return keepRun
}

// owns reports whether a run outside the job's position is provably the job's.
func (o outputOwner) owns(x *storedRun, verdict ownership.Verdict) bool {
	p := o.Plan
	switch {
	case verdict.Relation == ownership.Foreign:
		return false
	case x.Key != "":
		// Whoever has used a key relies on it, so only a claim deletes its output.
		return slices.Contains(p.Owns, x.Name)
	case verdict.Unnamed && verdict.OtherFilter && x.Name == p.Name:
		// A generated name cannot tell an edited filter from another job's. Only a position that no
		// other job continues can.
		return x.incremental && o.own.holdsPosition() && !o.isContinued(x)
	case verdict.Relation == ownership.Own:
		return true
	case x.Origin == p.Origin:
		// A generated name changes with the format, and a position survives any change of the name.
		return verdict.Unnamed || x.incremental && !o.isContinued(x)
	}

	// The job's name has had another source. That was an edit, unless both have positions now.
	return x.incremental && !(o.own.holdsPosition() && o.isContinued(x))
}

// isContinued reports whether another open sequence has the name, source and filter of a run.
func (o outputOwner) isContinued(x *storedRun) bool {
	filterOf := func(x ownership.Export) string { return cmp.Or(x.Identity, &runstate.JobIdentity{}).Filter }
	return slices.ContainsFunc(o.others, func(q history.Sequence) bool {
		last := ownership.Recorded(q.Mark.State().Begun)
		return last.Name == x.Name && last.Origin == x.Origin && filterOf(last) == filterOf(x.Export)
	})
}

// mayOwnRun is mayOwn or mayOwnManifest, according to what is known of a run.
func (j *Job) mayOwnRun(x *storedRun) bool {
	if x.commit != nil {
		return j.mayOwn(x.commit.Begun)
	}
	return slices.ContainsFunc(x.manifests, func(m *publish.Manifest) bool { return m != nil && j.mayOwnManifest(m) })
}

// claimFlags returns the --owns flags that claim some runs.
func (j *Job) claimFlags(runs []*storedRun) shell.Words {
	var claims []string
	for _, x := range runs {
		// A run ID claims the least, but an incremental job has too many. The job's own name would also
		// allow the loss of rows.
		claim := string(x.Run)
		if x.incremental && x.Name != j.Plan.Name {
			claim = x.Name
		}
		if !slices.Contains(claims, claim) {
			claims = append(claims, claim)
		}
	}
	return shell.Each("--owns %s", claims)
}

// unclaimedError returns the refusal of an overwrite beside runs that may or may not be the job's.
func (s *search) unclaimedError(runs []*storedRun) error {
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
