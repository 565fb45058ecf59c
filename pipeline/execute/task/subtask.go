package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// subtask reads its ranges of the source in order, and stages one unit per checkpoint. A unit is the
// ranges read since the last checkpoint, together with their files at every sink.
//
// The source is read in blocks, and consecutive blocks form a part. The workers take turns to read a
// part, and decode and encode their parts concurrently. Part boundaries depend only on the source
// and the plan, so the output does not depend on the number of workers.
type subtask struct {
	*task
	number     int
	checkpoint int // number of the current unit
	workers    []worker
	extensible bool            // a unit is extended rather than ended between the halves of an update
	ctx        context.Context // for readers and writers, which outlive a unit's workers

	readMu   sync.Mutex
	input          // guarded by readMu, as are the next four fields
	size     int64 // in-memory bytes read for the current unit
	partSize int64 // target part size; 0 means one block
	partEnd  int64 // value of size at which the latest part ends
	last     *part // the latest part of the current unit

	spareMu sync.Mutex
	spares  []source.Block // blocks available for reuse

	openMu       sync.Mutex
	writers      []output     // one per row sink; guarded by openMu until all parts are appended
	rejectWriter stage.Writer // opened for the first rejected record

	unit     runstate.Unit      // Ranges is guarded by readMu; the appending worker owns the rest
	partials transform.Partials // the unit's aggregates, which the appending worker owns too
}

// run stages units until the work is done or a stop is requested. If the plan commits at every
// checkpoint, it stages only one. The caller discards a unit that is left unfinished.
func (s *subtask) run(ctx context.Context) (err error) {
	s.ctx = ctx
	defer func() { err = errors.Join(err, s.closeReader(), s.closeAggregators()) }()
	if err := s.startAggregators(); err != nil {
		return err
	}

	for {
		if err := s.fill(ctx); err != nil {
			return err
		}

		// A later attempt could not continue after a stop inside the export's only unit, or between
		// the halves of an update, so such a unit is not kept.
		stoppedInOnlyUnit := s.stopped && s.Plan.SingleUnit()
		if stoppedInOnlyUnit || s.torn {
			return nil
		}

		if err := s.prepare(ctx); err != nil {
			return err
		}
		if s.done() || s.Plan.CommitCheckpoints {
			return nil
		}
	}
}

// input is a subtask's remaining work and read position.
type input struct {
	work    []runstate.Range // the current range and those after it
	reader  source.Reader    // nil between ranges
	at      int64            // position in the current range
	from    int64            // start of what no unit covers yet
	bytes   int64            // source bytes in the current unit
	rows    int64            // source rows in the current unit, if the plan limits them
	inGroup bool             // inside an indivisible row group
	until   *runstate.Range  // in a replay, the last range of the unit

	began    time.Time        // when the current unit began
	expired  bool             // the unit must end because of the checkpoint interval, a gap or a stop request
	unitWork []runstate.Range // work at the start of the current unit
	unitFrom int64            // where the unit began in the first range of unitWork

	extendTo int64 // while a unit is extended, the row count that replaces its limits; otherwise 0

	stopped bool // a shutdown request, or the end of a replay, has ended the reading
	torn    bool // reading has stopped between the halves of an update
	failed  bool // a part could not be read or encoded
}

// done reports whether reading has ended.
func (in *input) done() bool {
	exhausted := in.reader == nil && len(in.work) == 0
	return in.stopped || in.failed || exhausted
}

// full reports whether the current unit has reached a checkpoint limit.
func (s *subtask) full() bool {
	if s.extendTo > 0 {
		return s.expired || s.rows >= s.extendTo
	}

	ckpt := s.Plan.Checkpoint
	bytesReached := ckpt.Bytes > 0 && s.bytes >= ckpt.Bytes
	rowsReached := ckpt.Rows > 0 && s.rows >= ckpt.Rows
	return s.expired || bytesReached || rowsReached
}

// readBlock is a block and the reader that produced it.
type readBlock struct {
	source.Block
	reader source.Reader
}

// part is a sequence of blocks that one worker encodes.
type part struct {
	blocks []readBlock
	open   bool            // more of it remains to be read
	begun  bool            // at least one block was read
	ended  []source.Reader // readers that were exhausted while reading it
	err    error           // read error that followed the blocks

	before   *part         // the preceding part of the unit, if any
	appended chan struct{} // closed once the part is appended
}

// maxHeldReaders bounds the exhausted readers that a part holds. A part of small files can span any
// number of them, and each costs far more memory than its rows.
const maxHeldReaders = 256

// nextPart starts the next part of the current unit, or returns nil if there is none. While the
// part is open, the caller holds readMu and must call read or endPart.
func (s *subtask) nextPart(ctx context.Context) *part {
	s.readMu.Lock()
	if s.done() || s.full() {
		s.readMu.Unlock()
		return nil
	}

	p := &part{before: s.last, open: true, appended: make(chan struct{})}
	s.last = p

	// A part normally ends partSize after the planned end of the previous one. A large record can
	// overshoot that end, and must not shrink later parts to less than half their size.
	s.partEnd = max(s.partEnd, s.size-s.partSize/2) + s.partSize

	s.read(ctx, p)
	return p
}

// read replaces the blocks of an open part with its next ones. It normally reads the whole part and
// ends it, so that other workers need not wait. It returns early, with the part still open, if other
// workers would be of no use or if the part holds too many readers.
func (s *subtask) read(ctx context.Context, p *part) {
	clear(p.blocks)
	p.blocks = p.blocks[:0]

	for p.err == nil && !s.done() && !s.full() && (!p.begun || s.size < s.partEnd) {
		encodeNow := len(p.blocks) > 0 && s.oneWorkerSuffices()
		if encodeNow || len(p.ended) >= maxHeldReaders {
			return
		}
		p.err = s.step(ctx, p)
	}
	s.endPart(p, p.err != nil)
}

// oneWorkerSuffices reports whether to process each block as it arrives, because there is only one
// worker or the source is slower than a worker. The block is then still in the processor's cache,
// which saves time as well as memory.
func (s *subtask) oneWorkerSuffices() bool {
	if len(s.workers) == 1 {
		return true
	}
	paced, ok := s.reader.(features.PacedReader)
	return ok && paced.KeepsUp()
}

// endPart ends the reading of a part and releases readMu, so that another worker can read the next
// part. If failed is set, no further part is started.
func (s *subtask) endPart(p *part, failed bool) {
	p.open, s.failed = false, failed
	s.readMu.Unlock()
}

// step does the next piece of reading: it opens a range, adds one block to p, or ends the range. The
// caller holds readMu.
func (s *subtask) step(ctx context.Context, p *part) error {
	defer stall.Wait(ctx, "read source", s.Plan.Source.Path)()

	if s.reader == nil {
		s.expired = s.beforeGap()
		if s.expired {
			return nil
		}
		features.ReadAhead(ctx, s.Source, s.work)
		reader, err := s.Source.Open(s.ctx, s.work[0])
		if err != nil {
			return err
		}
		s.reader = reader
		s.at, s.from = s.work[0].From, s.work[0].From
		return nil
	}

	// After a stop request, extend decides where an extensible unit ends. Any other unit ends here,
	// as does a completed replay, but never inside a row group.
	if s.extensible && s.extendTo == 0 && s.stopRequested() {
		s.expired = true
		return nil
	}
	if !s.inGroup {
		mustStop := !s.extensible && s.stopRequested()
		if mustStop || s.replayed() {
			s.stopped = true
			return s.endRange(p)
		}
	}

	r := &s.work[0]
	if s.at >= r.To {
		return s.endRange(p)
	}

	block, err := s.reader.Next(ctx, s.limit(), s.spare())
	if err == io.EOF && r.To == runstate.Endless {
		r.To = s.at // the length is now known
		return nil
	}
	if err == io.EOF {
		return fmt.Errorf("%w: it ends at %d, expected %d", source.ErrChanged, s.at, r.To)
	}
	if err != nil {
		return err
	}

	step := block.Step()
	p.blocks = append(p.blocks, readBlock{block, s.reader})
	p.begun = true
	s.size += step.Size
	s.inGroup = step.To == s.at // the position advances only at the end of a row group
	s.at = step.To
	s.bytes += step.Bytes
	s.rows += step.Rows

	// Check whether this block completes the unit.
	if interval := time.Duration(s.Plan.Checkpoint.Interval); interval > 0 && !s.inGroup && s.extendTo == 0 {
		s.expired = s.Now().Sub(s.began) >= interval
	}
	if s.full() && s.extendTo == 0 {
		s.cover()
	}
	return nil
}

// beforeGap reports whether the unit must end before the next range. That is so if a sink needs its
// rows in source order, and another unit holds the rows between this unit and that range.
func (s *subtask) beforeGap() bool {
	if records, _ := s.Plan.Records(); !records.Ordered || len(s.unit.Ranges) == 0 {
		return false
	}

	last, next := s.unit.Ranges[len(s.unit.Ranges)-1], s.work[0]
	startsLaterSplit := last.End && next.Split > last.Split && next.From == s.Splits[next.Split].From
	if !startsLaterSplit {
		return true
	}

	between := s.Splits[last.Split+1 : next.Split]
	return slices.ContainsFunc(between, func(split runstate.Split) bool { return split.From != split.To })
}

// evenPart returns the part size for a new unit. If the unit's size is known, it is divided into an
// even number of equal parts of at most partBytes, so that two workers finish together.
func (s *subtask) evenPart() int64 {
	ckpt := s.Plan.Checkpoint
	if s.partBytes == 0 || ckpt.Rows > 0 {
		return s.partBytes
	}

	// Add up the bytes that the unit will read. They are unknown if a range has no known end, or if
	// its positions do not count bytes.
	var left int64
	for i, r := range s.work {
		if i == 0 && s.reader != nil {
			r.From = s.at
		}
		if r.To == runstate.Endless || s.Splits[r.Split].Unit != "" {
			return s.partBytes
		}
		left += s.Source.Size(r)
		if ckpt.Bytes > 0 && left >= ckpt.Bytes {
			left = ckpt.Bytes
			break
		}
	}
	if left <= s.partBytes {
		return s.partBytes
	}

	pairs := (left + 2*s.partBytes - 1) / (2 * s.partBytes)
	return (left+lastRecord)/(2*pairs) + 1
}

// lastRecord is the allowance, in bytes, for the record that crosses a checkpoint limit.
const lastRecord = 64 << 10

// limit returns the room left in the current unit, as the limit for the next block. A field that is
// 0 sets no limit.
func (s *subtask) limit() format.Limit {
	ckpt := s.Plan.Checkpoint
	limit := format.Limit{}
	if ckpt.Bytes > 0 {
		limit.Bytes = ckpt.Bytes - s.bytes
	}
	if ckpt.Rows > 0 {
		limit.Rows = ckpt.Rows - s.rows
	}

	if s.extendTo > 0 {
		limit = format.Limit{Rows: s.extendTo - s.rows}
	}

	// A replay must not read past the end of the original unit, which may have been extended from
	// anywhere. Positions count bytes, or rows if Split.Unit is set.
	if s.extensible && s.until != nil && s.work[0].Split == s.until.Split {
		left := s.until.To - s.at
		bound := &limit.Bytes
		if s.Splits[s.until.Split].Unit != "" {
			bound = &limit.Rows
		}
		*bound = min(cmp.Or(*bound, left), left)
	}
	return limit
}

// spare returns a reusable block, or nil.
func (s *subtask) spare() (b source.Block) {
	s.spareMu.Lock()
	defer s.spareMu.Unlock()
	if n := len(s.spares); n > 0 {
		b, s.spares = s.spares[n-1], s.spares[:n-1]
	}
	return b
}

// release makes a block available for reuse. It ignores nil.
func (s *subtask) release(b source.Block) {
	if b == nil {
		return
	}
	s.spareMu.Lock()
	defer s.spareMu.Unlock()
	s.spares = append(s.spares, b)
}

// endRange adds what was read of the current range to the unit and closes its reader.
func (s *subtask) endRange(p *part) error {
	s.cover()
	p.ended = append(p.ended, s.reader)
	s.work = s.work[1:]
	return s.closeReader()
}

func (in *input) closeReader() error {
	if in.reader == nil {
		return nil
	}
	reader := in.reader
	in.reader = nil
	return reader.Close()
}

// cover adds the positions read since its last call to the unit, as a range with a digest. For a
// split of unknown length, it records the end even if that takes an empty range.
func (s *subtask) cover() {
	r := s.work[0]
	end := r.End && s.at == r.To
	hasRead := s.from < s.at
	needsEmptyRange := !hasRead && end && s.Splits[r.Split].To == runstate.Unknown
	if hasRead || needsEmptyRange {
		s.unit.Ranges = append(s.unit.Ranges, runstate.Range{Split: r.Split, From: s.from, To: s.at, Digest: s.reader.Digest(), End: end})
	}
	s.from = s.at
}

// append writes an encoded part and its rejected records to the current unit, and then returns the
// part's read error, if any. All earlier parts must have been appended.
func (s *subtask) append(ctx context.Context, p *part, result *encodedPart) error {
	for i, encoded := range result.parts {
		done := stall.Wait(ctx, "write to destination", s.Plan.Sinks[i].To)
		err := s.writers[i].Append(ctx, encoded)
		done()
		if err != nil {
			return err
		}
		stall.From(ctx).Advance()
	}

	if err := s.writeRejects(ctx, result.rejected); err != nil {
		return err
	}

	s.unit.Rows += result.rows
	s.unit.Filtered += result.filtered
	s.partials = s.workers[0].aggregator.merge(s.partials, result.partials)
	s.dropReaders(p)
	return p.err
}

// dropReaders notes which columns a part's exhausted readers never saw, and lets go of the readers.
// All their blocks must have been decoded.
func (s *subtask) dropReaders(p *part) {
	for _, reader := range p.ended {
		s.missing.note(reader)
	}
	p.ended = nil
}

// newParts starts a part at every row sink, opening the writers on first use.
func (s *subtask) newParts() ([]format.Part, error) {
	if s.Plan.Infer && len(s.Plan.Columns) == 0 {
		return nil, &format.DataError{Offset: format.Unplaced, Row: 1, Reason: advice.Plain("cannot infer any columns from the source"), Advice: advice.Plain("declare them")}
	}

	s.openMu.Lock()
	defer s.openMu.Unlock()
	if err := s.openWriters(s.ctx); err != nil {
		return nil, err
	}

	var parts []format.Part
	for _, w := range s.writers {
		parts = append(parts, w.NewPart())
	}
	return parts, nil
}
