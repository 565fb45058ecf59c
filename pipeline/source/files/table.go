package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// table is the layout of formats that read rows by their number. Positions are rows of the file, from 0.
type table struct {
	*fileSource
	format format.Table
}

// rowUnit is the unit of positions.
const rowUnit = "rows"

// measure reads only small files: what another says of itself is read when it is needed.
func (t table) measure(ctx context.Context, f *file) error {
	f.SkipsGroups = t.plan.Where != ""
	f.SkipsValues = f.SkipsGroups
	f.SkipsUnused = t.plan.SkipsUnused()
	t.countRowsOfSmall(ctx, f)
	return nil
}

// openTable opens a file. Whoever gets it closes it.
func (t table) openTable(ctx context.Context, f file) (format.TableFile, io.Closer, error) {
	r, size, err := t.openWhole(ctx, f)
	if err != nil {
		return nil, nil, err
	}
	at, ok := r.(io.ReaderAt)
	if !ok {
		return nil, nil, errors.Join(t.inFile(f.Path, errNoRandomAccess), r.Close())
	}
	opened, err := t.format.OpenTable(at, size)
	if err != nil {
		return nil, nil, errors.Join(t.changedWhileRead(ctx, f.Path, t.inFile(f.Path, err)), r.Close())
	}
	return opened, r, nil
}

func rowsOf(opened format.TableFile) (rows int64) {
	for _, g := range opened.Groups() {
		rows += g.Rows
	}
	return rows
}

// split cuts a file between its groups.
func (t table) split(ctx context.Context, f file, piece int64) (splits []runstate.Split, err error) {
	if opens, _ := t.splitCost(f, piece); !opens {
		return []runstate.Split{{Part: f.Path, Unit: rowUnit, To: f.rows}}, nil
	}
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closer.Close()) }()
	sp := runstate.Split{Part: f.Path, Unit: rowUnit}
	var bytes int64
	for _, g := range opened.Groups() {
		if piece > 0 && bytes >= piece {
			splits = append(splits, sp)
			sp.From, bytes = sp.To, 0
		}
		sp.To += g.Rows
		bytes += g.Bytes
	}
	return append(splits, sp), nil
}

func (table) splitCost(f file, piece int64) (opens bool, bytes int64) {
	return f.rows == 0 || piece > 0 && f.Size > piece, 0
}

func (t table) heads(ctx context.Context, files []file) (joined []byte, err error) {
	err = inGroups(ctx, t.fileSource, stepHeads, files, opensEach, func(g group, head []byte) (err error) {
		joined, err = t.joinHeads(joined, head, files[0], g.files[0])
		return err
	})
	return joined, err
}

func (t table) groupHead(ctx context.Context, files []file) (joined []byte, err error) {
	err = inOrder(t.fileSource, files, func(f file) ([]byte, error) { return t.head(ctx, f) }, func(i int, head []byte) (err error) {
		joined, err = t.joinHeads(joined, head, files[0], files[i])
		return err
	})
	return joined, err
}

// joinHeads adds the head of the file next to that of the files from first on, which may be nil.
func (t table) joinHeads(joined, head []byte, first, next file) ([]byte, error) {
	if !t.plan.Copied || joined == nil {
		return head, nil
	}
	head, ok := t.format.(format.Joiner).Join(joined, head)
	if !ok {
		return nil, fmt.Errorf("%w: %s no longer has the same columns as %s", source.ErrChanged, next.Path, first.Path)
	}
	return head, nil
}

// head checks that a file has the plan's columns. There is nothing before the first row, unless groups are copied.
func (t table) head(ctx context.Context, f file) (_ []byte, err error) {
	if t.plan.Copied {
		return t.copyHead(ctx, f)
	}
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closer.Close()) }()
	r, err := opened.NewReader(format.Reading{Schema: t.projection.Read}, 0, 0)
	if err != nil {
		return nil, t.inFile(f.Path, err)
	}
	return []byte{}, r.Close()
}

func (t table) copied(head []byte) []byte {
	if t.plan.Copied {
		return head
	}
	return nil
}

// size takes all rows of a split's file for equally large.
func (t table) size(f file, r runstate.Range) int64 {
	return share(r.To-r.From, t.fileRows()[f.Path], f.Size)
}

func (s *fileSource) countRows() map[string]int64 {
	rows := map[string]int64{}
	for _, sp := range s.splits {
		rows[sp.Part] += sp.To - sp.From
	}
	return rows
}

// share is about how many bytes so many rows of a file take; at least 1.
func share(n, rows, size int64) int64 {
	return max(1, int64(float64(n)/float64(max(rows, 1))*float64(size)))
}

// infer gives the columns of the first file, or of all if it unites them: files say what their columns are. That it has no NULL says nothing of the others, nor of
// tomorrow's. The type of a column that has none there is that of the first file that has one.
func (t table) infer(ctx context.Context) (columns []columnar.Column, err error) {
	untyped := func(c columnar.Column) bool { return c.Type.Kind == 0 }
	files := t.withColumns()
	if t.unites() {
		if files, err = t.distinctSchemas(ctx, files); err != nil {
			return nil, err
		}
	}
	for i, f := range files {
		in, err := t.inferFile(ctx, f)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			columns = in
		} else if t.unites() {
			in = slices.DeleteFunc(in, func(c column) bool { return containsFold(t.plan.Source.Detected.Partitions, c.Name) })
			columns = t.union(columns, in)
		}
		numbers := columnar.Numbers(in)
		for i, c := range columns {
			if at, is := numbers[c.Name]; is && untyped(c) {
				columns[i].Type = in[at].Type
			}
		}
		if !t.unites() && !slices.ContainsFunc(columns, untyped) {
			break
		}
	}
	return columns, nil
}

func (t table) inferFile(ctx context.Context, f file) (_ []columnar.Column, err error) {
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closer.Close()) }()
	columns := columnar.Nullable(opened.Columns())
	wanted := slices.DeleteFunc(slices.Clone(columns), func(c columnar.Column) bool { return !t.plan.Infers(c.Name) })
	reader, err := opened.NewReader(format.Reading{Schema: &columnar.Schema{Columns: wanted}}, 0, 0)
	if err != nil { // one of a type that cannot be read
		return nil, t.inFile(f.Path, err)
	}
	return columns, reader.Close()
}

// digest reads a range again.
func (t table) digest(ctx context.Context, f file, r runstate.Range) (_ string, err error) {
	if t.plan.Copied {
		return t.copyDigest(ctx, f, r)
	}
	var ofColumns string
	ofColumns, f.SkipsUnused = strings.CutPrefix(r.Digest, ofUsedColumns)
	f.SkipsGroups = strings.HasPrefix(ofColumns, ofUnskippedPages)
	if !f.SkipsGroups && !strings.HasPrefix(ofColumns, ofPages) {
		return "", fmt.Errorf("digest %q of rows %d to %d of %s has an unsupported format; resume with the clinkctl version that started the run", r.Digest, r.From, r.To, f.Path)
	}
	opened, err := t.openRows(ctx, f, r)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, opened.Close()) }()
	var b tableBlock
	err = opened.again(ctx, func() error { return opened.take(r.To-opened.at, &b) })
	return opened.Digest(), err
}

// rowRange is rows [at, to) of a file, which are to be read.
type rowRange struct {
	table
	f      file
	closer io.Closer
	at, to int64
}

// next reads what comes next: take does it, and moves at.
func (r *rowRange) next(ctx context.Context, take func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if r.at >= r.to {
		return io.EOF
	}
	if err := take(); err != nil {
		return r.changedWhileRead(ctx, r.f.Path, r.inFile(r.f.Path, err))
	}
	return nil
}

// again reads all of a range that was read before: what is refused now is another one.
func (r *rowRange) again(ctx context.Context, take func() error) error {
	for r.at < r.to {
		err := take()
		stall.From(ctx).Advance()
		if _, refused := errors.AsType[*format.DataError](err); refused {
			return fmt.Errorf("%w: %v", source.ErrChanged, r.inFile(r.f.Path, err))
		}
		if err != nil {
			return r.inFile(r.f.Path, err)
		}
	}
	return nil
}

// tableReader reads a range of rows. It makes batches of them itself: what a file's pages hold is one stream.
type tableReader struct {
	rowRange
	perRow func(rows int64) int64 // bytes that rows take
	rows   format.TableReader
	block  *tableBlock // at hand
}

// tableBlock is some rows.
type tableBlock struct {
	step     source.Step
	first    int64 // row of the file that it begins with, from 0
	batch    columnar.Batch
	rejected []source.Rejected
	skip     []int
}

func (b *tableBlock) Step() source.Step { return b.step }

func (t table) open(ctx context.Context, f file, r runstate.Range) (source.Reader, error) {
	if t.plan.Copied {
		return t.openGroups(ctx, f, r)
	}
	return t.openRows(ctx, f, r)
}

func (t table) openRows(ctx context.Context, f file, r runstate.Range) (*tableReader, error) {
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	all := rowsOf(opened)
	reader := &tableReader{rowRange: rowRange{t, f, closer, r.From, r.To}, perRow: func(n int64) int64 { return share(n, all, f.Size) }}
	projection, err := newProjection(t.plan)
	if err != nil {
		return nil, errors.Join(err, closer.Close())
	}
	for i := 0; i < len(projection.Read.Columns) && !f.SkipsUnused; i++ {
		projection.Read.Columns[i].Unused = false
	}
	reading := format.Reading{Schema: projection.Read, Digest: runstate.DigestOf}
	if err := t.pushFilter(&reading, f, projection); err != nil {
		return nil, errors.Join(err, closer.Close())
	}
	reader.f.SkipsGroups, reader.f.SkipsValues = reading.Excludes != nil, reading.Filter != nil
	if t.plan.RejectsBadRows() {
		reading.Reject = reader.reject
	}
	if t.plan.KeepsFlawed() {
		reading.Flawed = func(x format.Rejected) { reader.note(x, true) }
	}
	if r.To > all {
		err = fmt.Errorf("%w: %s now has %d rows", source.ErrChanged, f.Path, all)
	} else if reader.rows, err = opened.NewReader(reading, r.From, r.To); err != nil {
		err = t.inFile(f.Path, err)
	}
	if err != nil {
		return nil, errors.Join(err, closer.Close())
	}
	return reader, nil
}

func (r *tableReader) reject(x format.Rejected) error {
	r.note(x, false)
	r.block.skip = append(r.block.skip, x.Record)
	return nil
}

func (r *tableReader) note(x format.Rejected, kept bool) {
	e := *x.Err
	e.File = r.f.Path
	r.block.rejected = append(r.block.rejected, source.Rejected{Err: &e, Raw: x.Raw, Before: x.Record - len(r.block.skip), Kept: kept})
}

// Next is as source.Reader has it.
func (r *tableReader) Next(ctx context.Context, limit format.Limit, again source.Block) (source.Block, error) {
	b, ok := again.(*tableBlock)
	if !ok {
		b = &tableBlock{}
	}
	return b, r.next(ctx, func() error { return r.take(r.most(limit), b) })
}

// take fills a block with at most so many rows.
func (r *tableReader) take(most int64, b *tableBlock) error {
	r.block, b.first, b.rejected, b.skip = b, r.at, nil, b.skip[:0]
	n, err := r.rows.Next(most, &b.batch)
	if err != nil {
		return err
	}
	r.at += n
	size := r.perRow(n)
	b.step = source.Step{To: r.at, Bytes: size, Rows: n, Read: size, Size: r.weigh(&b.batch), Filtered: n - int64(b.batch.Rows+len(b.skip))}
	return nil
}

// skippedValueBytes is the weight of a value that a filter has made NULL. Parts then span about as many rows
// as without the filter, and take less memory.
const skippedValueBytes = 12

// weigh returns the size of a batch for dividing the rows into parts.
func (r *tableReader) weigh(b *columnar.Batch) int64 {
	size := b.Size()
	for i := 0; i < len(b.Columns) && r.f.SkipsValues; i++ {
		size += skippedValueBytes * int64(b.Columns[i].Nulls)
	}
	return size
}

// most is how many rows the limit lets in.
func (r *tableReader) most(limit format.Limit) int64 {
	rows := r.to - r.at
	if limit.Rows > 0 {
		rows = min(rows, limit.Rows)
	}
	if limit.Bytes > 0 {
		for rows > 1 && r.perRow(rows/2) >= limit.Bytes {
			rows /= 2
		}
	}
	return rows
}

// ofPages begins digests of rows: they are of what the format says that the rows are made of, and not of a range of the file's bytes.
const ofPages = "pages-"

// ofUnskippedPages replaces ofPages if row groups may have been skipped. The digest has only their statistics.
const ofUnskippedPages = "unskipped-pages-"

// ofUsedColumns precedes either prefix if the digest leaves out the unused columns.
const ofUsedColumns = "used-"

func (r *tableReader) Digest() string {
	prefix := ofPages
	if r.f.SkipsGroups {
		prefix = ofUnskippedPages
	}
	if r.f.SkipsUnused {
		prefix = ofUsedColumns + prefix
	}
	return prefix + r.rows.Digest()
}

func (r *tableReader) Close() error { return errors.Join(r.rows.Close(), r.closer.Close()) }

// NewDecoder is as source.Reader has it.
func (r *tableReader) NewDecoder() (source.Decoder, error) {
	projection, err := newProjection(r.plan)
	return &tableDecoder{path: r.f.Path, projection: projection}, err
}

// tableDecoder makes the plan's rows of those that were read.
type tableDecoder struct {
	path       string
	projection *projection
	block      *tableBlock // at hand
}

// Decode is as source.Decoder has it.
func (d *tableDecoder) Decode(_ context.Context, block source.Block, b *columnar.Batch) ([]source.Rejected, error) {
	d.block = block.(*tableBlock)
	return d.block.rejected, d.projection.Apply(&d.block.batch, b, plan.Position{Path: d.path, Row: d.block.first + 1, Skip: d.block.skip})
}

// Place gives the row of the file.
func (d *tableDecoder) Place(_ context.Context, refused error) error {
	e, ok := errors.AsType[*format.DataError](refused)
	if !ok || e.Offset != format.Unplaced {
		return refused
	}
	e.File = d.path
	if e.Row > 0 {
		e.Row = d.block.first + int64(recordOf(int(e.Row)-1, d.block.skip)) + 1
	}
	return e
}
