//go:build !slim

package iceberg

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// A key file is a sequence of records: a kind, a length as a uvarint, and so many bytes.
// Each source row has one record, in order. A partition keeps its rows in that order too, so its nth
// upsert is the nth row of its data files.

// The kinds of records.
const (
	upsertRecord    = 'U' // has a key
	deleteRecord    = 'D' // has a key
	truncateRecord  = 'T'
	partitionRecord = 'P' // is not a row; has the partition of the following upserts, as part.route encodes it
)

// keyFile is the part of a payload that describes an upsert's key file.
type keyFile struct {
	runstate.Handle
	Fields    []int  `json:"field_ids"`           // of the primary key; a mirror may have none
	Truncates int    `json:"truncates,omitempty"` // number of such records
	Dir       string `json:"dir,omitempty"`       // if it is not beside the data files
}

func (f dataFile) isKeyFile() bool { return f.artifact.Keys != nil && f.Name == f.artifact.Keys.Name }

func (p payload) keysDir() string { return cmp.Or(p.Keys.Dir, p.Dir) }

func appendRecord(dst []byte, kind byte, value []byte) []byte {
	return append(binary.AppendUvarint(append(dst, kind), uint64(len(value))), value...)
}

// readKeyFile visits the records of a published key file. It may detect damage only after the last.
func (s *sink) readKeyFile(ctx context.Context, a payload, visit func(kind byte, value []byte) error) error {
	stored, err := publishedFile{ctx, s.storage, a.keysDir(), a.Keys.Handle}.open(0)
	if err != nil {
		return err
	}
	defer stored.Close()

	hasher := runstate.NewHasher()
	in := bufio.NewScanner(io.TeeReader(stored, hasher))
	in.Buffer(make([]byte, 64<<10), int(a.Keys.Bytes)+1)
	in.Split(splitRecords)
	for n := 0; in.Scan(); n++ {
		record := in.Bytes()
		_, lengthBytes := binary.Uvarint(record[1:])
		if err := visit(record[0], record[1+lengthBytes:]); err != nil {
			return err
		}
		if n%4096 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
	}

	if err := in.Err(); err != nil {
		return fmt.Errorf("read %s: %w", a.Keys.Name, err)
	}
	if hasher.Digest() != a.Keys.Digest {
		return a.damagedKeys()
	}
	return nil
}

// splitRecords is the bufio.SplitFunc of a key file.
func splitRecords(data []byte, _ bool) (advance int, record []byte, _ error) {
	if len(data) == 0 {
		return 0, nil, nil
	}
	length, n := binary.Uvarint(data[1:])
	if n <= 0 || length > uint64(len(data)-1-n) {
		return 0, nil, nil
	}
	end := 1 + n + int(length)
	return end, data[:end], nil
}

func (p payload) damagedKeys() error {
	return fmt.Errorf("%w: %s/%s is damaged; delete it and resume, which writes it again", stage.ErrRejected, p.keysDir(), p.Keys.Name)
}

// rowKeys encodes the keys of a batch that has only the key's columns, in the table's types.
type rowKeys struct {
	batch   *columnar.Batch
	columns []columnar.Column
	row     int
	values  []int // of each column so far
	key     upsert.Tuple
	scratch []byte
}

func newRowKeys(b *columnar.Batch, columns []columnar.Column) *rowKeys {
	return &rowKeys{batch: b, columns: columns, values: make([]int, len(columns)), scratch: make([]byte, 0, 32)}
}

// next returns the next row's key, which is valid until the next call, and the name of a column that is
// NULL, if any. A key stays the same when a column's type is promoted.
func (k *rowKeys) next() (key upsert.Tuple, null string) {
	k.key = k.key[:0]
	for i := range k.columns {
		c, v := &k.columns[i], &k.batch.Columns[i]
		switch {
		case v.Valid[k.row] == 0:
			null = c.Name
			continue
		case c.Type.Kind == columnar.Int32 || c.Type.Kind == columnar.Date:
			k.scratch = appendOrdered(k.scratch[:0], int64(v.I32[k.values[i]]))
		case c.Type.Kind == columnar.Int64:
			k.scratch = appendOrdered(k.scratch[:0], v.I64[k.values[i]])
		default:
			k.scratch = appendSingle(k.scratch[:0], k.batch, v, c.Type, k.values[i])
		}
		k.key = k.key.Append(k.scratch)
		k.values[i]++
	}
	k.row++
	return k.key, null
}

// appendOrdered appends a short encoding of n whose bytes sort as the numbers do.
func appendOrdered(dst []byte, n int64) []byte {
	sign := n >> 63
	size := (bits.Len64(uint64(n^sign)) + 7) / 8
	dst = append(dst, byte(0x80+size)^byte(sign))
	for i := size - 1; i >= 0; i-- {
		dst = append(dst, byte(n>>(8*i)))
	}
	return dst
}
