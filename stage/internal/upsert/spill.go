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

const fanOut = 64

// netter finds the last operation of each key in any number of them, in bounded memory. What does
// not fit is partitioned by key hash into temporary files, which are netted recursively.
type netter struct {
	*buffer
	dir     string // for the files, if it exists
	maxRows int

	seed    maphash.Seed
	files   []*os.File
	writers []*bufio.Writer
}

func (s *Sink) newNetter() *netter {
	return &netter{buffer: &buffer{}, dir: s.cfg.Place.Spool, maxRows: maxBatchRows}
}

func (n *netter) put(op Op) error {
	// Spilling at least two at a time makes even the partition of one huge key shrink.
	tooLarge := n.bytes >= batchBytes && len(n.ops) > 1
	if len(n.ops) >= n.maxRows || tooLarge {
		if err := n.spill(); err != nil {
			return err
		}
	}
	n.add(op)
	return nil
}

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

func (n *netter) close() {
	for _, f := range n.files {
		spill.Close(f)
	}
}
