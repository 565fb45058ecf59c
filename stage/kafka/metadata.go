package kafka

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/clinkctl/clinkctl/runstate"
)

// Partition 0 of the metadata topic holds these records, for any number of destinations:
//
//	key                                 value
//	<id>/receipt/<artifact>/<digest>    a receipt as JSON, in the transaction of its records
//	<id>/chunk/<nonce>/<number>         a leading piece of a large note
//	<id>/note/<nonce>/<name>            a note, or its last piece
//
// The last committed receipt of a key counts, and the first note of a name. The nonce is unique to
// one attempt to write a note, so that compaction cannot replace the winner with a loser.

// receipt says how much of an artifact is committed.
type receipt struct {
	Rows     int64 `json:"rows"`
	Complete bool  `json:"complete"`
	extent
}

// metadataLog indexes one destination's records in the metadata topic.
//
// It reads uncommitted records and applies the transaction markers itself. With read_committed, any
// job's open transaction would hide all later records until it timed out.
type metadataLog struct {
	cluster      *cluster
	topic        topic
	prefix       string
	decompressor kgo.Decompressor

	mu       sync.Mutex
	next     int64                        // first unread offset
	receipts map[string]receipt           // committed, by record key
	pending  map[int64]map[string]receipt // in open transactions, by producer ID
	chunks   map[string][]int64           // offsets of unfinished notes, by nonce
	notes    map[string][]int64           // offsets by name
}

func newMetadataLog(c *cluster, t topic, id string) *metadataLog {
	return &metadataLog{cluster: c, topic: t, prefix: id + "/", decompressor: kgo.DefaultDecompressor(),
		receipts: map[string]receipt{}, pending: map[int64]map[string]receipt{}, chunks: map[string][]int64{}, notes: map[string][]int64{}}
}

func (l *metadataLog) record(key string, value []byte) *kgo.Record {
	if value == nil {
		value = []byte{} // compaction deletes null values
	}
	return &kgo.Record{Topic: l.topic.name, Key: []byte(l.prefix + key), Value: value}
}

func receiptKey(h runstate.Handle) string { return "receipt/" + h.Name + "/" + h.Digest }

// receipt returns the last committed receipt that has been read, or a zero one.
func (l *metadataLog) receipt(h runstate.Handle) receipt {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.receipts[receiptKey(h)]
}

// refresh reads up to the high watermark.
func (l *metadataLog) refresh(ctx context.Context) error {
	var end int64
	err := l.cluster.request(ctx, func(ctx context.Context) (err error) {
		if _, err = l.cluster.recheck(ctx, l.topic); err == nil {
			end, err = l.topic.offset(l.cluster.admin.ListEndOffsets(ctx, l.topic.name))
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read topic %s: %w", l.topic.name, err)
	}
	return l.readTo(ctx, end)
}

// offset returns the listed offset of partition 0.
func (t topic) offset(listed kadm.ListedOffsets, err error) (int64, error) {
	at, ok := listed.Lookup(t.name, 0)
	if err == nil && !ok {
		err = kerr.UnknownTopicOrPartition
	}
	return at.Offset, cmp.Or(err, at.Err)
}

// readTo reads at least the records before end.
func (l *metadataLog) readTo(ctx context.Context, end int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.next < end {
		records, next, err := l.fetch(ctx, l.next, 1<<20)
		if err != nil {
			return err
		}
		for _, r := range records {
			if err := l.apply(r); err != nil {
				return fmt.Errorf("invalid receipt at offset %d of topic %s: %w", r.Offset, l.topic.name, err)
			}
			l.next = r.Offset + 1
		}
		l.next = next
	}
	return nil
}

func (l *metadataLog) apply(r *kgo.Record) error {
	if r.Attrs.IsControl() {
		// A marker's key is a version and a type, 16 bits each.
		if len(r.Key) >= 4 && binary.BigEndian.Uint16(r.Key[2:]) == uint16(kmsg.ControlRecordKeyTypeCommit) {
			maps.Copy(l.receipts, l.pending[r.ProducerID])
		}
		delete(l.pending, r.ProducerID)
		return nil
	}
	key, ours := strings.CutPrefix(string(r.Key), l.prefix)
	fields := strings.SplitN(key, "/", 3)
	if !ours || len(fields) < 3 {
		return nil
	}
	switch kind, nonce, name := fields[0], fields[1], fields[2]; kind {
	case "receipt":
		var found receipt
		if err := json.Unmarshal(r.Value, &found); err != nil {
			return err
		}
		if l.pending[r.ProducerID] == nil {
			l.pending[r.ProducerID] = map[string]receipt{}
		}
		l.pending[r.ProducerID][key] = found
	case "chunk":
		l.chunks[nonce] = append(l.chunks[nonce], r.Offset)
	case "note":
		if l.notes[name] == nil {
			l.notes[name] = append(l.chunks[nonce], r.Offset)
		}
		delete(l.chunks, nonce)
	}
	return nil
}

// fetch reads at least one batch, starting at an offset below the high watermark. Unlike a
// consumer, it also reports progress over batches that compaction has emptied.
func (l *metadataLog) fetch(ctx context.Context, offset int64, maxBytes int32) (records []*kgo.Record, next int64, err error) {
	err = l.cluster.request(ctx, func(ctx context.Context) error {
		t, err := l.cluster.recheck(ctx, l.topic)
		if err != nil {
			return err
		}
		if t.leader < 0 {
			return kerr.LeaderNotAvailable
		}
		req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		partition.FetchOffset, partition.PartitionMaxBytes = offset, maxBytes
		req.Topics = []kmsg.FetchRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		resp, err := req.RequestWith(ctx, l.cluster.client.Broker(int(t.leader)))
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 { // as when throttled
			return cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errPending)
		}
		opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, IsolationLevel: kgo.ReadUncommitted(), Topic: t.name}
		fetched, after := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], l.decompressor, nil)
		if offset == 0 && errors.Is(fetched.Err, kerr.OffsetOutOfRange) { // the log starts later
			after, fetched.Err = t.offset(l.cluster.admin.ListStartOffsets(ctx, t.name))
		}
		records = fetched.Records
		next = after
		if fetched.Err == nil && next <= offset {
			return errPending
		}
		return fetched.Err
	})
	if err != nil {
		return nil, 0, fmt.Errorf("read topic %s at offset %d: %w", l.topic.name, offset, err)
	}
	return records, next, nil
}
