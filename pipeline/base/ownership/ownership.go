// Package ownership decides whether an export belongs to a job, and so whether the job may delete
// it. A job is a name, a source and the values of its variables. The package does no I/O.
package ownership

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// Relation is how closely an export matches a job.
type Relation int

// The relations, from the weakest.
const (
	Foreign Relation = iota // another job's; it is never deleted
	Related                 // possibly the job's, before an edit; only --overwrite deletes it
	Own
)

// Job is the job that wants to delete exports.
type Job struct {
	// Plan supplies the name, origin, identity, templates and claims. A variable with an empty
	// value is unset and matches any value.
	Plan *plan.Plan
	// Origins are the earlier sources that the state has run under this name to these destinations.
	Origins map[string]bool

	rivals  map[selection]bool // see FindRivals
	rotated map[string]bool    // see rotatedOrigins
}

// Export is what is known about an export.
type Export struct {
	Run      runstate.Token
	Key      string
	Name     string
	Origin   string
	Identity *runstate.JobIdentity // nil if the export is older than identities

	// Missing variables are recovered from Plan, or failing that from the other fields.
	Plan    *plan.Plan
	Sources []string
	Columns []runstate.Column
	To      []string // the destinations where it was found
}

// Recorded describes the export of a journal or commit record.
func Recorded(b *runstate.Begun) Export {
	x := Export{Run: b.Export(), Key: b.Key, Name: b.Job, Origin: b.Origin}
	if p, err := plan.Decode(b.Plan); err == nil { // otherwise less is known, so less is deleted
		x.Plan, x.Identity = &p, p.Identity
	}
	return x
}

// Verdict is the result of Classify.
type Verdict struct {
	Relation Relation
	// Why completes "the export ..." unless it is Own.
	Why advice.Text
	// Series is equal for exports with the same variable values.
	Series string
	// Unset lists the export's values of the variables that the job does not set, as name=value.
	Unset []string
	// OtherValue is set if a variable is known to differ, so that only its run ID can claim it.
	OtherValue bool
	// OtherFilter is set if the export is known to have another filter, even if it is Own.
	OtherFilter bool
	// Unnamed is set if either name was generated, so that different names prove nothing.
	Unnamed bool
	// BothUnnamed is set if both were, as when a script passes each day's file to --from.
	BothUnnamed bool
}

// Classify compares an export with the job.
func (j Job) Classify(x Export) Verdict {
	p, identity := j.Plan, cmp.Or(j.Plan.Identity, &runstate.JobIdentity{})
	values, unknown := variablesOf(x, p)
	v := Verdict{Unnamed: identity.GeneratedName || x.generatedName(), OtherFilter: j.selectionOf(x).filter != identity.Filter}
	v.BothUnnamed = identity.GeneratedName && x.generatedName()
	other := ""
	for _, name := range slices.Sorted(maps.Keys(values)) {
		v.Series += name + "=" + plan.HideValue(values[name]) + " "
		if ours := identity.Variables[name]; ours == "" {
			v.Unset = append(v.Unset, name+"="+values[name])
		} else if plan.HideValue(ours) != plan.HideValue(values[name]) {
			other = name
		}
	}
	claimed := slices.Contains(p.Owns, x.Name)
	name, source := x.Name == p.Name, x.Origin == p.Origin || p.Former != nil && x.Origin == p.Former.Origin
	switch {
	case slices.Contains(p.Owns, string(x.Run)):
		v.Relation = Own
	case other != "":
		v.Why, v.OtherValue = advice.Textf("has another value of {%s}", other), true
	case !claimed && !name && (!source || v.OtherFilter):
		v.Why = advice.Plain("belongs to job " + x.Name)
	case unknown != "":
		v.Relation, v.Why = Related, advice.Textf("has no recorded value of {%s}", unknown)
	case !claimed && name && j.rivals[j.selectionOf(x)]:
		v.Relation, v.Why = Related, advice.Plain("belongs to another job with this name, whose runs alternate with this job's")
	case claimed, name && (source || j.Origins[x.Origin] || j.rotated[x.Origin]):
		v.Relation = Own
	case name:
		v.Relation, v.Why = Related, advice.Textf("belongs to another job with this name and a different %s", advice.Key("source.path"))
	default:
		v.Relation, v.Why = Related, advice.Textf("belongs to job %s, which has the same source", x.Name)
	}
	return v
}

// Variables returns an export's variables, as far as they were recorded or the job's templates
// reveal them, or nil.
func (j Job) Variables(x Export) map[string]string {
	if values, _ := variablesOf(x, j.Plan); len(values) > 0 {
		return values
	}
	return nil
}

// Replaceable reports whether --overwrite may delete the export. A generated name changes with the
// source's path, so it cannot tell a corrected file from another job's.
func (v Verdict) Replaceable() bool { return v.Relation != Foreign || v.Unnamed && !v.OtherValue }

var generatedSuffix = regexp.MustCompile(`-[0-9a-f]{8}$`)

func (x Export) generatedName() bool {
	if x.Identity == nil {
		return generatedSuffix.MatchString(x.Name)
	}
	return x.Identity.GeneratedName
}

// selection identifies the rows that an export read.
type selection struct{ origin, filter string }

// selectionOf assumes the job's filter for an export that records none.
func (j Job) selectionOf(x Export) selection {
	if j.rotated[x.Origin] {
		x.Origin = j.Plan.Origin
	}
	if x.Identity == nil && x.Plan != nil {
		return selection{x.Origin, x.Plan.FilterDigest()}
	}
	return selection{x.Origin, cmp.Or(x.Identity, j.Plan.Identity, &runstate.JobIdentity{}).Filter}
}

// FindRivals tells other jobs with this job's name from its earlier versions. An edit replaces a
// source or filter for good, so one that ran both before and after the job's own is another job's.
func (j *Job) FindRivals(history []Export) {
	j.rotated = j.rotatedOrigins(history)
	own := j.selectionOf(Export{Origin: j.Plan.Origin})
	ran, interrupted := map[selection]bool{}, map[selection]bool{}
	j.rivals = map[selection]bool{}
	for _, x := range slices.SortedFunc(slices.Values(history), func(a, b Export) int { return cmp.Compare(a.Run, b.Run) }) {
		switch s := j.selectionOf(x); {
		case x.Name != j.Plan.Name:
		case s == own:
			maps.Copy(interrupted, ran)
			clear(ran)
		default:
			ran[s], j.rivals[s] = true, interrupted[s]
		}
	}
}
