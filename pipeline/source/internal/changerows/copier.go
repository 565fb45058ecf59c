package changerows

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
)

// Copier decides what one window does for the tables that need a copy. A connector calls Schedule,
// takes a snapshot, reads the log up to it, and then calls Finish and Describe. The zero value has no
// copies, and suits a comparison.
type Copier struct {
	rows   *Builder
	copies []*Copy

	due      []*Copy // the copies that the command is to finish
	canDefer bool    // all copies can be left to a later window
	deferred bool    // they were
}

// IsFull reports whether the window should end before its snapshot, because the changes fill the step.
func (p *Copier) IsFull() bool {
	mustReachSnapshot := func(c *Copy) bool { return c.mayHaveCollided && c.Table.rereads.seen != nil }
	return p.canDefer && p.rows.Full() && !slices.ContainsFunc(p.copies, mustReachSnapshot)
}

// Finish completes the window once its changes are read. Copies advance only if it has reached its
// snapshot, because their rows must not be ahead of the position.
func (p *Copier) Finish(ctx context.Context, reachedSnapshot bool) error {
	if len(p.copies) == 0 {
		return nil
	}

	p.deferred = !reachedSnapshot
	for _, c := range p.copies {
		t := c.Table
		c.chosen = c.chosen && reachedSnapshot
		t.Truncates = t.Truncates && c.chosen && !c.inPlace

		if err := p.rows.reread(ctx, t); err != nil {
			return err
		}
		if err := p.advance(ctx, c); err != nil {
			return tablename.Wrap(t.Table.Ref, err)
		}
	}
	return p.rows.Check()
}

// advance takes the next step of one copy, and sets its slice and its progress.
func (p *Copier) advance(ctx context.Context, c *Copy) error {
	switch {
	case !c.chosen:
		c.slice = nil
		c.next = c.Stored
		return nil
	case !c.divided:
		return nil
	case c.next.Sweeping:
		return p.rows.sweep(ctx, c)
	}

	slice, err := c.Slicer.Slice(ctx, c.next.Rest, c.budget)
	if err != nil {
		return err
	}
	c.slice = &slice
	c.next.Rest = slice.Rest
	c.next.Done += slice.Bytes
	c.next.Bytes = c.next.Done + slice.Left
	c.Bytes = c.next.Bytes

	if slice.Rest == nil {
		c.next = nil
	}
	return nil
}

// Describe adds the copies to a window whose other fields are set. In a dry run, it follows Schedule.
func (p *Copier) Describe(w *changes.Window) {
	for _, c := range p.copies {
		described := c.describe()
		w.Copies = append(w.Copies, described)
		w.Noteworthy = w.Noteworthy || c.chosen

		if c.Table.Waits() {
			delete(w.Changed, described.Table)
		} else if w.Changed != nil && (described.Begins || c.slice != nil) {
			w.Changed[described.Table] = true
		}
	}

	w.Deferred = p.deferred
	w.MoreCopies = slices.ContainsFunc(p.due, func(c *Copy) bool { return !c.chosen || c.next != nil })
}
