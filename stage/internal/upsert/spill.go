package upsert

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"io"
	"os"
	"slices"

	"github.com/clinkctl/clinkctl/internal/spill"
)

// fanOut is the number of temporary files into which a netter partitions its operations.
const fanOut = 64

// netter nets any number of operations in bounded memory: it finds the last operation of each key.
// Operations that do not fit are partitioned by key hash into temporary files, which are netted
// recursively.
type netter struct {
	*buffer
	dir     string // the directory for the files, if it exists
	maxRows int    // the limit of operations in memory

	seed    maphash.Seed // differs for each netter, so that a partition is divided further
	files   []*os.File   // one per partition; nil until the first spill
	writers []*bufio.Writer
}

func (s *Sink) newNetter() *netter {
	return &netter{buffer: &buffer{}, dir: s.cfg.Place.Spool, maxRows: maxBatchRows}
}

// put adds a copy of op, after moving the buffered operations to the files if memory is full.
func (n *netter) put(op Op) error {
	// Spilling at least two operations at a time makes even the partition of one huge key shrink.
	tooLarge := n.bytes >= batchBytes && len(n.ops) > 1
	if len(n.ops) >= n.maxRows || tooLarge {
		if err := n.spill(); err != nil {
			return err
		}
	}

	n.add(op)
	return nil
}

// spill nets the buffered operations and moves them to the files of their partitions. The first call
// creates the files.
func (n *netter) spill() error {
	for len(n.files) < fanOut {
		f, err := temporaryFile(n.dir)
		if err != nil {
			return err
		}
		n.files = append(n.files, f)
		n.writers = append(n.writers, bufio.NewWriterSize(f, 16<<10))
		n.seed = maphash.MakeSeed()
	}

	n.net()
	var record []byte
	for _, op := range n.ops {
		// Frame the record like a field of a Tuple: its length plus one, and then its bytes.
		record = endField(appendOp(append(record[:0], 0), op), 0)
		if _, err := n.writers[maphash.Bytes(n.seed, op.Key)%fanOut].Write(record); err != nil {
			return err
		}
	}

	n.reset()
	return nil
}

// drain visits the last operation of each key, in any order.
func (n *netter) drain(ctx context.Context, visit func(Op) error) (err error) {
	if n.files == nil {
		defer n.reset()
		n.net()
		for _, op := range n.ops {
			if err := visit(op); err != nil {
				return err
			}
		}
		return ctx.Err()
	}

	// All operations of a key are in one partition, so each can be netted on its own. The partitions
	// reuse the buffer, which is empty after the spill.
	err = n.spill()
	for i := 0; err == nil && i < fanOut; i++ {
		partition := netter{buffer: n.buffer, dir: n.dir, maxRows: n.maxRows}
		if err = n.replay(i, partition.put); err == nil {
			err = partition.drain(ctx, visit)
		}
		partition.close()
	}
	return err
}

// replay visits the operations in a partition's file, in the order in which they were written.
func (n *netter) replay(partition int, visit func(Op) error) error {
	flushed := n.writers[partition].Flush()
	if _, err := n.files[partition].Seek(0, io.SeekStart); err != nil || flushed != nil {
		return errors.Join(flushed, err)
	}

	var record []byte
	in := bufio.NewReader(n.files[partition])
	for {
		size, err := binary.ReadUvarint(in)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		record = slices.Grow(record[:0], int(size))[:size-1]
		if _, err := io.ReadFull(in, record); err != nil {
			return err
		}
		if err := visit(decodeOp(record)); err != nil {
			return err
		}
	}
}

// close discards the temporary files.
func (n *netter) close() {
	for _, f := range n.files {
		spill.Close(f)
	}
}
