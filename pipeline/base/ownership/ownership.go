// Package ownership decides whether an export belongs to a job, and so whether the job may delete it.
// A job is a name and a selection: its source, sheet or JSON path, filter and variables. The package
// only compares values for equality, and does no I/O.
package ownership

import (
	"cmp"
	"maps"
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
	// Origins are further sources of the job. They are set if a command has given only its name.
	Origins map[string]bool

	rotated map[string]bool    // see rotatedOrigins
	rivals  map[selection]bool // see Learn
}

// Export is what is known about an export.
type Export struct {
	Run      runstate.Token
	Key      string
	Name     string
	Origin   string
	Identity *runstate.JobIdentity // nil if the export is older than identities

	Plan    *plan.Plan // nil if only a manifest is known
	Sources []string   // the files that it has read, if they are known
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
	Unset    []string
	SameName bool

	// SameSource means the same location, table, query, sheet and JSON path, as the job has written them.
	SameSource bool

	OtherValue  bool // a variable is known to differ, so that only its run ID can claim the export
	OtherFilter bool
	OtherPart   bool // it has read another sheet or JSON path
	Unnamed     bool // either name was generated, so that different names prove nothing

	mayBeOtherValue bool // the export is older than the recording of variables
}

// SameSelection reports whether the export has read the same rows as the job would.
func (v Verdict) SameSelection() bool { return v.SameSource && !v.OtherFilter && !v.OtherValue }

// SameRows reports whether the export would have the job's rows of a file that both have read.
func (v Verdict) SameRows() bool { return !v.OtherPart && !v.OtherFilter && !v.OtherValue }

// Classify compares an export with the job.
func (j Job) Classify(x Export) Verdict {
	p := j.Plan
	ours := cmp.Or(p.Identity, &runstate.JobIdentity{})
	theirs := x.identity(ours)

	sameOrigin := x.Origin == p.Origin || p.Former != nil && x.Origin == p.Former.Origin || j.rotated[x.Origin]
	v := Verdict{
		SameName:    x.Name == p.Name,
		OtherPart:   theirs.Part != p.Source.Part(),
		SameSource:  sameOrigin && theirs.Part == p.Source.Part(),
		OtherFilter: theirs.Filter != ours.Filter,
		Unnamed:     ours.GeneratedName || theirs.GeneratedName,
	}

	values, unknown := variablesOf(x, p)
	other := ""
	for _, name := range slices.Sorted(maps.Keys(values)) {
		v.Series += name + "=" + plan.HideValue(values[name]) + " "
		if value := ours.Variables[name]; value == "" {
			v.Unset = append(v.Unset, name+"="+values[name])
		} else if plan.HideValue(value) != plan.HideValue(values[name]) {
			other = name
		}
	}

	// A job that the user has named stays the same when its filter or query is edited.
	isEdited := !ours.GeneratedName && (v.SameSource || x.hasOtherQuery(p.Source))
	isOwn := v.SameName && (v.SameSource && !v.OtherFilter || isEdited || j.Origins[x.Origin])
	isClaimed := slices.Contains(p.Owns, x.Name)
	mayBeRenamed := v.SameSource && !v.OtherFilter

	switch {
	case slices.Contains(p.Owns, string(x.Run)):
		v.Relation = Own
	case other != "":
		v.Why = advice.Textf("has another value of {%s}", other)
		v.OtherValue = true
	case !isClaimed && !v.SameName && !mayBeRenamed:
		v.Why = advice.Plain("belongs to job " + x.Name)
	case unknown != "":
		v.Relation, v.Why = Related, advice.Textf("has no recorded value of {%s}", unknown)
		v.mayBeOtherValue = x.Identity == nil
	case !isClaimed && isOwn && j.rivals[j.selectionOf(x)]:
		v.Relation, v.Why = Related, advice.Plain("belongs to another job with this name, whose runs alternate with this job's")
	case isClaimed || isOwn:
		v.Relation = Own
	case v.SameName && v.SameSource:
		v.Relation, v.Why = Related, advice.Plain("has another filter")
	case v.SameName:
		v.Relation, v.Why = Related, advice.Textf("belongs to another job with this name and a different %s", advice.Key("source.path"))
	default:
		v.Relation, v.Why = Related, advice.Textf("belongs to job %s, which has the same source", x.Name)
	}
	return v
}

// identity returns what an export has recorded about its job. An export of the first release without a
// plan is taken to have the filter of the present job.
func (x Export) identity(present *runstate.JobIdentity) runstate.JobIdentity {
	identity := *cmp.Or(x.Identity, &runstate.JobIdentity{Filter: present.Filter})
	if x.Plan == nil {
		return identity
	}

	if x.Identity == nil {
		identity.Filter = x.Plan.FilterDigest()
	}
	identity.Part = x.Plan.Source.Part()
	return identity
}

// hasOtherQuery reports whether an export has read the database of a source with another query.
func (x Export) hasOtherQuery(now plan.Source) bool {
	if x.Plan == nil || now.Query == "" || x.Plan.Source.Query == "" {
		return false
	}
	return x.Plan.Source.Path == now.Path && plan.RedactedQuery(x.Plan.Source) != plan.RedactedQuery(now)
}

// Variables returns an export's variables, as far as they are known, or nil.
func (j Job) Variables(x Export) map[string]string {
	if values, _ := variablesOf(x, j.Plan); len(values) > 0 {
		return values
	}
	return nil
}

// Replaceable reports whether --overwrite may replace the export, if that has the command's key. A
// corrected file is another source, and gives an unnamed job another name.
func (v Verdict) Replaceable() bool {
	return v.Relation == Own || !v.OtherValue && !v.mayBeOtherValue && (v.SameName || v.Unnamed)
}
