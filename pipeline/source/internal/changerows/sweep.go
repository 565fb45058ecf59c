package changerows

import (
	"bytes"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// Slices only add and replace rows. A repeated copy therefore begins with a sweep, which looks up the
// keys of the table's mirrors in the snapshot, and deletes those that it lacks. Deleting too much is
// harmless, because all slices follow the sweep.

const (
	bytesPerSweptKey = 128 // about what the two spools need for a delete
	keysPerLookup    = 5000
)

// sweep spools the deletes for a step's worth of keys, and updates the copy's progress.
func (b *Builder) sweep(ctx context.Context, c *Copy) error {
	t := c.Table
	scan := stage.KeyScan{After: c.next.Swept, Limit: int(max(1, c.budget/bytesPerSweptKey))}
	for _, f := range t.fieldsNamed(t.sourceKey()) {
		scan.Key = append(scan.Key, stage.QueryColumn{Name: f.Name, Kind: f.Type.Kind})
	}
	c.chooseCompared()

	var err error
	if c.Stored == nil {
		// The copy's first window only checks that a sweep is possible. It skips the table's changes, so
		// it would miss a delete that an inexact snapshot does not show yet.
		scan.Limit = 1
		_, err = b.request.Mirrors.ScanKeys(ctx, t.Table.Ref, scan, func([][]byte) error { return nil })
	} else {
		c.next.Swept, err = b.sweepKeys(ctx, c, scan)
		c.next.Sweeping = c.next.Swept != nil
	}

	if errors.Is(err, stage.ErrUnsearchable) {
		return &changes.Unsweepable{Table: t.Table.Ref, Err: err}
	}
	return err
}

// sweepKeys deletes the scanned keys that the snapshot lacks, and returns where the next scan starts.
func (b *Builder) sweepKeys(ctx context.Context, c *Copy, scan stage.KeyScan) ([]byte, error) {
	t := c.Table
	layout := NewLayout(t, t.sourceKey())

	var keys [][][]byte
	lookUp := func() error {
		missing, err := c.outdated(ctx, keys)
		for _, key := range missing {
			b.addRepair(layout, kindDelete, key)
		}
		keys = keys[:0]
		return errors.Join(err, b.Err())
	}

	next, err := b.request.Mirrors.ScanKeys(ctx, t.Table.Ref, scan, func(key [][]byte) error {
		kept := make([][]byte, len(key))
		for i, text := range key {
			kept[i] = bytes.Clone(text)
		}
		keys = append(keys, kept)

		if len(keys) < keysPerLookup {
			return nil
		}
		return lookUp()
	})
	if err == nil && len(keys) > 0 {
		err = lookUp()
	}
	return next, err
}

// addRepair spools a change that comes from the snapshot, and so follows all of the window's logged
// changes. A nil text is NULL.
func (b *Builder) addRepair(l *Layout, k kind, texts [][]byte) {
	row := make([]Cell, len(texts))
	for i, text := range texts {
		row[i] = cellOf(text)
	}

	repairs := &l.table.repairs
	b.spool.add(repairs, header{kind: k, sequence: repairs.count + 1}, l.sources, row)
}
