package upsert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A load changes only the tables that it names. Before an upsert decides to commit, it therefore
// rehearses its batches: in place of writing each, it looks for a row of another table that refers,
// through a foreign key with an action, to a row that the batch deletes or gives a new key.

// Referenced is a SQLTable that knows the rows of other tables that depend on its own.
type Referenced interface {
	SQLTable
	// DirectKeys returns all foreign keys whose parent is the table. Unlike Traits, it may be slow.
	DirectKeys(ctx context.Context) ([]ForeignKey, error)
	// FindDependents is that of DependentFinder, in a transaction that Begin has returned.
	FindDependents(ctx context.Context, tx Tx, q Dependents, visit func(key Tuple) error) error
}

// AllowsCascades reports whether the job lets its deletes and key changes reach other tables.
func (s Settings) AllowsCascades() bool { return s.OnCascade == features.AllowCascade }

// cascadeError is a stage.ErrUnpublishable with a text of its own.
type cascadeError struct{ error }

func (e cascadeError) Unwrap() []error {
	return []error{cause.Cascade.Mark(e.error), stage.ErrUnpublishable}
}

// RefuseCascade returns the error for a load that would change rows of the table child. action says
// what the load does, as in "replacing the rows of t", and link what connects the two tables.
func RefuseCascade(action, child, link string) error {
	return cascadeError{advice.Errorf("%s would also delete or change rows of %s, through %s; if that is intended for this sink, %s",
		action, child, link, allowCascades)}
}

// RefuseUncheckedCascade is RefuseCascade for a child whose rows the user cannot all read.
func RefuseUncheckedCascade(action, child, link string) error {
	return cascadeError{advice.Errorf("%s may also delete or change rows of %s, through %s, and the user cannot read all rows of both tables to check that; "+
		"grant that access or, for this sink to go on without the check, %s", action, child, link, allowCascades)}
}

var allowCascades = advice.Value(features.OnCascade, features.AllowCascade).Set()

// CheckUpsert implements features.Retractor.
func (s *Sink) CheckUpsert(ctx context.Context, handles []runstate.Handle, members []features.TableLoad) error {
	if len(handles) == 0 {
		return nil
	}
	run, _, err := s.decode(handles[0])
	if err != nil {
		return err
	}

	ctx = loading.Uncounted(ctx)
	defer s.Heartbeat(ctx, run)()
	return s.guarded(ctx, func() error {
		opened, err := s.table(ctx, handles)
		if err != nil {
			return err
		}
		defer release(opened)
		if err := s.checkFolded(ctx, opened, handles); err != nil {
			return err
		}
		table, isReferenced := opened.(Referenced)
		if !isReferenced || s.cfg.AllowsCascades() {
			return nil
		}

		r := &rehearsal{Referenced: table, sink: s, visited: s.newDiskMap()}
		defer r.visited.close()
		if err := r.findKeys(ctx, handles, members); err != nil || len(r.foreign) == 0 {
			return err
		}
		return r.rehearse(ctx, handles)
	})
}

// rehearsal is a table whose Apply only checks a batch for cascades.
type rehearsal struct {
	Referenced
	sink *Sink

	foreign []ForeignKey // the keys of other tables whose actions the run may set off
	own     []ForeignKey // the table's keys to itself that pass a delete on
	visited *diskMap     // the rows that own has led to
}

// findKeys sets foreign and own.
func (r *rehearsal) findKeys(ctx context.Context, handles []runstate.Handle, members []features.TableLoad) error {
	removesRows, err := r.sink.removesRows(ctx, handles)
	if err != nil {
		return err
	}
	keys := r.Traits().Referrers
	if removesRows {
		if keys, err = r.DirectKeys(ctx); err != nil {
			return err
		}
	}

	for _, fk := range keys {
		isCopyInPartition := fk.Inherited && fk.Child != fk.Root.Qualified
		if isCopyInPartition || !fk.acts() {
			continue
		}
		if fk.Child == fk.Parent {
			if fk.OnDelete == Cascade {
				r.own = append(r.own, fk)
			}
			continue
		}

		// Another of the run's tables may follow a changed value. With delete_missing, it checks its
		// own deletes, and keepReferenced protects its exported rows.
		member, err := findMember(ctx, members, fk.Root.Qualified)
		if err != nil {
			return err
		}
		if member != nil {
			fk.OnUpdate = Restrict
		}
		if member != nil && member.cfg.DeleteMissing {
			fk.OnDelete = Restrict
		}

		followsValues := fk.OnUpdate >= Cascade && len(r.referencedValues(fk)) > 0
		if followsValues || removesRows && fk.acts() {
			r.foreign = append(r.foreign, fk)
		}
	}
	return nil
}

// removesRows reports whether a run may delete a row, or change its key.
func (s *Sink) removesRows(ctx context.Context, handles []runstate.Handle) (bool, error) {
	if s.cfg.DeleteMissing {
		return true, nil
	}

	found := errors.New("found a delete or an update_before")
	err := s.rowsOf(ctx, handles)(func(op Op) error {
		if op.Delete {
			return found
		}
		return nil
	})
	if err == found {
		return true, nil
	}
	return false, err
}

// referencedValues returns the columns that a foreign key refers to, and that a plain upsert can change.
// Those include the primary key if it has several spellings.
func (r *rehearsal) referencedValues(fk ForeignKey) []string {
	values := r.Traits().Columns
	if r.ExactKeys() {
		values = values[len(r.sink.cfg.PrimaryKey):]
	}
	return slices.DeleteFunc(slices.Clone(fk.Referenced), func(name string) bool { return !slices.Contains(values, name) })
}

// rehearse passes all of the run's batches to Apply. Its receipt is never stored.
func (r *rehearsal) rehearse(ctx context.Context, handles []runstate.Handle) (err error) {
	p := publisher{sink: r.sink, table: r, batch: &buffer{}, spare: &buffer{}, handles: map[File]runstate.Handle{}}
	for _, h := range handles {
		p.files = append(p.files, fileOf(h))
		p.handles[fileOf(h)] = h
	}
	defer func() {
		err = cmp.Or(p.applying.Wait(), err)
		p.fates.close()
	}()

	if r.sink.cfg.DeleteMissing {
		if err := p.missingKeys(ctx, handles, func(key Tuple) error { return p.addMissing(ctx, key) }); err != nil {
			return err
		}
	}
	if err := p.addRows(ctx); err != nil {
		return err
	}
	return p.flush(ctx)
}

// Apply fails if writing the batch would set off the action of another table's foreign key.
func (r *rehearsal) Apply(ctx context.Context, b Batch) error {
	if len(b.Rows) == 0 {
		return nil
	}
	tx, err := r.Begin(ctx, false)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	isOutdated := make([]bool, len(b.Rows))
	if version := r.Traits().Version; version != 0 {
		if isOutdated, err = outdated(ctx, tx, version, b.Rows, false); err != nil {
			return err
		}
	}

	var missing, deleted, moved, upserted []Op
	for i, op := range b.Rows {
		switch {
		case isOutdated[i]:
		case op.Delete && op.Seq == 0:
			missing = append(missing, op)
		case op.Delete:
			deleted = append(deleted, op)
		case changesKey(op):
			moved = append(moved, Op{Delete: true, Key: op.From})
			fallthrough // the new key may exist already
		default:
			op.From = nil
			upserted = append(upserted, op)
		}
	}

	// A delete of a missing key reaches no exported row of the table itself; see deleteMissing.
	if err := r.checkDeletes(ctx, tx, "deleting the rows of %s that the export lacks", missing); err != nil {
		return err
	}
	if err := r.checkDescendants(ctx, tx, deleted); err != nil {
		return err
	}
	return r.checkUpdates(ctx, tx, moved, upserted)
}

// checkDeletes fails if another table has a row that depends on one of the deleted ones.
func (r *rehearsal) checkDeletes(ctx context.Context, tx Tx, action string, deleted []Op) error {
	for _, fk := range r.foreign {
		if fk.OnDelete < Cascade {
			continue
		}
		if err := r.check(ctx, tx, action, Dependents{Chain: Chain{fk}, Ops: deleted}); err != nil {
			return err
		}
	}
	return nil
}

// checkDescendants is checkDeletes for some rows, and for all that the table's own keys delete with them.
func (r *rehearsal) checkDescendants(ctx context.Context, tx Tx, deleted []Op) error {
	if err := r.checkDeletes(ctx, tx, "deleting rows of %s", deleted); err != nil || len(deleted) == 0 {
		return err
	}

	children := r.sink.newNetter()
	defer children.close()
	for _, fk := range r.own {
		err := r.FindDependents(ctx, tx, Dependents{Chain: Chain{fk}, Ops: deleted, Child: r.Referenced}, func(key Tuple) error {
			if r.visited.get(key) != 0 {
				return nil
			}
			r.visited.set(key, 1)
			return cmp.Or(r.visited.err, children.put(Op{Delete: true, Key: key}))
		})
		if err != nil {
			return err
		}
	}

	rows := func(visit func(Op) error) error { return children.drain(ctx, visit) }
	return r.sink.inBatches(rows, func(ops []Op) error { return r.checkDescendants(ctx, tx, ops) })
}

// checkUpdates fails if another table has a row that refers to a key or value which changes. moved has
// the old keys. Any action counts for them, because a row is deleted if the server refuses its new key.
func (r *rehearsal) checkUpdates(ctx context.Context, tx Tx, moved, upserted []Op) error {
	const action = "changing keys of %s"

	for _, fk := range r.foreign {
		if err := r.check(ctx, tx, action, Dependents{Chain: Chain{fk}, Ops: moved}); err != nil {
			return err
		}
		if fk.OnUpdate < Cascade {
			continue
		}
		for _, column := range r.referencedValues(fk) {
			if err := r.check(ctx, tx, action, Dependents{Chain: Chain{fk}, Ops: upserted, Changing: column}); err != nil {
				return err
			}
		}
	}
	return nil
}

// check fails if q finds a row, or might have missed one. action is a format for the table's name.
func (r *rehearsal) check(ctx context.Context, tx Tx, action string, q Dependents) error {
	if len(q.Ops) == 0 {
		return nil
	}

	found := false
	err := r.FindDependents(ctx, tx, q, func(Tuple) error {
		found = true
		return nil
	})

	fk := q.Chain[0]
	action = fmt.Sprintf(action, fk.Parent)
	switch {
	case found:
		return RefuseCascade(action, fk.Root.Qualified, fk.Link)
	case fk.RowSecurity, errors.Is(err, stage.ErrRejected), errors.Is(err, stage.ErrRefused):
		return RefuseUncheckedCascade(action, fk.Root.Qualified, fk.Link)
	}
	return err
}
