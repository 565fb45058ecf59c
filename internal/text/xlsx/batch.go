package xlsx

import (
	"cmp"
	"sync"
)

// The limits of a cellBatch, so that it stays in the processor's cache.
const (
	batchCells = 4096
	batchBytes = 128 << 10
)

// cellBatch holds cells as they were scanned, before they are interpreted.
type cellBatch struct {
	cells []batchedCell
	data  []byte
}

// batchedCell is a content whose texts follow each other in the data of a batch.
type batchedCell struct {
	position
	kindEnd, styleEnd, valueEnd, formulaEnd, fillsEnd uint32
	hasValue, hasFormula                              bool
}

func (b *cellBatch) add(at position, c *content) {
	b.cells = append(b.cells, batchedCell{
		position:   at,
		kindEnd:    b.store(c.kind),
		styleEnd:   b.store(c.style),
		valueEnd:   b.store(c.value),
		formulaEnd: b.store(c.formula),
		fillsEnd:   b.store(c.fills),
		hasValue:   c.hasValue,
		hasFormula: c.hasFormula,
	})
}

// store appends a text to the data, and returns where it ends.
func (b *cellBatch) store(text []byte) uint32 {
	if len(text) > 0 {
		b.data = append(b.data, text...)
	}
	return uint32(len(b.data))
}

func (b *cellBatch) isFull() bool { return len(b.cells) >= batchCells || len(b.data) >= batchBytes }

// drain calls visit for each cell, and empties the batch.
func (b *cellBatch) drain(visit cellVisitor) error {
	cells, data := b.cells, b.data
	b.cells, b.data = cells[:0], data[:0]

	var c content
	var start uint32
	for i := range cells {
		cell := &cells[i]
		c.kind = data[start:cell.kindEnd]
		c.style = data[cell.kindEnd:cell.styleEnd]
		c.value = data[cell.styleEnd:cell.valueEnd]
		c.formula = data[cell.valueEnd:cell.formulaEnd]
		c.fills = data[cell.formulaEnd:cell.fillsEnd]
		c.hasValue, c.hasFormula = cell.hasValue, cell.hasFormula
		start = cell.fillsEnd

		if err := visit(cell.position, &c); err != nil {
			return err
		}
	}
	return nil
}

// cellVisitor is called for a cell. The content is valid only during the call.
type cellVisitor func(position, *content) error

// overlap is like scan(visit), but visit runs in another goroutine, some batches behind. It returns
// the error that the plain call would.
func overlap(scan func(cellVisitor) error, visit cellVisitor) error {
	const batches = 4
	full, empty := make(chan *cellBatch, batches), make(chan *cellBatch, batches)
	for range batches - 1 {
		empty <- &cellBatch{}
	}

	var visitErr error
	var visiting sync.WaitGroup
	visiting.Go(func() {
		defer close(empty)
		for batch := range full {
			if visitErr = batch.drain(visit); visitErr != nil {
				return
			}
			empty <- batch
		}
	})

	batch := &cellBatch{}
	scanErr := scan(func(at position, c *content) error {
		batch.add(at, c)
		if !batch.isFull() {
			return nil
		}

		full <- batch
		if batch = <-empty; batch == nil {
			return visitErr
		}
		return nil
	})
	if batch != nil {
		full <- batch
	}
	close(full)
	visiting.Wait()

	// An error of visit is about a cell that the scan has passed.
	return cmp.Or(visitErr, scanErr)
}
