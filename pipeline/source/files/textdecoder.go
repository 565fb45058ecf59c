package files

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// decoders are those of one reader, one for each goroutine.
type decoders struct {
	make func() (*textDecoder, error)

	mu    sync.Mutex
	all   []*textDecoder
	given int // how many of them somebody has
}

// first makes the first decoder, which tells what is wrong with the file's head.
func (d *decoders) first() error {
	decoder, err := d.make()
	d.all = append(d.all, decoder)
	return err
}

func (d *decoders) next() (source.Decoder, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.given == len(d.all) {
		decoder, err := d.make()
		if err != nil {
			return nil, err
		}
		d.all = append(d.all, decoder)
	}
	d.given++
	return d.all[d.given-1], nil
}

// absent gives the columns that are absent for every decoder that had records.
func (d *decoders) absent() (names []string, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, decoder := range d.all {
		a, tells := decoder.decoder.(format.Absent)
		if !tells {
			return nil, false
		}
		its, had := a.Absent()
		switch {
		case !had:
		case !ok:
			names, ok = its, true
		default:
			names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(its, name) })
		}
	}
	return names, ok
}

// textDecoder makes rows of chunks.
type textDecoder struct {
	*textReader // but for what Next changes
	decoder     format.Decoder
	spellings   *spellingDecoder
	projection  *projection

	batch    columnar.Batch
	at       int64 // position of the chunk at hand
	passed   int64 // line feeds of the range before it, if countsLines
	rejected []format.Rejected
	skip     []int  // records that were rejected, by their number in the chunk
	raw      []byte // the chunk as it was, if countsLines
}

func (r *textReader) newDecoder(ctx context.Context, head []byte) (d *textDecoder, err error) {
	d = &textDecoder{textReader: r}
	if d.projection, err = newProjection(r.plan); err != nil {
		return nil, err
	}
	reading := format.Reading{Schema: d.projection.Read, Head: head}
	if r.plan.RejectsBadRows() {
		reading.Reject = d.reject
	}
	if r.plan.KeepsFlawed() {
		reading.Flawed = d.note
	}
	if d.decoder, err = r.format.NewDecoder(reading); err != nil {
		return nil, r.located(ctx, r.f, err)
	}

	d.spellings, err = newSpellingDecoder(r.format, d.projection, head)
	if err != nil {
		return nil, r.located(ctx, r.f, err)
	}
	return d, nil
}

func (d *textDecoder) reject(x format.Rejected) error {
	d.note(x)
	d.skip = append(d.skip, x.Record)
	return nil
}

// note keeps the first error of each record.
func (d *textDecoder) note(x format.Rejected) {
	if n := len(d.rejected); n == 0 || d.rejected[n-1].Record != x.Record {
		d.rejected = append(d.rejected, x)
	}
}

// Decode is as source.Decoder has it.
func (d *textDecoder) Decode(ctx context.Context, block source.Block, b *columnar.Batch) ([]source.Rejected, error) {
	chunk := block.(*textBlock)
	d.at, d.rejected, d.skip = chunk.At, d.rejected[:0], d.skip[:0]
	if d.countsLines() {
		d.passed = chunk.lines
		d.raw = append(d.raw[:0], chunk.Data...)
	}
	d.spellings.save(chunk.Data)
	if err := d.decoder.Decode(chunk.Data, chunk.At, &d.batch); err != nil {
		err = d.locatedIn(ctx, err, d.raw, d.at, d.passed)
		return nil, d.changedWhileRead(ctx, d.f.Path, d.suggestRefetch(ctx, err, chunk.Chunk, d.reread))
	}
	if err := d.spellings.appendTo(&d.batch, chunk.At, d.rejected); err != nil {
		return nil, d.inFile(d.f.Path, err)
	}
	err := d.projection.Apply(&d.batch, b, plan.Position{Path: d.f.Path, Row: chunk.row, Skip: d.skip})
	chunk.Data = d.batch.Data // which may have grown
	if err == nil && d.passthrough() && len(d.plan.Source.Detected.Partitions) > 0 {
		chunk.extended, err = d.format.(textinput.Extender).Extend(chunk.extended[:0], b.Data, d.partitionFields(d.f.Path))
		b.Data = chunk.extended
	}
	if err != nil {
		return nil, err
	}
	return d.toldRejected(chunk.lines)
}

// toldRejected gives the records that were rejected, with their lines. So many line feeds of the range are before the chunk.
func (d *textDecoder) toldRejected(passed int64) ([]source.Rejected, error) {
	var told []source.Rejected
	var lines linesIn
	for _, x := range d.rejected {
		before, err := d.lines.before()
		if err != nil {
			return nil, err
		}
		e := *x.Err
		e.File = d.f.Path
		e.Record = before + passed + lines.of(d.raw, e.Start-d.at) + 1
		e.Line = before + passed + lines.of(d.raw, e.Offset-d.at) + 1
		skipped, isSkipped := slices.BinarySearch(d.skip, x.Record)
		told = append(told, source.Rejected{Err: &e, Raw: bytes.Clone(withoutLineEnd(d.raw[x.From:x.To])), Before: x.Record - skipped, Kept: !isSkipped})
	}
	return told, nil
}

func withoutLineEnd(record []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimSuffix(record, lineFeed), []byte{'\r'})
}

// lineCount counts the lines of a range as it is read.
type lineCount struct {
	before func() (int64, error) // gives the line feeds of the file before the range
	passed int64                 // line feeds of the range before the next chunk
}

var lineFeed = []byte{'\n'}

// linesIn counts the line feeds of a chunk. Asked for spots in their order, it counts the chunk once.
type linesIn struct{ at, in int64 }

// of gives how many are before a spot.
func (l *linesIn) of(chunk []byte, at int64) int64 {
	at = max(0, min(at, int64(len(chunk))))
	if at < l.at {
		*l = linesIn{}
	}
	l.in += int64(bytes.Count(chunk[l.at:at], lineFeed))
	l.at = at
	return l.in
}

// Place finds the row by reading the file's records again, from where the batch began.
func (d *textDecoder) Place(ctx context.Context, refused error) error {
	e, ok := errors.AsType[*format.DataError](refused)
	if !ok || e.Offset != format.Unplaced {
		return refused
	}
	e.File = d.f.Path
	if e.Row < 1 {
		return e
	}
	if start, err := d.recordAt(ctx, recordOf(int(e.Row)-1, d.skip)); err == nil { // else the file is named, and the column
		e.Offset, e.Start = start, start
		return d.locatedIn(ctx, e, d.raw, d.at, d.passed)
	}
	return e
}

// recordOf gives the number of the record that a row of a batch is, both from 0, where some records are no rows.
func recordOf(row int, skip []int) int {
	for _, s := range skip {
		if s <= row {
			row++
		}
	}
	return row
}

// recordAt gives the position of the n-th record, from 0, of the chunk at hand.
func (d *textDecoder) recordAt(ctx context.Context, n int) (at int64, err error) {
	s, err := d.reread(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	chunker := format.NewChunker(io.LimitReader(s, d.end-d.at), d.format, 0)
	chunker.At = d.at
	if n > 0 {
		if _, err := chunker.Next(nil, format.Limit{Rows: int64(n)}); err != nil {
			return 0, err
		}
	}
	chunk, err := chunker.Next(nil, format.Limit{Rows: 1})
	if err != nil {
		return 0, err
	}
	return chunk.At + int64(d.noRecords(chunk.Data)), nil
}

// noRecords gives the length of the lines that a text begins with and that are no records: blank ones, comments.
func (d *textDecoder) noRecords(b []byte) int {
	start := 0
	for {
		line := bytes.IndexByte(b[start:], '\n') + 1
		if end, rows := d.format.Rows(b[start:start+line], 1); line == 0 || end != line || rows > 0 {
			return start
		}
		start += line
	}
}
