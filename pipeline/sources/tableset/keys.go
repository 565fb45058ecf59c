package tableset

import (
	"cmp"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// A table is upserted by the first of its keys that its destinations can use. One that the job has exported
// already keeps its choice among the unique keys, and takes another only if that cannot stop the job.

// keyHistory is what a job knows about the key that it has used for a table.
type keyHistory struct {
	isNew bool     // the job has not exported it
	key   []string // by exported names; nil if it had none, or that is unknown

	// mayBeKeyless means that it may have a mirror without a key, which this run need not copy.
	mayBeKeyless bool
}

func (p Planner) historyOf(t Table) keyHistory {
	record := p.Records[t.Ref]
	was := keyHistory{isNew: record.Table == ""}
	if record.Written != nil {
		was = keyHistory{key: record.Written.Key}
	}

	isFollowed := record.Position != nil && record.Position.High != ""
	was.mayBeKeyless = len(was.key) == 0 && isFollowed && !p.copiesAgain(t)
	return was
}

// copiesAgain reports whether --resync or an earlier attempt has asked for a new copy of a table.
func (p Planner) copiesAgain(t Table) bool {
	if !p.Plan.CapturesChanges() {
		return false
	}

	resync, _ := tablename.ParseAll(p.Plan.Incremental.Changes.Resync) // choosing the copies reports the error
	return p.Copies[t.Ref] || slices.ContainsFunc(resync, func(pattern tablename.Pattern) bool { return pattern.Match(t.Name) })
}

// chooseKey returns the source columns that stand for the table's primary key in its plan. A primary key
// that is of no use stays, to be refused, unless follow can do without it.
func (t Table) chooseKey(p plan.Plan, was keyHistory) []string {
	isUsable := func(key []string) bool { return exportedNames(key, p) != nil && t.CanIdentify(key, p) }
	if isUsable(t.PrimaryKey) {
		return t.PrimaryKey
	}

	// Up to 0.5.0, zero_dates: null ruled out every unique key. Taking one needs a copy, so such a
	// mirror waits until it gets one anyway.
	staysKeyless := p.Source.NullZeroDates && was.mayBeKeyless
	canMirror := p.CapturesChanges() && slices.ContainsFunc(p.Sinks, AwaitsKey) && !staysKeyless
	mayBeNull := func(column string) bool { return t.nullsZeroDates(column, p) }

	var first []string
	for _, unique := range t.Unique {
		key := unique.Columns
		switch {
		case !canMirror || !isUsable(key) || slices.ContainsFunc(key, mayBeNull):
		case sameSet(exportedNames(key, p), was.key):
			return key
		case first == nil && (was.isNew || t.canSwitchTo(key, p)):
			first = key
		}
	}
	if first != nil || p.Follow && !t.CanIdentify(t.PrimaryKey, p) {
		return first
	}
	return t.PrimaryKey
}

// CanIdentify reports whether the upserted sinks of a plan accept the types of some columns in a key.
func (t Table) CanIdentify(key []string, p plan.Plan) bool {
	if !slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool { return s.Upserts() && s.Records.WholeRows }) {
		return true
	}
	return !slices.ContainsFunc(key, func(name string) bool {
		retypes := func(c runstate.Column) bool { return cmp.Or(c.From, c.Name) == name && c.Type != "" }
		return slices.Contains(t.Inexact, name) && !slices.ContainsFunc(slices.Concat(p.Columns, p.Selected, p.Types), retypes)
	})
}

// canSwitchTo reports whether existing mirrors get a new key by themselves. A SQL table needs an index.
func (t Table) canSwitchTo(key []string, p plan.Plan) bool {
	isLong := slices.ContainsFunc(key, func(name string) bool { return slices.Contains(t.Long, name) })
	for _, s := range p.RowSinks() {
		needsIndex := s.Mirrors() && !s.Records.WholeRows
		getsIndex := p.Follow && s.Reach["create_table"] == true && !isLong
		if needsIndex && !getsIndex {
			return false
		}
	}
	return p.Follow || p.OnlyMirrors() // others do not get a copy unasked
}

// MirroredBy returns the unique key by which a mirror of a table's plan matches rows, or nil.
func (t Table) MirroredBy(p plan.Plan) *UniqueKey {
	for _, unique := range t.Unique {
		uses := func(s plan.Sink) bool {
			return s.Mirrors() && sameSet(exportedNames(unique.Columns, p), s.Records.PrimaryKey)
		}
		if slices.ContainsFunc(p.Sinks, uses) {
			return &unique
		}
	}
	return nil
}

// exportedNames returns nil unless the plan exports all of the columns.
func exportedNames(columns []string, p plan.Plan) (names []string) {
	for _, name := range columns {
		names = append(names, p.ExportedName(name))
	}
	if slices.Contains(names, "") {
		return nil
	}
	return names
}

// sameSet is false for empty lists.
func sameSet(a, b []string) bool {
	return len(a) > 0 && slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}
