package mysql

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// scheduleCopies decides which of the tables that need a copy this window works on.
func (b *batch) scheduleCopies(ctx context.Context) (err error) {
	var copies, unbegun []*changerows.Copy
	followsLog := false
	for _, t := range b.tables {
		followsLog = followsLog || t.follows
		c := &changerows.Copy{Table: t.Captured, Slicer: slicer{t.Captured}}

		switch stored := b.from.Tables[t.Table.Ref].Copy; {
		case !t.follows:
			unbegun = append(unbegun, c)
		case stored != nil:
			c.Stored = stored
		default:
			continue
		}
		copies = append(copies, c)
	}
	if len(copies) == 0 {
		return nil
	}

	if err := b.sizeCopies(ctx, unbegun); err != nil {
		return err
	}
	if err := b.checkSliceKeys(ctx, copies); err != nil {
		return err
	}
	if !b.log.server.logsCascades() { // this builder gets no rows, so it need not be closed
		b.newCascades(changerows.NewBuilder(b.request), b.tables, true).Constrain(copies)
	}

	b.copier, err = changerows.Schedule(ctx, b.rows, copies, followsLog)
	return err
}

// readsSnapshot reports whether the window may read rows of a table from its snapshot.
func (b *batch) readsSnapshot(t *followed) bool { return t.IsCopied() || b.request.Compare }

// checkSliceKeys sets Indivisible for the copies that need slices, but whose keys cannot bound one.
func (b *batch) checkSliceKeys(ctx context.Context, copies []*changerows.Copy) error {
	large := slices.DeleteFunc(slices.Clone(copies), func(c *changerows.Copy) bool {
		exceedsStep := b.request.Copies.InSteps && c.Bytes > b.request.StepBytes
		return c.Stored == nil && !exceedsStep
	})

	ask := func(t *changerows.Captured) []string { return []string{showKeys(t.Relation)} }
	return b.askAbout(ctx, b.log.control.Conn, large, ask, func(c *changerows.Copy, replies []reply) error {
		s := slicer{c.Table}
		defined, err := s.db().defineBy(s.Relation, replies[0])
		c.Indivisible = s.whyIndivisible(defined.Key)
		return err
	})
}

// askAbout runs the statements that ask returns for the table of each copy, in few requests. There must
// be equally many for each. It passes each table's replies to handle, and stops at the first error.
func (b *batch) askAbout(
	ctx context.Context, conn *sqldb.Conn, copies []*changerows.Copy,
	ask func(*changerows.Captured) []string, handle func(*changerows.Copy, []reply) error,
) error {
	var statements []string
	for _, c := range copies {
		statements = append(statements, ask(c.Table)...)
	}

	var replies []reply
	return runScript(ctx, conn, statements, func(i int, r reply) error {
		perTable := len(statements) / len(copies)
		c := copies[i/perTable]
		replies = append(replies[:i%perTable], r)

		err := r.err
		switch {
		case b.postpones && errorNumber(err) == errLockTimeout:
			err = tableset.ErrLocked
		case err == nil && len(replies) == perTable:
			err = handle(c, replies)
		}
		if err != nil {
			return tablename.Wrap(c.Table.Table.Ref, err)
		}
		return nil
	})
}
