package upsert

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"reflect"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// PublishAll implements stage.GroupPublisher. It applies the spool files of a run that has decided
// to commit. It continues from the run's receipt, the metadata record of its progress.
func (s *Sink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	return s.publishUntil(ctx, handles, allSteps, nil)
}

// publishUntil applies a run up to and including the step until. If that completes the run, it
// releases the claim, which has kept other runs from the table. members has the tables of a run with
// many tables during its last step, and is nil otherwise.
func (s *Sink) publishUntil(ctx context.Context, handles []runstate.Handle, until step, members []features.TableLoad) error {
	if len(handles) == 0 {
		return nil
	}

	run, err := s.listFiles(ctx, handles)
	if err != nil {
		return err
	}

	// A conflict means that another process has changed the receipt, so continue from its new state.
	complete := true
	err = untilSwapped(func() error {
		complete = true
		r, err := s.openReceipt(ctx, run)
		if err != nil || r.File == len(r.files) {
			return err
		}
		if r.Suspended {
			return errSuspended
		}

		if s.replaces() {
			return s.replace(ctx, r, handles)
		}
		return s.guarded(ctx, func() error {
			if s.appendsAtomically(r, handles) {
				return s.adviseBatches(s.loadAtomically(ctx, r, handles))
			}

			p := publisher{sink: s, receipt: r, batch: &buffer{}, spare: &buffer{}, until: until, members: members}
			err := p.publish(ctx, handles)
			defer release(p.table)
			complete = p.File == len(p.files)

			// The last batch may still be in flight. Its error comes first, since it is about
			// earlier rows.
			return cmp.Or(p.applying.Wait(), err)
		})
	})
	if err != nil || !complete {
		return AfterDecision(err)
	}
	return s.Release(ctx, run)
}

// table opens the table with the columns of the handles, which must all have the same. The caller
// releases it.
func (s *Sink) table(ctx context.Context, handles []runstate.Handle) (Table, error) {
	var all Columns
	for i, h := range handles {
		_, columns, err := s.decode(h)
		if err != nil {
			return nil, err
		}
		if i > 0 && !reflect.DeepEqual(columns, all) {
			return nil, stage.Refuse(errors.New("the table's columns changed while the rows were being staged"))
		}
		all = columns
	}

	table, err := s.store.Table(ctx, all)
	if sqlTable, ok := table.(SQLTable); ok && err == nil {
		s.name.Store(new(sqlTable.Traits().Name))
	}
	return table, err
}

// read visits the records of a spool file, leaving out the first skip records.
func (s *Sink) read(ctx context.Context, h runstate.Handle, skip int64, visit func(record []byte) error) error {
	file, err := s.spool.Open(ctx, h)
	if err != nil {
		return err
	}
	defer file.Close()

	for row := int64(0); ; row++ {
		record, err := file.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil && row >= skip {
			err = visit(record)
		}
		if err != nil {
			return err
		}
	}
}

// full reports whether a batch has reached the configured number of rows or bytes.
func (s *Sink) full(b *buffer) bool {
	return len(b.ops) >= s.cfg.BatchRows || b.bytes >= s.cfg.BatchBytes
}

// publisher applies a run, starting at the position in its receipt. It fills one batch while the
// server applies the previous one. Batches span files, so they do not depend on subtasks or
// checkpoints.
type publisher struct {
	receipt // as it will be after the current batch
	sink    *Sink
	table   Table
	until   step                 // the last step to take
	members []features.TableLoad // the run's tables, as given to DeleteRest
	handles map[File]runstate.Handle

	// reported is the receipt's File after this process's previous batch. It starts at 0, so the
	// first batch also reports the files that were completed earlier.
	reported int

	batch, spare *buffer        // batch is being filled, while spare may be in flight
	applying     errgroup.Group // runs the batch in flight
	amended      *receipt       // the corrections that the batch in flight has stored; see wait

	before  Op       // the previous row, if it is an update_before; otherwise its Seq is 0
	dropped int      // the number of the batch's update_before rows that have no operation
	fates   *diskMap // the fates of update_before rows, by Seq; nil until fateOf needs them
}

// publish takes the run's steps up to p.until: delete the keys that the export lacks, apply the
// rows, and delete the keys that had to wait for the rows. The caller must wait for the last batch,
// and release p.table.
func (p *publisher) publish(ctx context.Context, handles []runstate.Handle) (err error) {
	if p.table, err = p.sink.table(ctx, handles); err != nil {
		return err
	}
	defer func() { p.fates.close() }()

	p.handles = map[File]runstate.Handle{}
	for _, h := range handles {
		p.handles[fileOf(h)] = h
	}

	// A file without a handle is one that an operator has resolved. Fencing it skips its rows.
	for _, f := range p.files[p.File:] {
		if _, ok := p.handles[f]; !ok && !slices.Contains(p.Fenced, f.Name) {
			p.Fenced = append(p.Fenced, f.Name)
		}
	}

	// Only the whole export shows which keys are missing from it.
	whole := len(p.Fenced) == 0 && len(handles) == len(p.files)
	atStart := p.File == 0 && p.Row == 0
	if p.sink.cfg.DeleteMissing && atStart && whole && !p.Pruned {
		if err := p.deleteMissing(ctx, handles); err != nil {
			return err
		}
	}
	if p.until == deletingUnreferenced {
		p.Pruned = true
		return p.flush(ctx)
	}

	if err := p.addRows(ctx); err != nil {
		return err
	}

	if p.Postponed && whole {
		// Keep the position at the end of the last file, so that the run is not yet complete.
		p.File, p.Row = len(p.files)-1, p.files[len(p.files)-1].Rows
		if p.until == applyingRows {
			return p.flush(ctx)
		}
		if err := p.deleteReferenced(ctx, handles); err != nil {
			return err
		}
	}
	return p.flush(ctx)
}

// addRows adds all remaining rows to batches, and advances the receipt's position. The last batch is
// left for the caller to flush.
func (p *publisher) addRows(ctx context.Context) error {
	// The files that an earlier process has applied count as loaded.
	for _, f := range p.files[:p.File] {
		h := p.handles[f]
		loading.From(ctx)(loading.Position{Sink: h.Sink, Name: h.Name, Bytes: h.Bytes})
	}

	rowsBefore := totalRows(p.files[:p.File])
	for p.File < len(p.files) {
		f := p.files[p.File]
		if !slices.Contains(p.Fenced, f.Name) {
			err := p.readKinds(ctx, f, p.Row, func(kind rowKind, op Op) error {
				op.Seq = rowsBefore + p.Row + 1
				err := p.add(ctx, kind, op)
				p.Row++
				return err
			})
			if err != nil {
				return err
			}
		}

		rowsBefore += f.Rows
		p.File++
		p.Row = 0
	}

	// If the last row is an update_before, settle it as if a row followed that cannot be its
	// partner.
	if p.before.Seq == 0 {
		return nil
	}
	return p.settleBefore(ctx, &Op{Delete: true})
}

// add adds a row to the batch, after flushing the batch if it is full. An update_before is held back
// until the next row arrives. Settling it may then read the whole run; see settleBefore. A batch
// never ends between an update_before and an upsert, which may be the two halves of one update.
func (p *publisher) add(ctx context.Context, kind rowKind, op Op) error {
	inPair := p.before.Seq != 0 && !op.Delete
	if p.before.Seq != 0 {
		if err := p.settleBefore(ctx, &op); err != nil {
			return err
		}
	}

	if !inPair && (p.sink.full(p.batch) || len(p.batch.ops)+p.dropped >= p.sink.cfg.BatchRows) {
		if err := p.flush(ctx); err != nil {
			return err
		}
	}

	if kind == beforeRow {
		p.before = Op{
			Delete: true,
			Key:    append(p.before.Key[:0], op.Key...),
			Values: append(p.before.Values[:0], op.Values...),
			Seq:    op.Seq,
		}
	} else {
		p.batch.add(op)
	}
	return nil
}

// settleBefore handles the update_before that was held back, given the row that follows it. Without
// a partner, it becomes a delete. If the update changes the key, it becomes next.From. If the update
// keeps the key, it is dropped.
//
// Unless next is an upsert of the same key, the partner may come much later, so settleBefore asks
// fateOf. The first such call waits for the batch in flight, and reads all the run's spool files.
func (p *publisher) settleBefore(ctx context.Context, next *Op) (err error) {
	f := paired
	if next.Delete || !bytes.Equal(next.Key, p.before.Key) {
		f, err = p.fateOf(ctx, p.before.Seq)
	}

	switch f {
	case alone:
		p.batch.add(p.before)
	case moved:
		next.From = p.before.Key
		p.dropped++
	case paired:
		p.Netted++
		p.dropped++
	}

	p.before.Seq = 0
	return err
}

// flush waits for the previous batch to succeed, starts to apply the current one in the background,
// and begins a new one. Even an empty batch is applied, because it stores the receipt.
func (p *publisher) flush(ctx context.Context) error {
	// Net the batch: drop the operations that a later one overwrites. With a version column, only
	// the server can tell which operation wins.
	ops := withoutMoves(p.batch.ops)
	if p.sink.keyed() {
		all := len(ops)
		p.batch.numberByBytes(ops)
		numberMoves(p.batch.ops, ops)
		if p.sink.cfg.VersionColumn == "" {
			ops = netted(nil, ops, true)
		}
		p.Netted += int64(all - len(ops))
	}

	for i := range ops {
		switch {
		case ops[i].Seq == 0: // not a source row, but a key that the export lacks
			p.Missing++
		case ops[i].Delete:
			p.Deletes++
		default:
			p.Upserts++
		}
	}

	if err := cmp.Or(p.wait(), ctx.Err()); err != nil {
		return err
	}
	b := Batch{Ops: ops, Rows: p.batch.ops, Receipt: p.advance(), Base: p.Base, Completed: p.applied(p.reported)}

	// amend runs in the background while p.receipt moves on, so it works on a copy.
	original := p.receipt
	b.amend = func(by stage.Changes) (Swap, bool) {
		p.amended = nil
		if by == (stage.Changes{}) {
			return Swap{}, false
		}

		r := original
		addCounts(&r.Changes, by)
		swap := r.advance()
		p.amended = &receipt{Version: r.Version, stored: r.stored, Changes: by}
		return swap, true
	}
	p.applying.Go(func() error { return p.table.Apply(ctx, b) })

	p.reported = p.File
	p.dropped = 0
	p.batch, p.spare = p.spare, p.batch
	p.batch.reset()
	return nil
}

// wait waits for the batch in flight, if any, and returns its error. If that batch has corrected the
// stored receipt, wait takes over the correction, so that the next swap expects the right value.
func (p *publisher) wait() error {
	err := p.applying.Wait()
	if a := p.amended; a != nil {
		p.Version = a.Version
		p.stored = a.stored
		p.amended = nil
		addCounts(&p.Changes, a.Changes)
	}
	return err
}

func addCounts(c *stage.Changes, more stage.Changes) {
	c.Upserts += more.Upserts
	c.Deletes += more.Deletes
	c.Netted += more.Netted
	c.Skipped += more.Skipped
	c.Reinserted += more.Reinserted
	c.Missing += more.Missing
}

// readBatches visits the handles' operations in non-empty batches. With net, a batch has only the last
// operation of each key.
func (s *Sink) readBatches(ctx context.Context, handles []runstate.Handle, net bool, visit func([]Op) error) error {
	var b buffer
	flush := func() error {
		defer b.reset()
		if net {
			b.net()
		}
		if len(b.ops) == 0 || ctx.Err() != nil {
			return ctx.Err()
		}
		return visit(b.ops)
	}

	for _, h := range handles {
		err := s.read(loading.Uncounted(ctx), h, 0, func(record []byte) error {
			b.add(decodeOp(record))
			if s.full(&b) {
				return flush()
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return flush()
}
