package kafka

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/multiset"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Manifests implements stage.Sink.
func (s *sink) Manifests(ctx context.Context) ([]string, error) {
	names, err := s.notesWithPrefix(ctx, "")
	return stage.Manifests(names, nil), err
}

// eachReceipt visits the committed receipts with their artifacts' names.
func (s *sink) eachReceipt(ctx context.Context, visit func(name string, r receipt)) error {
	leave, err := s.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	if err := s.log.refresh(ctx); err != nil {
		return err
	}
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	for key, r := range s.log.receipts {
		visit(strings.Split(key, "/")[1], r)
	}
	return nil
}

// Visible implements stage.Sink.
func (s *sink) Visible(ctx context.Context, run runstate.Token, _ string) (names []string, err error) {
	err = s.eachReceipt(ctx, func(name string, r receipt) {
		if r.Complete && strings.Contains(name, "-"+string(run)+"-") {
			names = append(names, name)
		}
	})
	slices.Sort(names)
	return names, err
}

// extent locates records among those of other producers. A run has its own transactional ID, so no
// one else uses its producer IDs.
type extent struct {
	Starts    map[int32]int64 `json:"starts"`  // no record is earlier, by partition
	Offsets   map[int32]int64 `json:"offsets"` // last offset that its transactions wrote
	Producers []int64         `json:"producers"`
}

func newExtent() extent { return extent{Starts: map[int32]int64{}, Offsets: map[int32]int64{}} }

func (e *extent) include(o extent) {
	for partition, last := range o.Offsets {
		if first, ok := e.Starts[partition]; !ok || o.Starts[partition] < first {
			e.Starts[partition] = o.Starts[partition]
		}
		e.Offsets[partition] = max(e.Offsets[partition], last)
	}
	e.Producers = slices.Compact(slices.Sorted(slices.Values(slices.Concat(e.Producers, o.Producers))))
}

// CompareRows implements stage.RowComparer. It compares keys, headers and values.
func (s *sink) CompareRows(ctx context.Context, _ *columnar.Schema, published []string, expected []runstate.Handle) (diff stage.RowDiff, err error) {
	where, rows := newExtent(), multiset.New()
	err = s.eachReceipt(ctx, func(name string, r receipt) {
		if slices.Contains(published, name) {
			where.include(r.extent)
		}
	})
	for i, h := range expected {
		diff.Compared += h.Rows
		if err == nil {
			err = s.addSpooled(ctx, expected[i:], rows)
		}
	}
	if err == nil && len(where.Offsets) > 0 {
		err = s.addPublished(ctx, where, rows)
	}
	diff.Missing, diff.Extra = rows.Result()
	if err == nil && diff.Missing > 0 && diff.Extra == 0 && strings.Contains(s.data.cleanup, "compact") {
		err = fmt.Errorf("the records %w: at least %d are absent, which compaction may explain", stage.ErrUnverifiable, diff.Missing)
	}
	return diff, err
}

// addSpooled adds the records of the first handle.
func (s *sink) addSpooled(ctx context.Context, handles []runstate.Handle, rows *multiset.Diff) error {
	records, err := s.readRecords(ctx, handles)
	if err != nil {
		return err
	}
	defer records.file.Close()
	for {
		record, err := records.next(ctx)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if record != nil {
			rows.Add(multiset.Expected, record)
		}
	}
}

// addPublished reads an extent as a read_committed consumer does, without joining a group.
func (s *sink) addPublished(ctx context.Context, where extent, rows *multiset.Diff) error {
	oldest, err := s.admin.ListStartOffsets(ctx, s.data.name)
	if err = cmp.Or(err, oldest.Error()); err != nil {
		return err
	}
	from := map[int32]kgo.Offset{}
	for partition, first := range where.Starts {
		if at, _ := oldest.Lookup(s.data.name, partition); at.Offset > first {
			return fmt.Errorf("the records %w: partition %d has been deleted up to offset %d", stage.ErrUnverifiable, partition, at.Offset)
		}
		from[partition] = kgo.NewOffset().At(first)
	}
	// The commit marker shows the end of a partition even if compaction has removed the last record.
	consumer, err := kgo.NewClient(append(slices.Clone(s.common), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{s.data.name: from}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(1<<20), kgo.MaxConcurrentFetches(2))...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	var spooled []byte
	for len(where.Offsets) > 0 {
		bounded, cancel := context.WithTimeout(ctx, s.timeout)
		fetches := consumer.PollFetches(bounded)
		cancel()
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read topic %s, which needs the Read ACL: %w", s.data.name, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if _, ours := slices.BinarySearch(where.Producers, r.ProducerID); ours && !r.Attrs.IsControl() {
				spooled = appendSpooled(spooled[:0], r)
				rows.Add(multiset.Actual, spooled)
			}
			if last, open := where.Offsets[r.Partition]; open && r.Offset >= last {
				delete(where.Offsets, r.Partition)
				consumer.PauseFetchPartitions(map[string][]int32{r.Topic: {r.Partition}})
			}
		})
	}
	return nil
}

// appendSpooled is the inverse of recordSender.send.
func appendSpooled(dst []byte, r *kgo.Record) []byte {
	field := func(value []byte) []byte {
		if value == nil {
			return appendNull(dst)
		}
		return appendField(dst, value)
	}
	dst = field(r.Key)
	for _, h := range r.Headers {
		dst = field(h.Value)
	}
	return append(dst, r.Value...)
}
