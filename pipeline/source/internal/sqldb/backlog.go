package sqldb

import (
	"encoding/binary"
	"fmt"
	"os"

	"github.com/clinkctl/clinkctl/internal/spill"
)

// rowBatch holds rows, each after its length as a varint.
type rowBatch []byte

func (b rowBatch) add(row []byte) rowBatch {
	return append(binary.AppendUvarint(b, uint64(len(row))), row...)
}

// backlog is a queue of rows. Its oldest batch is in memory, and the others are in a temporary file.
type backlog struct {
	dir    string // where the temporary file is created
	oldest rowBatch

	file       *os.File // nil until a second batch arrives
	sizes      []int    // sizes of the batches in the file, oldest first
	start, end int64    // the range of the file that those batches occupy
}

func (b *backlog) isEmpty() bool { return len(b.oldest) == 0 && len(b.sizes) == 0 }

// push adds a batch to the end of the queue. The caller must not reuse the batch.
func (b *backlog) push(batch rowBatch) (err error) {
	if len(batch) == 0 {
		return nil
	}
	if b.isEmpty() {
		b.oldest = batch
		return nil
	}

	if b.file == nil {
		b.file, err = spill.Create(b.dir, "clinkctl-rows-")
		if err != nil {
			return err
		}
	}
	if _, err := b.file.WriteAt(batch, b.end); err != nil {
		return spill.Advise(fmt.Errorf("buffer rows for a slow destination: %w", err))
	}

	b.sizes = append(b.sizes, len(batch))
	b.end += int64(len(batch))
	return nil
}

// pop removes the oldest row, which must exist, and appends it to data.
func (b *backlog) pop(data []byte) ([]byte, error) {
	if len(b.oldest) == 0 {
		if err := b.loadBatch(); err != nil {
			return data, err
		}
	}

	length, n := binary.Uvarint(b.oldest)
	rest := b.oldest[n:]
	b.oldest = rest[length:]
	return append(data, rest[:length]...), nil
}

// loadBatch moves the oldest batch in the file into memory.
func (b *backlog) loadBatch() error {
	batch := make(rowBatch, b.sizes[0])
	if _, err := b.file.ReadAt(batch, b.start); err != nil {
		return fmt.Errorf("read buffered rows: %v", err) // an io.EOF must not pass for the end of the result
	}

	b.oldest = batch
	b.sizes = b.sizes[1:]
	b.start += int64(len(batch))
	if len(b.sizes) == 0 { // the file's space can be reused
		b.start = 0
		b.end = 0
	}
	return nil
}

func (b *backlog) close() {
	spill.Close(b.file)
	*b = backlog{}
}
