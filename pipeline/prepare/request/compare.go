package request

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/ownership"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/publish"
	"github.com/clinkctl/clinkctl/runstate"
)

// Similarity is what an earlier run has in common with a plan.
type Similarity struct {
	Plan       plan.Plan // the plan of the earlier run
	SameJob    bool      // the name is the same, and no variable is known to differ
	SameFilter bool      // the where condition and the values in it are the same
	SameSource bool      // the run is incremental, and its sequence or plan names the same source
	OtherUser  bool      // the job and its source are the same but for the database user; see CheckUser
	OtherValue bool      // a variable is known to differ

	// SamePosition means that the run has the request's selection, so that its position applies.
	SamePosition bool
}

// Compare reports what an earlier run, given by its first journal record, has in common with the
// request.
func (req *Request) Compare(b *runstate.Begun) Similarity {
	p := req.Plan
	then, _ := outline.Plan(b) // an unreadable plan has nothing in common

	// The tables' records matter only for comparing the access of two users.
	brief := b
	if then.Source.Path == p.Source.Path {
		brief = outline.Of(b)
	} else {
		then, _ = plan.Decode(b.Plan)
	}
	then = then.RestoredFrom(p)

	sequence := SourceSequence(p)
	s := Similarity{Plan: then, SameFilter: sameFilter(p, then, b), SameSource: strings.HasPrefix(b.Sequence, sequence)}

	// Ignore the other jobs and runs that the plan claims to own. Such a claim permits deletion,
	// but says nothing about a position.
	p.Owns = nil
	s.OtherValue = run.Ownership(p, brief).OtherValue
	s.SameJob = b.Job == p.Name && !s.OtherValue

	// The run's sequence may be named after an earlier database user, so compare its plan too.
	if b.Position != nil && !p.Source.Traits().Files && SourceSequence(then) == sequence {
		s.SameSource = true
	}

	// A bookmark belongs to a name, which the source's path has.
	//
	// A job that captures changes selects its whole database, and checks each table's filter by itself. But
	// it moves past the changes of the tables that it leaves out, so another job must have the same ones.
	s.SamePosition = s.SameSource && (s.SameFilter || p.Bookmarks())
	if p.CapturesChanges() {
		sameTables := slices.Equal(then.Source.Tables, p.Source.Tables) && slices.Equal(then.Source.ExcludeTables, p.Source.ExcludeTables)
		s.SamePosition = s.SameSource && (s.SameJob || s.SameFilter && sameTables)
	}

	// A generated job name changes with the user, so such jobs are matched by filter and variables.
	unnamed := bothGenerated(then, p) && s.SameFilter && !s.OtherValue
	if s.SameJob || unnamed {
		s.OtherUser = then.Source.Path != p.Source.Path && ownership.SameButUser(then.Source, p.Source)
	}

	return s
}

// sameFilter reports whether a plan takes the same rows from a source as that of the run b. Of many
// tables, only those count that have a position.
func sameFilter(now, then plan.Plan, b *runstate.Begun) bool {
	hasOtherValue := func(name string) bool { return then.Source.Params[name] != now.Source.Params[name] }
	if then.Source.Part() != now.Source.Part() {
		return false
	}
	if then.FilterDigest() == now.FilterDigest() {
		return !slices.ContainsFunc(now.FilterVariables(), hasOtherValue)
	}

	h := plan.HistoryOf(b)
	if h == nil || !now.ManyTables() || !then.ManyTables() || now.CapturesChanges() {
		return false
	}
	selects := now.TableSelector()
	return !slices.ContainsFunc(h.Tables, func(t plan.TableRecord) bool {
		return t.Position != nil && selects(t) && FiltersDiffer(now, then, t.TableName())
	})
}

// FiltersDiffer reports whether two plans of many tables take other rows from one of them.
func FiltersDiffer(now, then plan.Plan, table tablename.Name) bool {
	ours, _ := tableset.RuleOf(now, table) // both jobs have been decoded
	theirs, _ := tableset.RuleOf(then, table)
	hasOtherValue := func(name string) bool { return then.Source.Params[name] != now.Source.Params[name] }
	return ours.Where != theirs.Where || slices.ContainsFunc(sqlparse.Variables(ours.Where), hasOtherValue)
}

// bothGenerated reports whether both jobs have a generated name, as opposed to one that a user
// chose.
func bothGenerated(a, b plan.Plan) bool {
	return a.Identity != nil && a.Identity.GeneratedName && b.Identity != nil && b.Identity.GeneratedName
}

// SourceSequence names the sequence (the numbered series of commit records) of the first job that
// exports a source to a set of sinks. The job's name is not part of it, so a renamed job continues
// where it was.
func SourceSequence(p plan.Plan) string {
	id := fmt.Appendf(nil, "%q %q %q", p.Source.Path, p.Source.Table, p.Source.Query)
	for _, name := range plan.VariablesOf(p.Source.Query) {
		id = fmt.Appendf(id, " %q", p.Source.Params[name])
	}
	return publish.ReservedKey + "incremental " + runstate.DigestOf(id)
}

// SamePlan reports whether a run has the requested plan, apart from tuning options and a rotated
// database user. With an idempotency key, it also accepts a renamed job or a moved source.
func (req *Request) SamePlan(b *runstate.Begun) bool {
	b = req.Located(b)
	if run.SamePlan(req.Plan, req.Digest, b) {
		return true
	}

	// Disregard the fields that change with the user, provided that both users read the same rows.
	if similar := req.Compare(b); similar.OtherUser {
		then := similar.Plan
		then.Name, then.Source.Path = req.Plan.Name, req.Plan.Source.Path
		return req.Plan.Of(b.Export()).SameExport(then) && req.CheckUser(b) == nil
	}

	return req.Key != "" && req.renamedOrMoved(b)
}

// renamedOrMoved reports whether a run of the request's key differs only by the job's name, or only by
// the place of its source. Both at once would be indistinguishable from another job.
func (req *Request) renamedOrMoved(b *runstate.Begun) bool {
	similar := req.Compare(b)
	now := req.Plan.Of(b.Export())
	then := similar.Plan

	// A source at another path must consist of the same files. If it does not exist, the job's name
	// has to match instead.
	if !slices.Equal(then.Source.Paths(), now.Source.Paths()) {
		sameName := then.Name == now.Name
		renamed := !sameName && !bothGenerated(then, now)
		if renamed || similar.OtherValue || !now.Source.Traits().Files || !req.SameFiles(b, sameName) {
			return false
		}
		then.Source.Path, then.Source.MorePaths = now.Source.Path, now.Source.MorePaths
	}

	then.Name = now.Name
	return now.SameExport(then)
}

// SameFiles reports whether the source's files have the same base names, sizes, and first and last
// blocks as the files that a run read. It returns ifMissing if the source does not exist.
func (req *Request) SameFiles(b *runstate.Begun, ifMissing bool) bool {
	if req.Found == nil {
		return ifMissing
	}
	return slices.EqualFunc(req.Files(), req.Inventory().Files(b.Source), func(a, b source.File) bool {
		return path.Base(a.Path) == path.Base(b.Path) && a.Bytes == b.Bytes && a.Ends == b.Ends
	})
}

// OnlyVersionsDiffer reports whether only reading the source again can show if it has the rows that
// a run exported. An object gets a new version when it is uploaded again, and a run accepts a
// replacement of the same size that it has not read yet.
func (req *Request) OnlyVersionsDiffer(b *runstate.Begun) bool {
	if len(req.Files()) == 0 || !req.SameFiles(b, false) {
		return false
	}

	// The run has no digest of a file without records, so such a file cannot be compared.
	_, replaced := req.CompareFiles(b, ByContent)
	return !slices.ContainsFunc(b.Splits, func(s runstate.Split) bool {
		return s.From == s.To && slices.Contains(replaced, s.Part)
	})
}

// OtherDatabase returns a message if the request reaches another database than a run did through
// the same URL, and otherwise "". That can happen when the environment completes the URL.
func (req *Request) OtherDatabase(b *runstate.Begun) string {
	now := req.Plan.Source.Reached
	then, _ := outline.Plan(b)

	bothKnown := now != "" && then.Source.Reached != ""
	sameURL := then.Source.Path == req.Plan.Source.Path
	if bothKnown && sameURL && then.Source.Reached != now {
		return fmt.Sprintf("the source is now database %s, but run %s read %s", now, b.Export(), then.Source.Reached)
	}
	return ""
}

// SharesSink reports whether a run wrote to any destination to which the request exports rows.
func (req *Request) SharesSink(b *runstate.Begun) bool {
	return slices.ContainsFunc(req.Plan.RowSinks(), func(s plan.Sink) bool { return HasAddress(b, s) })
}

// HasAddress reports whether a run wrote to the address of a sink.
func HasAddress(b *runstate.Begun, s plan.Sink) bool {
	return slices.ContainsFunc(b.Sinks, func(id runstate.SinkID) bool { return id.To == s.To })
}

// CompareFiles divides the request's non-empty source files into those that a run also read and
// the others. id is ByContent or ByPath.
func (req *Request) CompareFiles(b *runstate.Begun, id func(source.File) string) (shared, others []string) {
	files := req.Files()
	if len(files) == 0 {
		return nil, nil
	}

	read := map[string]bool{}
	for _, f := range req.Inventory().Files(b.Source) {
		read[id(f)] = true
	}

	for _, f := range files {
		switch {
		case f.Bytes == 0:
		case read[id(f)]:
			shared = append(shared, f.Path)
		default:
			others = append(others, f.Path)
		}
	}
	return shared, others
}

// ByContent identifies a file by its content fingerprint, which a new modification time does not
// change.
func ByContent(f source.File) string { return f.Content }

// ByPath identifies a file by its path.
func ByPath(f source.File) string { return f.Path }
