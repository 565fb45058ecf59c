package files

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
)

// Copies stop where files would become bad ones to read: if they have more than manyGroups groups, and these less than smallGroup bytes on
// average, rows are read, and come to be in larger groups.
const (
	manyGroups = 100
	smallGroup = 1 << 20
)

// Copies is as source.Source has it.
func (s *fileSource) Copies(ctx context.Context) (bool, error) {
	t, ok := s.layout.(table)
	if !ok || len(s.plan.Source.Detected.Partitions) > 0 {
		return false, nil
	}
	return t.copies(ctx)
}

func (t table) copies(ctx context.Context) (bool, error) {
	joiner, ok := t.format.(format.Joiner)
	if !ok {
		return false, nil
	}
	var all footers
	err := inGroups(ctx, t.fileSource, stepCopies, t.withColumns(), opensEach, func(_ group, more footers) error { return all.add(joiner, more) })
	if err != nil && err != errMustDecode {
		return false, err
	}
	return err == nil && (all.Groups <= manyGroups || all.Bytes/all.Groups >= smallGroup), nil
}

// footers describes the row groups of some files that can be copied.
type footers struct {
	Head   []byte `json:"head"`
	Groups int64  `json:"groups"`
	Bytes  int64  `json:"bytes"`
}

func (f *footers) add(joiner format.Joiner, more footers) error {
	if f.Head != nil {
		var ok bool
		more.Head, ok = joiner.Join(f.Head, more.Head)
		if !ok {
			return errMustDecode
		}
	}
	*f = footers{more.Head, f.Groups + more.Groups, f.Bytes + more.Bytes}
	return nil
}

func (t table) groupFooters(ctx context.Context, files []file) (all footers, err error) {
	joiner, ok := t.format.(format.Joiner)
	if !ok {
		return all, errMustDecode
	}
	read := func(f file) (footers, error) { return t.footer(ctx, f) }
	err = inOrder(t.fileSource, files, read, func(_ int, more footers) error { return all.add(joiner, more) })
	return all, err
}

func (t table) footer(ctx context.Context, f file) (footers, error) {
	c, err := t.openCopy(ctx, f)
	if err != nil || c == nil {
		return footers{}, cmp.Or(err, errMustDecode)
	}
	if err := cmp.Or(t.checkPortable(c), c.closer.Close()); err != nil {
		return footers{}, err
	}
	own := footers{Head: c.copied.Head(), Groups: int64(len(c.groups))}
	for _, g := range c.groups {
		if most := t.plan.Checkpoint.Bytes; most > 0 && g.Bytes > most { // it is to be cut
			return footers{}, errMustDecode
		}
		own.Bytes += g.Bytes
	}
	return own, nil
}

// checkPortable returns errMustDecode unless common readers can read the row groups of an open file.
func (t table) checkPortable(c *copyReader) error {
	groups, ok := c.copied.(format.Portable)
	if !ok {
		return nil
	}

	portable, err := groups.Portable()
	if err != nil {
		return t.inFile(c.f.Path, err)
	}
	if !portable {
		return errMustDecode
	}
	return nil
}

var errMustDecode = errors.New("the row groups cannot be copied")

// copyReader takes pieces of whole groups out of a file.
type copyReader struct {
	rowRange
	groups []format.Group
	copied format.CopiedGroups

	group int   // at hand, or next
	left  int64 // bytes of it
	from  io.Reader
	hash  *runstate.Hasher
}

// copyBlock is a piece of a group.
type copyBlock struct {
	step source.Step
	data []byte
}

func (b *copyBlock) Step() source.Step { return b.step }

// openCopy opens a file to copy all of it, nil if that cannot be. Whoever gets it closes it.
func (t table) openCopy(ctx context.Context, f file) (*copyReader, error) {
	opened, closer, err := t.openTable(ctx, f)
	if err != nil {
		return nil, err
	}
	c := &copyReader{rowRange: rowRange{table: t, f: f, closer: closer}, groups: opened.Groups(), hash: runstate.NewHasher()}
	if file, ok := opened.(format.Copyable); ok {
		if c.copied, err = file.Copy(); err != nil {
			err = t.inFile(f.Path, err)
		}
	}
	if err != nil || c.copied == nil {
		return nil, errors.Join(err, closer.Close())
	}
	for _, g := range c.groups {
		c.to += g.Rows
	}
	return c, nil
}

// mustCopy opens a file that could be copied when the run was planned.
func (t table) mustCopy(ctx context.Context, f file) (*copyReader, error) {
	c, err := t.openCopy(ctx, f)
	if err == nil && c == nil {
		err = fmt.Errorf("%w: the row groups of %s no longer support passthrough", source.ErrChanged, f.Path)
	}
	return c, err
}

// copyHead gives the head of a file's groups.
func (t table) copyHead(ctx context.Context, f file) ([]byte, error) {
	c, err := t.mustCopy(ctx, f)
	if err != nil {
		return nil, err
	}
	return c.copied.Head(), c.closer.Close()
}

// openGroups opens a range that begins and ends between groups.
func (t table) openGroups(ctx context.Context, f file, r runstate.Range) (*copyReader, error) {
	c, err := t.mustCopy(ctx, f)
	if err != nil {
		return nil, err
	}
	if c.group, c.at, c.to = beginning(c.groups, r.From), r.From, r.To; c.group < 0 || beginning(c.groups, r.To) < 0 {
		return nil, errors.Join(fmt.Errorf("%w: the row groups of %s no longer align with rows %d to %d", source.ErrChanged, f.Path, r.From, r.To), c.closer.Close())
	}
	if planner, ok := c.copied.(interface{ PlanRows(from, to int64) }); ok {
		planner.PlanRows(r.From, r.To)
	}
	return c, nil
}

// beginning gives the group that a row is the first of, how many there are for the row after the last, and -1 for a row within one.
func beginning(groups []format.Group, row int64) int {
	for i, g := range groups {
		if row == 0 {
			return i
		}
		if row -= g.Rows; row < 0 {
			return -1
		}
	}
	if row > 0 {
		return -1
	}
	return len(groups)
}

// Next is as source.Reader has it. The position moves with a group's last piece: what is cut is cut between groups.
func (c *copyReader) Next(ctx context.Context, _ format.Limit, again source.Block) (source.Block, error) {
	b, ok := again.(*copyBlock)
	if !ok {
		b = &copyBlock{}
	}
	return b, c.next(ctx, func() error { return c.take(b) })
}

func (c *copyReader) take(b *copyBlock) (err error) {
	if c.left == 0 {
		for c.groups[c.group].Rows == 0 {
			c.group++
		}
		if c.from, c.left, err = c.copied.Open(c.group); err != nil {
			return err
		}
	}
	n := min(c.left, format.BlockSize)
	if int64(cap(b.data)) < n {
		b.data = make([]byte, n)
	}
	b.data = b.data[:n]
	if _, err := io.ReadFull(c.from, b.data); err != nil {
		return err
	}
	_, _ = c.hash.Write(b.data) // cannot fail
	b.step = source.Step{To: c.at, Read: n, Size: n}
	if c.left -= n; c.left == 0 {
		g := c.groups[c.group]
		c.at += g.Rows
		c.group++
		b.step.To, b.step.Rows, b.step.Bytes = c.at, g.Rows, g.Bytes
	}
	return nil
}

func (c *copyReader) Digest() string {
	d := c.hash.Digest()
	c.hash = runstate.NewHasher()
	return d
}

func (c *copyReader) Close() error { return c.closer.Close() }

// NewDecoder is as source.Reader has it.
func (c *copyReader) NewDecoder() (source.Decoder, error) { return copyDecoder{}, nil }

// copyDecoder gives pieces as they are.
type copyDecoder struct{}

func (copyDecoder) Decode(_ context.Context, block source.Block, b *columnar.Batch) ([]source.Rejected, error) {
	piece := block.(*copyBlock)
	b.Rows, b.Columns, b.Data = int(piece.step.Rows), nil, piece.data
	return nil, nil
}

func (copyDecoder) Place(_ context.Context, err error) error { return err }

// copyDigest reads a range of groups again.
func (t table) copyDigest(ctx context.Context, f file, r runstate.Range) (_ string, err error) {
	if _, err := runstate.Verifier(r.Digest); err != nil {
		return "", err
	}
	c, err := t.openGroups(ctx, f, r)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var b copyBlock
	err = c.again(ctx, func() error { return c.take(&b) })
	return c.Digest(), err
}
