package schema

import (
	"context"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/base/runstore"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/records/history"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// Resolver resolves columns. Only Migrate, Alter, Loosen and Tighten modify anything.
type Resolver struct {
	*history.Scanner
	// Latest is the job's latest commit according to its destinations, or nil if that is not known.
	Latest *runstate.State
	// Runs, unless it is nil, replaces the job's runs in the state. A table of many has its own.
	Runs []runstore.Entry
	// Relaxed has the source columns of such a table that were NOT NULL, and are now nullable or gone.
	Relaxed []string
	// Absent has the columns that such a table had already lost in its previous export.
	Absent []string
	// Written is what the table's previous commit has written, or nil.
	Written *origin.Written
	// Copies means that an incremental run reads the whole table, or all that follows its start.
	Copies bool
	// Migration, Copy and Resynced are as in request.Table.
	Migration migration.Columns
	Copy      plan.TableCopy
	Resynced  bool
	Sampling  Sampling
	// Exceeded has the limits that have stopped earlier attempts, so that their columns are widened.
	Exceeded []plan.Exceeded
	// Distributed means that the run's tasks may be on other hosts, which cannot make it start over.
	Distributed bool
	// Rules are those of the job, if the plan is that of one of its many tables.
	Rules []plan.TableRule
	// OnlyNewRisks means that the caller ignores the other Risks, so nothing is read to find them.
	OnlyNewRisks bool
	// Listed is the table as its source has listed it, or zero.
	Listed tableset.Table
	// MasksAreFitted means that the caller has compared the masks with the table's history.
	MasksAreFitted bool

	withHistory *Resolver // the one from which For has removed the earlier runs, or nil
}

// runs returns a job's working set, or all its runs.
func (resolver *Resolver) runs(job plan.Plan, all bool) (runs []runstore.Entry, err error) {
	switch {
	case resolver.Runs != nil:
		return resolver.Runs, nil
	case all:
		runs, err = resolver.Store.Runs(job.Name)
	default:
		runs, err = resolver.Store.WorkingSet(job.Name)
	}
	return history.OwnRuns(job, runs), err
}

// Resolution is a plan with its columns, and a source opened for them.
type Resolution struct {
	Plan    plan.Plan
	Source  source.Source
	Changes []Change
	// Compared has an entry for each table, whether it differs or not.
	Compared []Change
	// Stale says why the rows that an incremental job has passed no longer match their source, or is "".
	Stale string
	// NeedsCopy means that the job reads them again.
	NeedsCopy bool
	// Renamed has the new names of the columns that the mirrors rename, by the former ones.
	Renamed map[string]string
	// Searched has the previous export, or nil, of each destination whose manifests were read.
	Searched map[string]*history.Previous
	// Definitions has an entry for each SQL table that the run creates, or that keeps its source's types.
	Definitions []Definition
	// Risks has what the readers of the output will get wrong.
	Risks Risks
}

// resolution is the state of one call of Explain.
type resolution struct {
	*Resolver
	Resolution
	rules    evolution
	previous *previousExport
	tables   []*table          // that exist
	rows     int64             // sampled from a text source
	found    []columnar.Column // by inference
	first    bool              // the job has no earlier columns
	added    []string          // the columns that its previous export lacked
	earlier  []runstate.Column // those that it had

	sourceNames map[string]string // of the columns in found, if the plan converts names

	notations map[string]columnar.Notation // of the undeclared columns that need one

	earlierPlan *plan.Plan // of the previous export, if the state has it

	createdKey []string // of a new table, whether or not one exists

	written      origin.Written // Written, or zero
	sourceDigest string
	hasReclaimed bool // see reclaimColumns
}

// Resolve is Explain without the changes.
func (resolver *Resolver) Resolve(ctx context.Context, spec plan.Plan, src source.Source) (plan.Plan, source.Source, error) {
	r, err := resolver.Explain(ctx, spec, src)
	return r.Plan, r.Source, err
}

// Explain fills in a plan's undeclared columns, and says how they differ from its tables and its
// previous export. It fails if on_schema_change does not allow that.
func (resolver *Resolver) Explain(ctx context.Context, spec plan.Plan, src source.Source) (Resolution, error) {
	defer stall.Wait(ctx, "read the columns of source", spec.Source.Path)()
	r := &resolution{Resolver: resolver}
	r.Searched = map[string]*history.Previous{}
	r.previous = &previousExport{resolver: resolver, plan: spec, found: r.Searched}

	var err error
	if r.Plan, r.Source, err = resolver.detect(ctx, spec, src, r.previous); err != nil {
		return r.Resolution, spec.Mask(err)
	}
	r.Plan, err = tableset.Constrain(ctx, r.Plan, resolver.Catalog.Sources(), resolver.Catalog.Backend)
	if err != nil {
		return r.Resolution, outcome.SourceFailure(err)
	}

	if r.rules, err = resolver.evolution(r.Plan); err != nil {
		return r.Resolution, err
	}
	if resolver.Written != nil {
		r.written = *resolver.Written
	}

	r.warnAboutPolicy()
	if sampled := r.trySample(ctx); sampled != nil {
		r = sampled
	} else {
		err = r.resolveFirstTypes(ctx)
	}

	err = r.judgeFiles(ctx, spec, err)
	return r.Resolution, spec.Mask(err)
}

// resolve is the part of Explain that depends on the source's rows.
func (r *resolution) resolve(ctx context.Context) (err error) {
	if r.Plan.Infer {
		err = r.infer(ctx)
	} else {
		err = r.checkDeclared(ctx)
	}
	if err != nil {
		return err
	}

	if err := r.convertInferred(ctx); err != nil {
		return err
	}
	if err := r.relaxTables(ctx); err != nil {
		return err
	}
	if _, err := r.Plan.BindScope(); err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.InvalidScope)
	}

	if err := r.guardFolders(ctx); err != nil {
		return err
	}
	if err := r.resolveChecks(ctx); err != nil {
		return err
	}

	if err := r.recordWritten(ctx); err != nil {
		return err
	}

	r.planUndo()
	r.warnAboutJSONLengths()
	r.warnAboutReaders(ctx)
	return nil
}

// checkDeclared resolves a plan that declares all of its columns, or copies records without any.
func (r *resolution) checkDeclared(ctx context.Context) (err error) {
	p := &r.Plan
	if err := checkChangelog(ctx, *p, r.Source, nil); err != nil {
		return err
	}

	if p.AddColumns {
		if err := r.describeTables(ctx); err != nil {
			return err
		}
		if err := r.fitOutput(ctx); err != nil {
			return err
		}
	}

	if p.Evolve && !p.Extend && p.Source.Format != "ndjson" { // whose keys are optional anyway
		r.allowAbsent(func(string) bool { return true })
	}
	if !p.Source.Traits().Files || p.Resolved.Optional != nil {
		r.Source, err = r.Bind(ctx, *p, r.Source)
	}
	if err == nil && p.Transforms() {
		err = r.findTraits(ctx)
	}
	return err
}

// infer resolves a plan that leaves the type of some column open.
func (r *resolution) infer(ctx context.Context) error {
	p := &r.Plan
	found, err := r.Source.Infer(ctx)
	if err != nil {
		return outcome.SourceFailure(err)
	}
	r.sourceDigest = DigestOfColumns(found)
	if err := r.fitMasks(ctx, found); err != nil {
		return err
	}
	if found, err = r.convertNames(found); err != nil {
		return err
	}
	r.found = found
	for _, c := range found {
		if c.Sample != nil {
			r.rows = max(r.rows, c.Sample.Rows)
		}
	}

	if err := r.mapTypes(ctx, found); err != nil {
		return err
	}

	r.rules.fields = r.fieldRules()
	now, err := r.wantedColumns(slices.Clone(found))
	if err != nil {
		return err
	}

	if err := r.describeTables(ctx); err != nil {
		return err
	}
	if err := r.chooseNotations(ctx, now); errors.Is(err, errSampleInconclusive) {
		return r.inferFromAll(ctx)
	} else if err != nil {
		return err
	}
	if err := r.keepInferredTypes(ctx, now); err != nil {
		return err
	}

	fromTable, err := r.chooseColumns(ctx, now, found)
	if !fromTable {
		unparsed := slices.DeleteFunc(slices.Clone(now), func(c columnar.Column) bool {
			return c.Sample != nil && !c.Sample.Warning.IsZero() && lineage.Parse(p.Where, p.Select).OnlyParses(c.Name)
		})
		defer r.warnAboutTypes(ctx, unparsed, err != nil) // they also explain a schema change
	}
	if err != nil {
		return err
	}

	r.respellKeys()
	if err := checkChangelog(ctx, *p, r.Source, found); err != nil {
		return err
	}
	if len(p.Columns) == 0 && p.OnEmpty == plan.EmptyWrite {
		return outcome.Failf(outcome.Usage, nil, "cannot infer columns from an empty source, and %s needs them; declare the columns", advice.Value("on_empty", "write")).
			Because(cause.NoColumns)
	}
	if err := p.CheckPartitions(); err != nil {
		return outcome.Fail(outcome.Usage, nil, err).Because(cause.InvalidPartitions)
	}

	if p.MayCopy(now) && !r.hasConvertedNames() {
		if p.Copied, err = r.Source.Copies(ctx); err != nil {
			return outcome.SourceFailure(err)
		}
	}
	r.Source, err = r.Bind(ctx, *p, r.Source)
	return err
}

// inferFromAll repeats infer with every row of the source.
func (r *resolution) inferFromAll(ctx context.Context) (err error) {
	r.tables = nil
	r.Plan.Resolved.Sampled = false
	r.Plan.Resolved.InferredFromAll = true
	r.Source, err = r.Bind(ctx, r.Plan, r.Source)
	if err != nil {
		return err
	}
	return r.infer(ctx)
}

// chooseColumns sets the plan's columns, given the wanted ones among those found in the source. It
// reports whether a table decides their types.
func (r *resolution) chooseColumns(ctx context.Context, now, found []columnar.Column) (fromTable bool, err error) {
	if r.Plan.Resolved.Lenient, err = r.fixKeyTypes(ctx, now); err != nil {
		return false, err
	}

	if r.rules.text && r.Plan.Select == "" {
		r.keepNestedJSON(now)
		if fromTable, err = r.tableColumns(ctx, now); err != nil {
			return true, err
		}
	} else if r.rules.text {
		r.keepSelectedText(now)
		r.keepAssignedText(now)
	}
	if err := r.checkDateComparisons(now); err != nil {
		return false, err
	}

	if !fromTable {
		err = r.historyColumns(ctx, now)
	}
	if err == nil {
		err = r.applyDeclarations(found)
		r.applyNotations()
		r.restoreSourceNames(now, found)
	}
	if err == nil && r.Plan.Transforms() {
		err = r.findTraits(ctx)
	}
	if err == nil && r.Plan.Transforms() {
		err = r.extendMasks(now)
		r.findFallbacks(now)
		r.widenProducts(ctx)
	}

	r.Plan.AddRowKind()
	if err == nil && !fromTable {
		err = r.fitNative(ctx)
	}
	return fromTable, err
}

// allowAbsent lets the files of a source lack those nullable columns for which may returns true.
func (r *resolution) allowAbsent(may func(name string) bool) {
	for _, c := range r.Plan.Columns {
		if r.Plan.Source.Format != "" && !c.Required && c.Value == "" && may(c.Name) {
			r.Plan.Resolved.Optional = append(r.Plan.Resolved.Optional, c.Name)
		}
	}
}

// GuessColumns returns column declarations for a source. Columns without values have Kind 0.
func (resolver *Resolver) GuessColumns(ctx context.Context, spec plan.Plan, src source.Source) ([]columnar.Column, error) {
	spec, src, err := resolver.detect(ctx, spec, src, &previousExport{resolver: resolver, plan: spec})
	if err != nil {
		return nil, err
	}

	columns, err := src.Infer(ctx)
	if err != nil {
		return nil, outcome.SourceFailure(err)
	}

	k, err := resolver.evolution(spec)
	logSampleWarnings(resolver.Log, spec, columns, message.Warning)
	for i, c := range columns {
		if c.Type.Kind != 0 {
			columns[i].Type = k.withHeadroom(k.initialType(c))
		}
	}
	return columns, err
}

// Bind returns a source that reads the columns of p: src itself if it is a snapshot.
func (resolver *Resolver) Bind(ctx context.Context, p plan.Plan, src source.Source) (_ source.Source, err error) {
	if snapshot, ok := src.(source.Snapshot); ok {
		err = snapshot.Bind(ctx, p)
	} else if files, ok := src.(source.Rebinder); ok {
		src, err = files.Rebind(ctx, p)
	} else {
		src, _, err = resolver.Catalog.Sources().Find(ctx, p)
	}
	if err != nil {
		return src, outcome.SourceFailure(err)
	}
	return src, nil
}
