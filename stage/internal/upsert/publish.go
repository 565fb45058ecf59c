package upsert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// PublishAll implements stage.GroupPublisher.
func (s *Sink) PublishAll(ctx context.Context, handles []runstate.Handle) error {
	if len(handles) == 0 {
		return nil
	}
	run, _, err := s.decode(handles[0])
	if err != nil {
		return err
	}
	var files []File
	for _, h := range handles {
		files = append(files, fileOf(h))
	}
	if err := s.swap(ctx, Swap{Name: filesRecord(run), New: marshal(files)}); err != nil && !errors.Is(err, ErrConflict) {
		return err
	}
	err = untilSwapped(func() error {
		r, err := s.openReceipt(ctx, run)
		if err != nil || r.File == len(r.files) {
			return err
		}
		if s.replaces() {
			return s.replace(ctx, r, handles)
		}
		return s.guarded(ctx, func() error {
			p := publisher{sink: s, receipt: r, reported: r.File, batch: &buffer{}, spare: &buffer{}}
			err := p.publish(ctx, handles)
			return cmp.Or(p.applying.Wait(), err)
		})
	})
	if errors.Is(err, stage.ErrRefused) {
		err = fmt.Errorf("%w: %v", stage.ErrRejected, err)
	}
	if errors.Is(err, stage.ErrRejected) && err != errUnclaimed {
		return fmt.Errorf("%w. Earlier batches stay applied: fix the table and resume, or skip the rest with `clinkctl resolve %s --all --as lost --reason '...'`", err, run)
	}
	if err != nil {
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
	return s.store.Table(ctx, all)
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
	reported     int // File after the previous batch
	batch, spare *buffer
	inPair       bool // the last operation is an update_before
	applying     errgroup.Group
}

func (p *publisher) publish(ctx context.Context, handles []runstate.Handle) (err error) {
	if p.table, err = p.sink.table(ctx, handles); err != nil {
		return err
	}
	byFile := map[File]runstate.Handle{}
	for _, h := range handles {
		byFile[fileOf(h)] = h
	}
	for _, f := range p.files[p.File:] {
		if _, ok := byFile[f]; !ok && !slices.Contains(p.Fenced, f.Name) { // an operator has resolved it
			p.Fenced = append(p.Fenced, f.Name)
		}
	}
	if p.sink.cfg.DeleteMissing && p.File == 0 && p.Row == 0 && len(p.Fenced) == 0 {
		if err := p.deleteMissing(ctx, handles); err != nil {
			return err
		}
	}
	for before := totalRows(p.files[:p.File]); p.File < len(p.files); p.File, p.Row = p.File+1, 0 {
		f := p.files[p.File]
		if !slices.Contains(p.Fenced, f.Name) {
			err := p.sink.read(ctx, byFile[f], p.Row, func(record []byte) error {
				op := decodeOp(record)
				op.Seq = before + p.Row + 1
				err := p.add(ctx, op)
				p.Row, p.inPair = p.Row+1, stage.Change(record[0]) == stage.UpdateBefore
				return err
			})
			if err != nil {
				return err
			}
		}
		before += f.Rows
	}
	return p.flush(ctx)
}

// add never separates an update pair, whose delete would trigger cascades.
func (p *publisher) add(ctx context.Context, op Op) error {
	if p.sink.full(p.batch) && (!p.inPair || op.Delete) {
		if err := p.flush(ctx); err != nil {
			return err
		}
	}
	p.batch.add(op)
	return nil
}

// flush starts to apply the batch once the previous one has succeeded.
func (p *publisher) flush(ctx context.Context) error {
	if p.sink.keyed() {
		p.Netted += int64(p.batch.net())
	}
	for _, op := range p.batch.ops {
		switch {
		case op.Seq == 0:
			p.Missing++
		case op.Delete:
			p.Deletes++
		default:
			p.Upserts++
		}
	}
	if err := cmp.Or(p.applying.Wait(), ctx.Err()); err != nil {
		return err
	}
	b := Batch{Ops: p.batch.ops, Receipt: p.advance(), Base: p.Base, Completed: p.applied(p.reported)}
	p.applying.Go(func() error { return p.table.Apply(ctx, b) })
	p.batch, p.spare, p.reported = p.spare, p.batch, p.File
	p.batch.reset()
	return nil
}

// deleteMissing deletes the table's keys that the export does not mention. It precedes the export's
// rows, which may need the unique values that it frees, and is repeated until one of them is applied.
func (p *publisher) deleteMissing(ctx context.Context, handles []runstate.Handle) error {
	keys := p.sink.newNetter()
	defer keys.close()
	if err := p.table.Scan(ctx, func(key Tuple) error { return keys.put(Op{Delete: true, Key: key}) }); err != nil {
		return err
	}
	err := p.sink.readBatches(ctx, handles, func(ops []Op) (err error) {
		for i, op := range ops {
			ops[i] = Op{Delete: true, Key: op.Key}
		}
		if !p.table.ExactKeys() {
			err = p.table.Lookup(ctx, slices.Clone(ops), func(i int, stored Tuple, _ bool) { ops[i].Key = slices.Clone(stored) })
		}
		for i := 0; err == nil && i < len(ops); i++ {
			err = keys.put(Op{Key: ops[i].Key})
		}
		return err
	})
	if err != nil {
		return err
	}
	return keys.drain(ctx, func(op Op) error {
		if op.Delete {
			return p.add(ctx, op)
		}
		return nil
	})
}

// readBatches visits the handles' operations in netted, non-empty batches.
func (s *Sink) readBatches(ctx context.Context, handles []runstate.Handle, visit func([]Op) error) error {
	var b buffer
	flush := func() error {
		defer b.reset()
		if b.net(); len(b.ops) == 0 || ctx.Err() != nil {
			return ctx.Err()
		}
		return visit(b.ops)
	}
	for _, h := range handles {
		err := s.read(ctx, h, 0, func(record []byte) error {
			if b.add(decodeOp(record)); s.full(&b) {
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
