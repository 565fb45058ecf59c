package kafka

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A spooled record is its key, each header's value, and then its value. All but the last are
// preceded by their length as a signed varint, which is -1 for null.

// Upper bounds of the bytes that Kafka's format adds to a spooled record.
const (
	batchOverhead  = 96 // for a batch of one record
	headerOverhead = 5  // for the length of a header's name
)

func appendField(dst, field []byte) []byte {
	return append(binary.AppendVarint(dst, int64(len(field))), field...)
}

func appendNull(dst []byte) []byte { return binary.AppendVarint(dst, -1) }

func cutField(data []byte) (field, rest []byte) {
	size, n := binary.Varint(data)
	data = data[n:]
	if size < 0 {
		return nil, data
	}
	return data[:size], data[size:]
}

// Capacity of a slab.
const (
	slabRecords = 256
	slabBytes   = 32 << 10
)

// slab holds consecutive records. It is reused once the broker has acknowledged all of them, because
// allocating and collecting records would cost more than compressing them.
type slab struct {
	records []kgo.Record
	bytes   []byte
	promise func(*kgo.Record, error)
	unacked atomic.Int32 // the records are added only when the slab is full, so it cannot reach 0 before
}

// recordSender sends verified spool records.
type recordSender struct {
	producer   *producer
	topic      string
	headers    []string
	tombstones bool
	now        time.Time // read once per slab
	slab       *slab
	free       sync.Pool
}

func (d *recordSender) send(spooled []byte) {
	s := d.slab
	if s == nil || len(s.records) == slabRecords || len(s.bytes)+len(spooled) > cap(s.bytes) {
		s = d.nextSlab(len(spooled))
	}
	s.records, s.bytes = s.records[:len(s.records)+1], append(s.bytes, spooled...)
	r, data := &s.records[len(s.records)-1], s.bytes[len(s.bytes)-len(spooled):]
	*r = kgo.Record{Topic: d.topic, Timestamp: d.now, Headers: r.Headers[:0]}
	r.Key, data = cutField(data)
	for _, name := range d.headers {
		header := kgo.RecordHeader{Key: name}
		header.Value, data = cutField(data)
		r.Headers = append(r.Headers, header)
	}
	if len(data) > 0 || !d.tombstones {
		r.Value = data
	}
	d.producer.client.Produce(d.producer.ctx, r, s.promise)
}

// nextSlab switches to an empty slab with room for size bytes.
func (d *recordSender) nextSlab(size int) *slab {
	if d.slab != nil {
		d.count(d.slab, len(d.slab.records))
	}
	s, ok := d.free.Get().(*slab)
	if !ok {
		s = &slab{records: make([]kgo.Record, slabRecords)}
		s.promise = func(r *kgo.Record, err error) {
			d.producer.promise(r, err)
			if err == nil {
				d.count(s, -1)
			}
		}
	}
	s.records, s.bytes = s.records[:0], slices.Grow(s.bytes[:0], max(size, slabBytes))
	d.slab, d.now = s, time.Now()
	return s
}

// count adjusts a slab's unacknowledged records. One that grew for a large record is not reused.
func (d *recordSender) count(s *slab, n int) {
	if s.unacked.Add(int32(n)) == 0 && cap(s.bytes) <= 2*slabBytes {
		d.free.Put(s)
	}
}
