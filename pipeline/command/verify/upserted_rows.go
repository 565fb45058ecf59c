package verify

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/execute/run"
	"github.com/clinkctl/clinkctl/pipeline/execute/task"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/prepare/position"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// compare passes a table's source through the data path, and returns the differences by destination.
func (v *tableVerifier) compare(ctx context.Context, t *position.Expected) (map[string]stage.TableDiff, error) {
	p, err := v.WithEnv(t.Plan)
	if err != nil {
		return nil, err
	}
	columns, err := p.Schema()
	if err != nil {
		return nil, err
	}

	ignored, err := unrepeatable(p)
	if err != nil {
		return nil, err
	}
	if len(ignored) > 0 {
		v.note("%s: these columns depend on the run, or are gone from the source, and were not compared: %s", cmp.Or(t.Name, p.Name), strings.Join(ignored, ", "))
	}

	cfg := task.Config{Plan: p, Source: t.Input, Run: t.Run, Verifying: true, Attempt: 1, Workers: v.Workers, Now: v.Retry.Now,
		Warn: func(...message.Message) {}, Progress: func(_ int, bytes, _ int64) { v.activity.Advance(bytes) }}
	cfg.Plan.Sinks = nil
	cfg.Plan.OtherSinks = p.RowSinks()
	cfg.Plan.CommitCheckpoints = false
	cfg.Plan.Checkpoint = plan.Checkpoint{}
	cfg.Plan.MaxRejects = math.MaxInt64

	// A comparison takes the place of each upserted table as a sink. Rejects are discarded.
	comparisons := map[string]stage.Comparison{}
	for _, s := range p.Sinks {
		if s.Rejects {
			cfg.Plan.Sinks = append(cfg.Plan.Sinks, s)
			cfg.Sinks = append(cfg.Sinks, run.Discarding())
		}
		if !s.Upserts() {
			continue
		}

		sink, err := v.Sinks.Open(ctx, s.Place(), false)
		if err != nil {
			return nil, err
		}
		defer sink.Close()
		if sink.TableComparer == nil {
			continue
		}

		c, err := v.startComparison(ctx, t, s.To, sink, columns, ignored)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		ctx = batch.Alone(ctx) // only one table at a time may have its keys in memory
		comparisons[s.To] = c
		cfg.Plan.Sinks = append(cfg.Plan.Sinks, s)
		cfg.Sinks = append(cfg.Sinks, run.WithoutAbort(&features.Sink{Stager: c, Screener: sink.Screener}))
	}

	if len(comparisons) == 0 {
		return nil, errors.New("no destination can look up its rows")
	}
	return v.feed(ctx, t, cfg, comparisons)
}

// startComparison returns the comparison of a table with one destination. If that is the table's only
// mirror, the two servers may compare most rows themselves, and the source then yields only the rest.
func (v *tableVerifier) startComparison(
	ctx context.Context, t *position.Expected, to string, sink *features.Sink, columns *columnar.Schema, ignored []string,
) (stage.Comparison, error) {
	source, canSum := t.Input.(rowsums.Source)
	hasOtherMirror := slices.ContainsFunc(t.Plan.Sinks, func(s plan.Sink) bool { return s.Upserts() && s.To != to })
	if canSum && sink.SumComparer != nil && !hasOtherMirror {
		v.activity.Begin("scanning "+to, 0)
		return sink.SumComparer.CompareSums(ctx, columns, ignored, source)
	}

	v.activity.Begin("reading the keys of "+to, 0)
	return sink.TableComparer.CompareTable(ctx, columns, ignored)
}

// feed gives the comparisons, which are the sinks of cfg, the expected rows and then the pending ones.
func (v *tableVerifier) feed(ctx context.Context, t *position.Expected, cfg task.Config, comparisons map[string]stage.Comparison) (map[string]stage.TableDiff, error) {
	if err := v.read(ctx, t, cfg); err != nil {
		return nil, err
	}

	// The keys that have changed since the job's position are expected to differ, so they are excluded.
	if t.Pending && t.ReadPending != nil {
		for _, c := range comparisons {
			c.SetAside()
		}
		if err := t.ReadPending(ctx); err != nil {
			return nil, err
		}
		if err := v.read(ctx, t, cfg); err != nil {
			return nil, err
		}
	}

	diffs := map[string]stage.TableDiff{}
	for to, c := range comparisons {
		diff, err := c.Result(ctx)
		if err != nil {
			return nil, err
		}
		diffs[to] = diff
	}
	return diffs, nil
}

// read passes the source's rows to the sinks of cfg. An error ends the current attempt.
func (v *tableVerifier) read(ctx context.Context, t *position.Expected, cfg task.Config) (err error) {
	cfg.Splits, err = cfg.Source.Split(ctx)
	if err != nil {
		return err
	}

	var rejected int64
	cfg.Emit = func(u runstate.Unit) error {
		rejected += u.Rejected
		return nil
	}

	to := cfg.Plan.Sinks[0].To
	err = readAll(ctx, cfg, v.activity, "comparing the rows of "+to)
	if err != nil && v.attempt.failed == nil {
		v.attempt.fail(t)
	}
	if rejected > 0 {
		v.note("%s: the job rejects %s of the source, which may be absent or outdated here", to, outcome.Count(rejected, "row", "rows"))
	}
	return err
}

// unrepeatable returns the output columns whose stored values cannot be computed again, such as the
// run's ID or date. It fails if the filter or the primary key depends on such a value.
func unrepeatable(p plan.Plan) (outputs []string, _ error) {
	scope, err := p.Scope()
	if err != nil {
		return nil, err
	}

	var inputs []string // the source's columns that cannot be computed again
	for _, c := range p.Columns {
		dropped := p.Infer && slices.Contains(p.Resolved.Optional, c.Name)
		if dropped || variesByRun(c.Value) {
			inputs = append(inputs, c.Name)
		}
	}

	varies := func(e *sqlparse.Expr) (found bool) {
		e.Walk(func(e *sqlparse.Expr) {
			if found || variesByRun(e.String()) {
				found = true
			} else if e.Op == sqlparse.Column {
				found = changecolumn.Is(e.Text) || sqlparse.Lookup(inputs, e.Text) >= 0
			}
		})
		return found
	}

	items, _ := sqlparse.ParseItems(cmp.Or(p.Select, "*")) // it was parsed before, to resolve the columns
	columns := p.OutputColumns()
	for i, item := range transform.ExpandStars(items, scope.Columns) {
		if varies(item.Expr) && !changecolumn.Is(columns[i].Name) {
			outputs = append(outputs, columns[i].Name)
		}
	}

	where, _ := sqlparse.ParseExpr(p.Where)
	isUnrepeatable := func(name string) bool { return slices.Contains(outputs, name) }
	if varies(where) || slices.ContainsFunc(slices.Concat(p.UpsertKeys()...), isUnrepeatable) {
		return nil, errors.New("its filter or primary key depends on the run, so the expected rows are unknown")
	}
	return outputs, nil
}

// variesByRun reports whether a template uses a date, the run's ID or the row number.
func variesByRun(template string) bool {
	return slices.ContainsFunc(plan.VariablesOf(template), func(name string) bool {
		_, isDate := plan.DateFormat(name)
		return isDate || name == plan.VarRun || name == plan.VarRow
	})
}
