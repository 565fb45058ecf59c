package changerows

import (
	"cmp"
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// maxBeginnings is how often one command begins to copy a table in slices. Without a limit, a table
// that needs a new copy before each one is complete would keep the command from ending.
const maxBeginnings = 3

// firstSliceBytes limits the slice with which a copy begins, because it cannot be loaded in parallel.
const firstSliceBytes = 8 << 20

// Schedule chooses the copies that the window works on, before it has a snapshot. b collects the
// window's changes, and followsLog says whether there may be any.
func Schedule(ctx context.Context, b *Builder, copies []*Copy, followsLog bool) (Copier, error) {
	r := b.request
	p := Copier{rows: b, copies: copies, canDefer: followsLog && r.Copies.MayDefer}

	var total int64
	for _, c := range copies {
		c.Table.copy = c
		if c.Stored != nil {
			c.Bytes = c.Stored.Bytes
			c.next = c.Stored
		}
		total += c.Bytes
	}

	// A copy that has begun in steps continues so, even if the job no longer asks for that.
	hasBegun := slices.ContainsFunc(copies, func(c *Copy) bool { return c.Stored != nil })
	needsSteps := hasBegun || r.Copies.InSteps && total > r.StepBytes
	var constraints map[string]features.Constraints
	if needsSteps || p.canDefer {
		var err error
		if constraints, err = p.constraints(ctx); err != nil {
			return p, err
		}
	}

	var queue []*Copy
	for _, c := range copies {
		ref := c.Table.Table.Ref
		if err := p.divide(ctx, c, constraints[ref]); err != nil {
			return p, err
		}

		neverEnds := c.divided && c.Stored == nil && r.Copies.Begun[ref] >= maxBeginnings
		switch {
		case r.Copies.Paused[ref], neverEnds:
			continue
		case constraints[ref].ForeignKey: // the changes of other tables may need its rows
			p.canDefer = false
			c.choose(0)
		case c.Unmeasured:
		case c.divided, needsSteps && r.Copies.InSteps:
			queue = append(queue, c)
		default:
			c.choose(0)
		}
		p.due = append(p.due, c)
	}

	fillStep(queue, r.StepBytes, r.Copies.Begun)
	return p, b.Check()
}

// constraints returns those of the copies' mirrors, by Ref.
func (p *Copier) constraints(ctx context.Context) (map[string]features.Constraints, error) {
	mirrors := p.rows.request.Mirrors
	if mirrors == nil || len(p.copies) == 0 {
		return nil, nil
	}

	var tables []string
	for _, c := range p.copies {
		tables = append(tables, c.Table.Table.Ref)
	}
	return mirrors.Constraints(ctx, tables)
}

// divide decides whether a table is copied in slices. It leaves c.Indivisible set only if the table
// should be, but cannot.
func (p *Copier) divide(ctx context.Context, c *Copy, constraints features.Constraints) error {
	r, t := p.rows.request, c.Table
	c.Indivisible = cmp.Or(t.whyIndivisible(), c.Indivisible)
	if constraints.ForeignKey {
		c.Indivisible = "a foreign key at the destination needs all its rows at once"
	}

	// The error stops the whole job, because postponing the table would discard its progress. Nor can
	// the copy pause, since its updates may delete and insert rows, on which the key would act.
	if c.Stored != nil && constraints.ForeignKey {
		return sqldb.Refusef("the copy of table %s is unfinished, but its mirror has gained a foreign key, or one refers to it. "+
			"Drop that key until the copy is complete", t.Table.Ref)
	}

	if c.Stored != nil {
		c.divided = true
		c.inPlace = c.Stored.InPlace
		c.unique = constraints.Unique
		c.mayHaveCollided = c.unique && r.Copies.Paused[t.Table.Ref]
		if c.Indivisible != "" {
			p.rows.Diverge(t, "its copy cannot continue in steps: %s", c.Indivisible)
		}
		return nil
	}

	if !r.Copies.InSteps || c.Bytes <= r.StepBytes {
		c.Indivisible = ""
		return nil
	}
	c.divided = c.Indivisible == ""
	if !c.divided || !t.Truncates {
		return nil
	}

	// Readers keep the earlier rows during a repeated copy, which therefore needs a sweep.
	hasRows, err := r.Mirrors.HasRows(ctx, t.Table.Ref)
	if err != nil || !hasRows {
		return err
	}

	why := cmp.Or(r.Copies.NotInPlace[t.Table.Ref], t.whyUnsweepable())
	if constraints.Unique {
		why = "they could collide with new ones in a unique index"
	}

	// A part of a table is not worth an unbounded step, so the first slice replaces it.
	if why != "" && r.Copies.FromEmpty[t.Table.Ref] {
		return nil
	}

	if why != "" {
		c.divided = false
		c.Indivisible = "its mirror has earlier rows, and " + why + "; an empty mirror would be filled in steps"
	}
	c.inPlace = c.divided
	return nil
}

// fillStep chooses copies of about step bytes in all. Small tables come first, so that most tables are
// soon complete. Large ones follow one at a time. begun counts the command's copies of each table.
func fillStep(queue []*Copy, step int64, begun map[string]int) {
	slices.SortStableFunc(queue, func(a, b *Copy) int { return cmp.Compare(a.Bytes, b.Bytes) })

	var repeated, small, large []*Copy
	for _, c := range queue {
		switch {
		case !c.divided && begun[c.Table.Table.Ref] > 0:
			repeated = append(repeated, c)
		case !c.divided && c.Bytes <= step:
			small = append(small, c)
		default:
			large = append(large, c)
		}
	}

	var next *Copy
	if len(large) > 0 {
		next = slices.MinFunc(large, byUrgency)
	}

	// Some tables need a copy after any update. They get at most half of a step, so that the others
	// advance, and all of them are copied in the command's last step, so that it ends.
	left := step
	isLast := len(small)+len(large) == 0
	for _, c := range repeated {
		// The actions of foreign keys that pass through a waiting table would restart a copy behind it.
		precedesNext := next != nil && next.Stored == nil && 0 < c.rank && c.rank < next.rank
		if isLast || precedesNext || 2*(left-c.Bytes) >= step {
			c.choose(0)
			left -= c.Bytes
		}
	}

	for i, c := range small {
		if i > 0 && c.Bytes > left {
			return
		}
		c.choose(0)
		left -= c.Bytes
	}

	if next != nil {
		sharesStep := next.divided && 2*left >= step
		if sharesStep || len(small) == 0 {
			next.choose(max(left, step/2))
		}
	}
}

// byUrgency orders large tables by rank, and then prefers a copy that has begun.
func byUrgency(a, b *Copy) int {
	order := func(c *Copy) int {
		if c.Stored != nil {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(order(a), order(b)))
}

// choose makes the window work on a copy. budget applies only to a divided one.
func (c *Copy) choose(budget int64) {
	c.chosen = true
	c.budget = budget

	switch {
	case !c.divided:
		c.slice = &Slice{Bytes: c.Bytes}
	case c.Stored != nil:
		c.next = new(*c.Stored)
	default:
		c.next = &Progress{Bytes: c.Bytes, InPlace: c.inPlace, Sweeping: c.inPlace}
		if !c.inPlace {
			c.budget = min(budget, firstSliceBytes)
		}
	}
}
