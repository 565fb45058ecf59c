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

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// PublishAll implements stage.GroupPublisher.
func (s *Sink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	return s.publishUntil(ctx, handles, allSteps, nil)
}

// publishUntil applies a run up to a step, and releases the claim if that completes it.
func (s *Sink) publishUntil(ctx context.Context, handles []runstate.Handle, until step, members []features.TableLoad) error {
	if len(handles) == 0 {
		return nil
	}
	run, err := s.listFiles(ctx, handles)
	if err != nil {
		return err
	}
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
				return s.loadAtomically(ctx, r, handles)
			}
			p := publisher{sink: s, receipt: r, batch: &buffer{}, spare: &buffer{}, until: until, members: members}
			err := p.publish(ctx, handles)
			defer release(p.table)
			complete = p.File == len(p.files)
			return cmp.Or(p.applying.Wait(), err)
		})
	})
	if errors.Is(err, stage.ErrRefused) {
		err = advice.Errorf("%w: %v", stage.ErrRejected, err)
	}
	if err != nil || !complete {
		return err
	}
	return s.Release(ctx, run)
}

// table opens the table with the columns of the handles.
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

// read visits the records of a spool file after the first skip.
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

func (s *Sink) full(b *buffer) bool {
	return len(b.ops) >= s.cfg.BatchRows || b.bytes >= s.cfg.BatchBytes
}

// publisher applies a run from its receipt on. It fills one batch while the server applies the
// previous one. Batches span files, so they do not depend on subtasks or checkpoints.
type publisher struct {
	receipt      // as it will be after the current batch
	sink         *Sink
	table        Table
	until        step
	members      []features.TableLoad // see features.Stepper
	handles      map[File]runstate.Handle
	reported     int // File after the previous batch of this process; the first also reports inherited files
	batch, spare *buffer
	applying     errgroup.Group
	amended      *receipt // by the batch that is being applied

	before  Op       // the previous row, if it is an update_before; otherwise its Seq is 0
	dropped int      // the batch's update_before rows that have no operation
	fates   *diskMap // by Seq
}

func (p *publisher) publish(ctx context.Context, handles []runstate.Handle) (err error) {
	if p.table, err = p.sink.table(ctx, handles); err != nil {
		return err
	}
	defer func() { p.fates.close() }()
	p.handles = map[File]runstate.Handle{}
	for _, h := range handles {
		p.handles[fileOf(h)] = h
	}
	for _, f := range p.files[p.File:] {
		if _, ok := p.handles[f]; !ok && !slices.Contains(p.Fenced, f.Name) { // an operator has resolved it
			p.Fenced = append(p.Fenced, f.Name)
		}
	}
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
		p.File, p.Row = len(p.files)-1, p.files[len(p.files)-1].Rows // the run is not complete yet
		if p.until == applyingRows {
			return p.flush(ctx)
		}
		if err := p.deleteReferenced(ctx, handles); err != nil {
			return err
		}
	}
	return p.flush(ctx)
}

func (p *publisher) addRows(ctx context.Context) error {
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
	if p.before.Seq == 0 {
		return nil
	}
	return p.settleBefore(ctx, &Op{Delete: true})
}

// add never ends a batch between an update_before and an upsert.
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

// settleBefore turns the previous row, an update_before, into a delete, a part of next or nothing.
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

// flush starts to apply the batch once the previous one has succeeded.
func (p *publisher) flush(ctx context.Context) error {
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
		case ops[i].Seq == 0:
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

// wait returns once no batch is being applied.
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
		err := s.read(ctx, h, 0, func(record []byte) error {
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
