//go:build !slim

package iceberg

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math/bits"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// maxKeySlots limits a keySet to 64 MiB.
const maxKeySlots = 4 << 20

// search finds the rows of some data files that have a changed key, and adds them to c.replacedRows. It
// reads the files' key columns once for each keySet that the changes fill.
func (c *upsertCommit) search(ctx context.Context, t *table.Table, files []tableFile) error {
	// Skip the files that an earlier attempt has searched.
	files = slices.DeleteFunc(slices.Clone(files), func(f tableFile) bool { return c.replacedRows[f.DataFile().FilePath()] != nil })
	if len(files) == 0 {
		return nil
	}

	keys, err := c.newKeySet(t)
	if err != nil {
		return err
	}
	found := map[string]*positions{}
	for _, f := range files {
		found[f.DataFile().FilePath()] = newPositions()
	}
	pass := func() error {
		defer keys.reset()
		return parallel(len(files), func(i int) error {
			f := files[i].DataFile()
			return keys.match(ctx, t, f, found[f.FilePath()])
		})
	}

	err = c.eachChange(ctx, func(op upsert.Op) error {
		keys.add(op.Key)
		if keys.isFull() {
			return pass()
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := pass(); err != nil {
		return err
	}

	maps.Copy(c.replacedRows, found)
	return nil
}

// keySet holds changed keys, which it tells apart by a 128-bit hash with a random seed.
type keySet struct {
	fields    []iceberg.NestedField
	columns   []columnar.Column
	seeds     [2]maphash.Seed
	slots     [][2]uint64 // open addressing; the length is a power of 2
	size      int
	low, high [][]byte // of each column
}

func (c *upsertCommit) newKeySet(t *table.Table) (*keySet, error) {
	a := c.artifacts[0]
	slots := min(c.keySlots, 8<<bits.Len64(uint64(c.counts.Upserts+c.counts.Deletes)))
	s := &keySet{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, slots: make([][2]uint64, slots),
		low: make([][]byte, len(a.Keys.Fields)), high: make([][]byte, len(a.Keys.Fields))}

	schemas := t.Metadata().Schemas()
	at := slices.IndexFunc(schemas, func(s *iceberg.Schema) bool { return s.ID == a.Schema })
	if at < 0 {
		return nil, c.schemaChanged("the schema of the run's files was removed")
	}
	for _, id := range a.Keys.Fields {
		staged, _ := schemas[at].FindFieldByID(id)
		f, exists := t.Schema().FindFieldByID(id)
		sameKeys := exists && (sameType(staged.Type, f.Type) || canPromote(staged.Type, f.Type))
		if !sameKeys {
			return nil, c.schemaChanged(fmt.Sprintf("key column %q was dropped or converted", staged.Name))
		}
		column, err := columnOf(f)
		if err != nil {
			return nil, err
		}
		s.fields = append(s.fields, f)
		s.columns = append(s.columns, column)
	}
	return s, nil
}

func (s *keySet) isFull() bool { return 4*s.size >= 3*len(s.slots) }

func (s *keySet) reset() {
	clear(s.slots)
	s.size = 0
}

// find returns the slot that has a key, or else the empty one where it belongs.
func (s *keySet) find(key []byte) (slot *[2]uint64, found bool) {
	first := s.hash(0, key)
	for i := first >> 1; ; i++ {
		slot = &s.slots[i&uint64(len(s.slots)-1)]
		if slot[0] == 0 {
			return slot, false
		}
		if slot[0] == first && slot[1] == s.hash(1, key) {
			return slot, true
		}
	}
}

// hash never returns 0, which marks an empty slot.
func (s *keySet) hash(half int, key []byte) uint64 { return maphash.Bytes(s.seeds[half], key) | 1 }

func (s *keySet) add(key upsert.Tuple) {
	slot, found := s.find(key)
	if found {
		return
	}
	*slot = [2]uint64{s.hash(0, key), s.hash(1, key)}

	for i, value := range key.All() {
		if s.size == 0 || bytes.Compare(value, s.low[i]) < 0 {
			s.low[i] = append(s.low[i][:0], value...)
		}
		if s.size == 0 || bytes.Compare(value, s.high[i]) > 0 {
			s.high[i] = append(s.high[i][:0], value...)
		}
	}
	s.size++
}

// contains tries the first column's range first, because a lookup in a large set misses the CPU's caches.
func (s *keySet) contains(key upsert.Tuple) bool {
	if first, _ := key.Next(); bytes.Compare(first, s.low[0]) < 0 || bytes.Compare(first, s.high[0]) > 0 {
		return false
	}
	_, found := s.find(key)
	return found
}

// mayMatch reports whether a data file's bounds allow one of the keys.
func (s *keySet) mayMatch(f iceberg.DataFile) bool {
	for i, field := range s.fields {
		low, high := f.LowerBoundValues()[field.ID], f.UpperBoundValues()[field.ID]
		if len(low) == 0 || len(high) == 0 {
			continue
		}
		switch s.columns[i].Type.Kind {
		case columnar.String, columnar.Binary:
		case columnar.Int32, columnar.Int64, columnar.Date:
			low, high = appendOrdered(nil, int64(plainInteger(low).Lo)), appendOrdered(nil, int64(plainInteger(high).Lo))
		default: // its keys do not sort as its bounds do
			continue
		}
		if bytes.Compare(high, s.low[i]) < 0 || bytes.Compare(low, s.high[i]) > 0 {
			return false
		}
	}
	return s.size > 0
}

// match adds the rows of a data file that have one of the keys, even deleted ones.
func (s *keySet) match(ctx context.Context, t *table.Table, f iceberg.DataFile, into *positions) error {
	if !s.mayMatch(f) {
		return nil
	}

	var position uint64 // the task has no filter and no deletes, so it returns every row
	err := taskRows(ctx, t, table.FileScanTask{File: f, Length: f.FileSizeBytes()}, s.fields, func(b *columnar.Batch) error {
		keys := newRowKeys(b, s.columns)
		for range b.Rows {
			key, null := keys.next()
			if null == "" && s.contains(key) {
				into.Set(position)
			}
			position++
		}
		return nil
	})

	if err == nil && position != uint64(f.Count()) {
		return fmt.Errorf("read %s: found %d rows, but the table lists %d", f.FilePath(), position, f.Count())
	}
	return err
}
