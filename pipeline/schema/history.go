package schema

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/outline"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
)

// baseline is the earlier export whose columns a run continues.
type baseline struct {
	run     runstate.Token
	plan    *plan.Plan // nil if only a manifest is known
	places  []string   // the directories or single files that it wrote, if they are known
	columns []runstate.Column
	output  []runstate.Column // those that its select list gave, or nil without one
	types   []runstate.Column // its declarations that still apply
	added   []string          // as in plan.Resolved
	beyond  bool              // it had rows beyond its sample
}

// comparison is the result of comparing the source with a baseline.
type comparison struct {
	baseline
	next    []runstate.Column
	diff    Diff
	refused Diff     // the part of diff that the job does not allow
	asText  []string // columns that no longer fit their types, and are read as text
}

// historyColumns sets the plan's columns from the job's history and, where that has none, from the sample.
func (r *resolution) historyColumns(ctx context.Context, now []columnar.Column) (err error) {
	// The columns of a changelog in text vary from run to run, because deletes have only keys.
	columnsVary := r.rules.text && r.Plan.Select == "" && r.Plan.OnlyChangelogs()

	var c *comparison
	if !columnsVary {
		c, err = r.compareWithState(now, false)
		if c == nil && err == nil {
			c, err = r.compareWithManifest(now, r.previous.closest(ctx))
		}
	}
	if dropped := r.droppedColumns(now); c == nil && err == nil && dropped != nil {
		c, err = r.compareWith(now, baseline{columns: slices.Concat(r.rules.fresh(now...), dropped), added: r.written.Added})
	}

	switch {
	case err != nil:
		return err
	case c == nil:
		r.firstColumns(now)
	case (!c.refused.isEmpty() || r.remapped(c) != nil) && r.mayStartOver(c):
		r.noteStartOver(c)
		r.firstColumns(now)
	case r.remapped(c) != nil:
		return r.refuseRemapped(c)
	case !c.refused.isEmpty():
		v := tablechange.Plan(tablechange.Input{Job: r.job(), Conflict: c.refused.Lines()[0]})
		if v.Action == tablechange.Refuse {
			return r.refuse(c)
		}
		r.noteVerdict(v)
		r.firstColumns(now)
	default:
		r.adopt(c)
		r.warnAboutFirstValues(c, now)
	}

	for _, c := range r.Plan.Columns {
		if r.rules.jsonAsText && c.Type == columnar.String.String() {
			r.Plan.Resolved.Lenient = append(r.Plan.Resolved.Lenient, c.Name)
		}
	}

	mayBeAbsent := r.mayBeAbsent(r.Plan.Resolved.Added)
	isFirstRun := c == nil // any of its files may add a column
	r.allowAbsent(func(name string) bool { return mayBeAbsent(name) || isFirstRun && r.Plan.AddColumns })
	return nil
}

// droppedColumns returns the columns that the job has written to a table, and that the source has lost. They
// are the baseline of a table that the last commit left out, or whose state is lost.
func (r *resolution) droppedColumns(now []columnar.Column) (dropped []runstate.Column) {
	p := r.Plan
	if r.rules.text || p.Select != "" || len(p.Selected) > 0 { // its columns need not be the source's
		return nil
	}

	for _, t := range r.tables {
		for _, c := range t.columns {
			_, written := r.written.Types[c.Name]
			keptAsNull := p.Evolve && !p.Extend && slices.Contains(r.written.Former, c.Name)
			known := r.find(now, c.Name) >= 0 || slices.ContainsFunc(slices.Concat(p.Types, dropped), named(c.Name))
			if (written || keptAsNull) && !known && !isRowKind(columnar.Column{Name: c.Name}) {
				dropped = append(dropped, runstate.Column{Name: c.Name, Type: cmp.Or(r.written.Types[c.Name], typeName(c.Type))})
			}
		}
	}
	return dropped
}

// typeName returns the name of a table column's type, or "string" if that type has no counterpart.
func typeName(t columnar.Type) string {
	if t.Kind == 0 {
		t.Kind = columnar.String
	}
	return t.String()
}

// mayBeAbsent returns a test for the columns that the job's policy lets a source lack.
func (r *resolution) mayBeAbsent(added []string) func(name string) bool {
	policy := r.job().Policy
	if r.Plan.Extend {
		policy = tablechange.Add
	}
	// Earlier releases made a column of the empty field after a delimiter at the end of each line.
	hasTrailingDelimiter := r.Plan.Source.Detected.Dialect["trailing_delimiter"] != ""
	return func(name string) bool {
		isTrailing := hasTrailingDelimiter && name == fmt.Sprint("column", len(r.found)+1)
		return isTrailing || r.missingIsNull() || policy.AllowsAbsent(slices.Contains(added, name))
	}
}

// startsAfresh reports whether the job's earlier columns no longer bind it, because every destination
// gets all rows again.
func (r *resolution) startsAfresh() bool {
	return r.Plan.Follow && r.exportsAllRows() || r.resyncsFiles()
}

// resyncsFiles reports whether the user has asked for a copy to files, and with it for the present columns.
func (r *resolution) resyncsFiles() bool {
	p := r.Plan
	hasFiles := slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Records == nil })
	return p.CapturesChanges() && r.Copies && hasFiles && (r.Resynced || len(p.Incremental.Changes.Resync) > 0)
}

// exportsAllRows reports whether every destination gets all rows of a typed source in this run.
func (r *resolution) exportsAllRows() bool {
	p, job := r.Plan, r.job()
	if r.rules.text {
		return false
	}
	if job.Position == tablechange.Log {
		return job.Copies
	}
	return !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool {
		isSnapshot := s.Records == nil && p.Source.Format == "" && p.Incremental == nil
		return !isSnapshot && !job.ReplacesRows(s)
	})
}

// compareWithState compares the source with the job's latest run that has rows, was not aborted and
// wrote the same kind of format. Incompatible runs with declared columns are skipped, which takes the
// full history. It returns nil if there is no such run.
func (r *resolution) compareWithState(now []columnar.Column, fullHistory bool) (*comparison, error) {
	runs, err := r.runs(r.Plan, fullHistory)
	if err != nil {
		return nil, err
	}

	skipped := false
	for _, e := range slices.Backward(r.Store.WithCommit(runs, r.Latest)) {
		then, err := r.comparablePlan(e)
		if err != nil {
			return nil, err
		}
		if then == nil {
			continue
		}
		if wroteNothing(e.View.State, *then) {
			skipped = true
			continue
		}

		c, err := r.compareWith(now, r.baselineOf(e, *then))
		if err != nil || then.Infer || c.refused.isEmpty() {
			return c, err
		}
		skipped = true
		if !fullHistory {
			break
		}
	}

	if skipped && !fullHistory {
		return r.compareWithState(now, true)
	}
	return nil, nil
}

// comparablePlan returns the plan of a run that can be a baseline, or nil.
func (r *resolution) comparablePlan(e runstore.Entry) (*plan.Plan, error) {
	b := e.Begun()
	if b == nil || e.View.State.Decision == runstate.Abort {
		return nil, nil
	}
	then, err := plan.Decode(b.Plan)
	if err != nil {
		return nil, err
	}

	if was, err := r.evolution(then); err != nil || was.fixedSchema != r.rules.fixedSchema || len(then.Columns) == 0 {
		return nil, nil
	}

	switch was, now := then.InDuckDB(), r.Plan.InDuckDB(); {
	case was && !now && r.Plan.Select != "": // it does not describe the query's input
		return nil, nil
	case now && !was:
		then.Columns = then.OutputColumns()
		then.Types = nil
		then.Select = ""
	}
	return &then, nil
}

// wroteNothing reports whether a run has committed without a file or row, and so establishes no types.
// One without records still counts if it has types, which are those of an earlier run or of a typed source.
func wroteNothing(s *runstate.State, p plan.Plan) bool {
	totals := s.Totals()
	if !p.Infer || s.Decision != runstate.Commit || totals.Rows > 0 || p.OnEmpty == plan.EmptyWrite {
		return false
	}

	hasInferredType := slices.ContainsFunc(p.Columns, func(c runstate.Column) bool {
		return !c.Unseen && !declaresType(p, c.Name)
	})
	return totals.Rejected+totals.Filtered > 0 || !hasInferredType
}

// Role names the committed runs that compareWithState treats alike, so that the state's working
// set keeps the latest of each kind.
func (resolver *Resolver) Role(s *runstate.State) string {
	p, err := outline.Plan(s.Begun)
	k, unknown := resolver.evolution(p)
	role := fmt.Sprint("schema ", err == nil, unknown == nil, k.fixedSchema, p.Infer || len(p.Columns) > 0)
	if wroteNothing(s, p) {
		role += " empty"
	}
	return role
}

// baselineOf returns the baseline for a run in the state and its plan.
func (r *resolution) baselineOf(e runstore.Entry, then plan.Plan) baseline {
	totals := e.View.State.Totals()
	b := baseline{run: e.Run, plan: &then, columns: then.Columns, added: then.Resolved.Added,
		beyond: !then.Infer || totals.Rows+totals.Rejected+totals.Filtered > then.SampleLimit()}
	if then.Select != "" {
		b.output = e.Begun().Columns
	}
	for _, sink := range e.Begun().Sinks {
		b.places = append(b.places, sink.To)
	}
	if !r.rules.text || len(r.Plan.Selected) > 0 {
		return b
	}

	// An earlier declaration still applies, because inference could not confirm a type such as uuid.
	// Plain numbers go on widening instead.
	for _, d := range then.Types {
		c, err := plan.ParseColumn(d)
		_, exact := fixed(c.Type)
		isPlainNumber := exact && d.Decimal+d.Thousands == ""
		isRedeclared := slices.ContainsFunc(r.Plan.Types, named(d.Name))
		if err == nil && d.From == "" && !isPlainNumber && !isRedeclared {
			d.Cast = "" // values are rounded only while the job says so
			b.types = append(b.types, d)
		}
	}
	return b
}

// compareWithManifest compares the source with an earlier export, which may be nil. Only the job's own
// is binding. Another job's matters only in a format with a schema. It is an error if it evidently
// describes the same table, and is adopted only if that job may be this one.
func (r *resolution) compareWithManifest(now []columnar.Column, x *history.Previous) (*comparison, error) {
	if x == nil || len(x.Manifest.Columns) == 0 {
		return nil, nil
	}
	otherJobsMatter := r.rules.fixedSchema && len(now) > 0 && r.Plan.Select == ""
	if x.Relevance != history.Own && !otherJobsMatter {
		return nil, nil
	}

	m := x.Manifest
	recorded := m.Columns
	if m.QueryResult && !r.Plan.InDuckDB() && r.Plan.Select != "" {
		return nil, nil
	}
	if m.SourceColumns != nil && (m.QueryResult || !r.Plan.InDuckDB()) {
		recorded = m.SourceColumns
	}

	b := baseline{run: m.Run, added: m.AddedColumns, beyond: m.Rows+m.Rejected > r.Plan.SampleLimit()}
	if m.SourceColumns != nil {
		b.output = m.Columns
	}
	b.places = []string{strings.TrimSuffix(strings.TrimSuffix(x.At.To, "/")+"/"+m.SingleFile(), "/")}
	for _, c := range recorded {
		b.columns = append(b.columns, runstate.Column{Name: c.Name, Type: c.Type, Unseen: c.Unseen})
	}
	c, err := r.compareWith(now, b)
	if err != nil || x.Relevance == history.Own {
		return c, err
	}

	if x.Relevance == history.Unrelated {
		c.refused.Incompatible = c.diff.Incompatible // its types are not adopted, so no row would be rejected
	}

	sameTable := len(c.diff.Added) == 0 || len(c.diff.Missing) == 0
	fits := c.refused.isEmpty() && (sameTable || x.Relevance == history.SameSource)
	switch {
	case fits && x.Relevance > history.Unrelated, !fits && sameTable:
		return c, nil
	case !fits:
		message.Warnf("mixed_files", "the destination has another job's files with different columns; use one directory per table").
			Log(r.Log, "job", m.Job, "difference", c.diff.Lines()[0])
	case !slices.EqualFunc(r.rules.fresh(now...), b.columns, func(a, b runstate.Column) bool { return a.Name == b.Name && a.Type == b.Type }):
		message.Warnf("mixed_files", "the destination has another job's files, whose columns differ in order or type; use one directory per table, "+
			"or add `owns: [%s]` to the job file to keep that job's columns", m.Job).
			Log(r.Log, "job", m.Job)
	}
	return nil, nil
}

// compareWith compares the source with a baseline, and applies the job's policies to the result.
func (r *resolution) compareWith(now []columnar.Column, then baseline) (_ *comparison, err error) {
	p := r.Plan
	c := &comparison{baseline: then}

	now = slices.Clone(now)
	for i := range now {
		if !now[i].Declared && r.isPartition(now[i].Name) &&
			slices.ContainsFunc(then.columns, func(c runstate.Column) bool { return c.Name == now[i].Name && c.Type == "string" }) {
			now[i].Type = columnar.Type{Kind: columnar.String} // month=10 after month=09
		}
	}

	spellings := r.respell(now, then.columns)
	then.columns = withoutSpellings(withoutConversions(then))
	rules := r.rules
	afresh := r.startsAfresh()
	rules.follows = rules.follows || afresh
	c.next, c.diff, err = rules.compare(now, then)
	if err != nil {
		return nil, err
	}
	for i, column := range c.next {
		c.next[i].From = cmp.Or(spellings[column.Name], column.From)
	}

	r.ignoreHidden(c, now)
	if !p.AddColumns && !rules.follows {
		c.refused.Added = c.diff.Added
	}
	if p.AddColumns && len(c.diff.Missing) > 0 {
		c.added = slices.Concat(c.added, r.addedEarlier(c.diff.Missing, c.added))
	}
	r.judgeMissing(c, now, afresh)

	for _, d := range c.diff.Incompatible {
		if !p.RejectsBadRows() || !r.canReject(d) {
			c.refused.Incompatible = append(c.refused.Incompatible, d)
		}
	}

	r.readCastsAsText(c)
	return c, nil
}

// ignoreHidden removes the differences that do not change the output: a new column that the job excludes,
// a lost one that it has neither published nor names any more, and another type of one that is not decoded.
func (r *resolution) ignoreHidden(c *comparison, now []columnar.Column) {
	p := r.Plan
	masks := lineage.Masks(p.Select)
	c.diff.Added = slices.DeleteFunc(c.diff.Added, func(d Difference) bool {
		return sqlparse.Lookup(masks, d.Column) >= 0 && !p.Mentions(d.Column)
	})

	c.diff.Missing = slices.DeleteFunc(c.diff.Missing, func(d Difference) bool {
		wasPublished := c.output == nil || slices.ContainsFunc(c.output, named(d.Column))
		if wasPublished || sqlparse.Lookup(masks, d.Column) >= 0 || p.Mentions(d.Column) {
			return false
		}
		c.next = slices.DeleteFunc(c.next, named(d.Column))
		return true
	})

	if !p.SkipsUnused() {
		return
	}
	for _, present := range r.rules.fresh(now...) {
		if at := slices.IndexFunc(c.next, named(present.Name)); at >= 0 && r.isUnused(present.Name) {
			isIts := func(d Difference) bool { return d.Column == present.Name }
			c.diff.Incompatible = slices.DeleteFunc(c.diff.Incompatible, isIts)
			c.diff.Widened = slices.DeleteFunc(c.diff.Widened, isIts)
			c.next[at].Type = present.Type // for a later run that uses it
		}
	}
}

// judgeMissing decides for each column that the source has lost whether it is dropped, kept as NULL or
// refused. afresh is the result of startsAfresh.
func (r *resolution) judgeMissing(c *comparison, now []columnar.Column, afresh bool) {
	p := r.Plan
	mayBeAbsent := r.mayBeAbsent(c.added)

	// A source that has none of the earlier columns is probably the wrong one.
	unrelated := len(c.diff.Missing) == len(c.columns)
	if p.Follow && !r.rules.text && sharesNameIgnoringCase(now, c.columns) {
		unrelated = false
	}

	for _, d := range c.diff.Missing {
		at := slices.IndexFunc(c.next, named(d.Column))
		masked := sqlparse.Lookup(lineage.Masks(p.Select), d.Column) >= 0

		// A table that ignores case still finds a column by the name that it had before a change of case.
		wasRenamed := strings.EqualFold(r.Renamed[d.Column], d.Column)
		droppedOnBothSides := r.rules.follows && (wasRenamed || !r.inTable(d.Column))
		guardsMask := masked && (p.Follow || p.Extend)
		followsDrop := droppedOnBothSides && !guardsMask
		startsWithout := afresh && !unrelated && !masked
		if startsWithout || followsDrop {
			c.next = slices.Delete(c.next, at, at+1)
			continue
		}

		d.known.Required = unrelated || c.next[at].Required
		losesMask := masked && p.Extend && !r.missingIsNull()
		if d.known.Required || losesMask || !mayBeAbsent(d.Column) {
			c.refused.Missing = append(c.refused.Missing, d)
		}
	}
}

// sharesNameIgnoringCase recognizes a table after a migration that has changed the case of all its columns.
func sharesNameIgnoringCase(now []columnar.Column, then []runstate.Column) bool {
	return slices.ContainsFunc(now, func(c columnar.Column) bool {
		return slices.ContainsFunc(then, func(old runstate.Column) bool { return strings.EqualFold(old.Name, c.Name) })
	})
}

// canReject reports whether the values that do not fit a column can be treated as bad rows.
func (r *resolution) canReject(d Difference) bool {
	return r.rules.text && d.source.Sample != nil && d.reason == "" && !d.hasChanged()
}

// addedEarlier returns those missing columns, besides the recorded ones, that the job's first export in
// the state lacked. Earlier releases did not record which columns they added.
func (r *resolution) addedEarlier(missing []Difference, recorded []string) (added []string) {
	names := slices.DeleteFunc(columnsOf(missing), func(name string) bool { return slices.Contains(recorded, name) })
	if len(names) == 0 || r.Plan.Evolve && !r.Plan.Extend {
		return nil
	}

	runs, _ := r.runs(r.Plan, true) // without them, the columns count as missing
	for _, e := range runs {
		if then, _ := r.comparablePlan(e); then != nil && !wroteNothing(e.View.State, *then) {
			return slices.DeleteFunc(names, func(name string) bool { return slices.ContainsFunc(then.Columns, named(name)) })
		}
	}
	return nil
}

// firstColumns sets the columns of a job that has no history.
func (r *resolution) firstColumns(now []columnar.Column) {
	p := &r.Plan
	r.first = true
	if r.createsTableFromNothing() && slices.ContainsFunc(now, func(c columnar.Column) bool { return c.Type.Kind == 0 }) {
		return
	}

	p.Columns = r.rules.fresh(now...)
	if slices.ContainsFunc(now, func(c columnar.Column) bool { return c.Type.Kind != 0 }) {
		r.deferColumns(slices.DeleteFunc(slices.Clone(now), func(c columnar.Column) bool { return !p.Evolve || p.Extend || !r.canDefer(c) }))
	}
}

// adopt sets the plan's columns to those of an accepted comparison.
func (r *resolution) adopt(c *comparison) {
	p := &r.Plan
	p.Columns = c.next
	p.Types = slices.Concat(p.Types, c.types)
	r.earlierPlan = c.plan
	if !r.rules.untyped {
		p.Resolved.Lenient = append(p.Resolved.Lenient, c.asText...)
	}

	var deferred []columnar.Column
	defersEmpty := p.Evolve && !p.Extend || r.rows == 0
	c.diff.Added = slices.DeleteFunc(c.diff.Added, func(d Difference) bool {
		if defersEmpty && r.canDefer(d.source) {
			deferred = append(deferred, d.source)
			return true
		}
		return false
	})
	r.deferColumns(deferred)

	r.added = columnsOf(c.diff.Added)
	r.earlier = c.columns
	p.Resolved.Added = slices.Concat(c.added, columnsOf(c.diff.Added))

	null := slices.DeleteFunc(columnsOf(c.diff.Missing), func(name string) bool { return !slices.ContainsFunc(p.Columns, named(name)) })
	if p.Source.Format == "" { // a database
		p.Resolved.Optional = null
	}
	r.reportAbsent(null, c.plan)

	if r.rules.follows { // the tables are compared instead
		return
	}
	if !c.diff.isEmpty() {
		r.Changes = append(r.Changes, Change{Run: c.run, Diff: c.diff})
	}
	if added := slices.Concat(columnsOf(c.diff.Added), newFieldsOf(c.diff.Widened)); len(added) > 0 {
		message.Warnf("added_column", "added nullable columns, which earlier files lack").
			Log(r.Log, "columns", outcome.Abbreviate(added))
	}
	r.noteWidened(c.diff.Widened)
	r.warnAboutMisfits(c.diff.Incompatible)
}

// noteWidened logs the columns whose type has become wider in a source that has types.
func (r *resolution) noteWidened(widened []Difference) {
	widened = slices.DeleteFunc(slices.Clone(widened), func(d Difference) bool { return d.NewFields != nil })
	if len(widened) > 0 && !r.rules.text {
		message.Notef("widened_column", "some columns have wider types than in earlier exports").
			Log(r.Log, "columns", outcome.Abbreviate(columnsOf(widened)))
	}
}

// reportAbsent warns once about each column that a database has lost. previous may be nil.
func (r *resolution) reportAbsent(columns []string, previous *plan.Plan) {
	if len(columns) == 0 {
		return
	}

	reported := slices.Concat(r.Absent, r.written.Former)
	if previous != nil && r.Plan.Source.Format == "" {
		reported = append(reported, previous.Resolved.Optional...)
	}

	level := slog.LevelInfo
	if r.Plan.Source.Format != "" || slices.ContainsFunc(columns, func(name string) bool { return !slices.Contains(reported, name) }) {
		level = slog.LevelWarn
	}

	effect := "so they are NULL in new and changed rows; other rows keep their values"
	if r.job().DropsAtOnce() {
		effect = "so a mirror that the job has created loses them too, unless a view needs them"
	}
	r.Log.Log(context.Background(), level, "the source lacks some of the job's columns, "+effect, "columns", outcome.Abbreviate(columns))
}

// canDefer reports whether a new column can stay out of an output with a schema until values show its
// type. The sample must be the whole source.
func (r *resolution) canDefer(c columnar.Column) bool {
	p := r.Plan
	if c.Type.Kind != 0 || !r.rules.text || !r.rules.fixedSchema {
		return false
	}

	sampledAll := r.rows < p.SampleLimit()
	mayBeReferenced := p.Transforms() || len(p.Selected) > 0 || r.isPartition(c.Name)
	sinkNeedsIt := isRowKind(c) || slices.ContainsFunc(p.Sinks, func(s plan.Sink) bool {
		return slices.Contains(s.PartitionBy, c.Name) || s.Upserts() && slices.Contains(s.Records.PrimaryKey, c.Name)
	})
	return sampledAll && !mayBeReferenced && !sinkNeedsIt
}

// deferColumns leaves columns out of the export.
func (r *resolution) deferColumns(columns []columnar.Column) {
	p := &r.Plan
	for _, c := range columns {
		p.Columns = slices.DeleteFunc(p.Columns, named(c.Name))
		p.Resolved.Deferred = append(p.Resolved.Deferred, c.Name)
	}
	if len(columns) > 0 {
		r.Log.Info("new columns without values are left out until they have some", "columns", outcome.Abbreviate(p.Resolved.Deferred))
	}
}
