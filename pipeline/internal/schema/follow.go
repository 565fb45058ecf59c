package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/internal/spelling"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// This file has what a job does about a table's drift:
//
//	follow, and the run replaces every row   loosen the table before the load, and tighten it afterwards
//	follow, and the table keeps its rows     only loosen it; a mirror or cursor may then need a copy
//	any other policy                         load what fits, and explain the drift if the run fails

// replacesRows reports whether none of a sink's rows outlasts the run.
func (r *resolution) replacesRows(s plan.Sink) bool {
	deletesMissing := s.Upserts() && s.Records.DeleteMissing
	return s.ReplacesAll() || deletesMissing || s.Mirrors() && r.Copies
}

// startsAfresh reports whether the job's earlier columns no longer bind it, because every destination
// gets all rows again.
func (r *resolution) startsAfresh() bool {
	p := r.Plan
	if !p.Follow || r.rules.text {
		return false
	}
	if p.CapturesChanges() {
		return r.Copies
	}
	return !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool {
		isSnapshot := s.Records == nil && p.Source.Format == "" && p.Incremental == nil
		return !isSnapshot && !r.replacesRows(s)
	})
}

// absent returns the columns that the plan keeps although its database has lost them.
func (r *resolution) absent() []string {
	if r.Plan.Source.Format != "" {
		return nil
	}
	return r.Plan.Resolved.Optional
}

// handleDrift plans the edits of a table, and removes from c.Widened what they cover.
func (r *resolution) handleDrift(ctx context.Context, t *table, columns []columnar.Column, c *Change) error {
	if t.redefiner == nil || r.rules.text {
		return nil
	}
	t.drift = t.findDrift(columns, r.absent(), r.written, r.Plan.Source.Table != "")
	c.redefiner, c.columns, c.follows = t.redefiner, columns, r.Plan.Follow
	if r.Plan.Follow {
		if err := r.follow(t, c); err != nil {
			return err
		}
	} else {
		r.tolerate(t, c)
	}
	t.edited = slices.Concat(c.loosen.Widen, c.loosen.SetAside, c.tighten.Convert)
	c.Widened = slices.DeleteFunc(c.Widened, func(d Difference) bool { return slices.Contains(t.edited, d.Column) })
	var err error
	c.DDL, err = r.tryRedefine(ctx, *c, c.loosen)
	if c.optional && errors.Is(err, stage.ErrRefused) { // loosen reports it
		return nil
	}
	keepsColumns := c.follows && !r.Plan.CapturesChanges()
	if keepsColumns && len(t.drift.fixed) > 0 && errors.Is(err, stage.ErrRefused) {
		return r.cannotWiden(ctx, t, t.drift.differences(t.drift.fixed), err.Error())
	}
	return err
}

// follow plans the edits under on_schema_change: follow.
func (r *resolution) follow(t *table, c *Change) error {
	d := t.drift
	c.loosen = d.loosening()
	for _, w := range c.Widened { // numbers, also in a table of the user's
		if w.change.Length == 0 && !slices.Contains(d.other, w.Column) {
			c.loosen.Widen = append(c.loosen.Widen, w.Column)
			d.lines[w.Column] = w
		}
	}
	if r.replacesRows(t.sink) {
		c.tighten = d.tightening()
		c.Redefined = d.differences(d.other)
		if t.created() {
			c.tighten.Drop = d.former
		}
		return r.adoptDefinition(t, c)
	}
	if err := r.checkKeyTypes(t); err != nil {
		return err
	}
	c.Redefined = d.differences(c.loosen.Widen)
	for _, changed := range d.differences(without(d.unfit, d.longer)) {
		keepsValues := isWidening(changed.known.Type, changed.source.Type) && !slices.Contains(d.fixed, changed.Column)
		if !keepsValues && (t.sink.Upserts() || r.Plan.CapturesChanges()) {
			r.needCopy(fmt.Sprintf("column %s is now %s, but its destination has %s", changed.Column, changed.To, changed.From))
		}
	}
	if d.changesKey() {
		c.loosen.DropKey, c.pending = false, features.Edits{DropKey: d.dropKey, AddKey: d.addKey}
		c.loosen.Relax = slices.DeleteFunc(c.loosen.Relax, func(name string) bool { return t.columns[findColumn(t.columns, name)].Key })
		if t.sink.Mirrors() {
			r.needCopy("its key differs from its destination's")
		}
	}
	if r.Plan.CapturesChanges() { // the copy's truncate ends the history of these columns
		c.loosen.Widen, c.loosen.SetAside = without(c.loosen.Widen, d.fixed), d.fixed
	}
	return nil
}

// checkKeyTypes refuses to upsert by a key whose values may have changed with its type, since the table
// would keep each row under both.
func (r *resolution) checkKeyTypes(t *table) error {
	if !t.sink.Upserts() || t.sink.Mirrors() {
		return nil
	}
	for _, d := range t.drift.differences(t.drift.other) {
		was, now := d.known.Type.Kind, d.source.Type.Kind
		sameValues := was == now || spelling.IsNumber(was) && spelling.IsNumber(now)
		if slices.Contains(t.sink.Records.PrimaryKey, d.Column) && isRetyped(r.written, d.source) && !sameValues {
			return stage.Refuse(fmt.Errorf("the key column %s is now %s, but the table has %s, so its rows may no longer match; "+
				"convert the table's column as the source's was converted, or delete its rows and change the type, and run the job again", d.Column, d.To, d.From))
		}
	}
	return nil
}

// adoptDefinition prepares the plan's sink for a load after which its table has the wanted definition.
func (r *resolution) adoptDefinition(t *table, c *Change) error {
	p := &r.Plan
	p.Sinks = slices.Clone(p.Sinks)
	s := &p.Sinks[slices.IndexFunc(p.Sinks, func(s plan.Sink) bool { return s.To == t.sink.To })]
	if atomic, ok := t.redefiner.(features.CommitRedefiner); ok {
		edits := c.tighten
		edits.Relax, edits.DropKey = c.loosen.Relax, c.loosen.DropKey
		edits.Convert = append(edits.Convert, without(c.loosen.Widen, edits.Convert)...)
		if !edits.IsEmpty() {
			r.recordShape(t.sink)
			s.Shape = atomic.InCommit(s.Place(), edits).Shape
		}
		c.loosen, c.tighten = features.Edits{}, features.Edits{Convert: edits.Convert}
		return nil
	}
	if !c.tighten.IsEmpty() {
		if p.Resolved.Tighten == nil {
			p.Resolved.Tighten = map[string]features.Edits{}
		}
		p.Resolved.Tighten[s.To] = c.tighten
	}
	if t.drift.addKey == nil || !s.Upserts() {
		return nil
	}
	// Until the old rows are gone, the table may not be able to have the key that an upsert needs.
	backend, err := r.Catalog.Backend(s.To)
	if err != nil {
		return err
	}
	r.recordShape(t.sink)
	s.Shape = maps.Clone(s.Shape)
	delete(s.Shape, "primary_key")
	if !s.Mirrors() {
		s.Shape = map[string]any{"mode": "replace"}
	}
	s.Records = new(backend.Capabilities(s.Place()))
	return nil
}

// recordShape keeps a sink's Shape before the run changes it, so that the run still matches its job.
func (r *resolution) recordShape(s plan.Sink) {
	if r.Plan.Resolved.Shapes == nil {
		r.Plan.Resolved.Shapes = map[string]map[string]any{}
	}
	r.Plan.Resolved.Shapes[s.To] = s.Shape
}
