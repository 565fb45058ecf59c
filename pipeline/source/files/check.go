package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Check looks at the files that ranges are of, and compares the ranges with the bytes there now where a file is not as it
// was when this process first looked: another size, time, block, device, inode or inode time. Equal bytes carry on,
// whatever else differs.
func (s *fileSource) Check(ctx context.Context, ranges []runstate.Range) (warnings []message.Message, err error) {
	touched := s.byFile(ranges)
	files := make([]int, 0, len(touched))
	for path := range touched {
		if i, ok := s.place(path); ok {
			files = append(files, i)
		}
	}
	slices.Sort(files)
	if err := s.lookAt(ctx, files, touched, map[int]stage.Object{}); err != nil {
		return nil, err
	}

	s.finished.Do(func() { s.unfinished = s.checkWriters(ctx) })
	return nil, s.unfinished
}

// lookAt calls look for the files with the given numbers, and adds those that differ from base to changed.
func (s *fileSource) lookAt(ctx context.Context, files []int, ranges map[string][]runstate.Range, changed map[int]stage.Object) error {
	paths := make([]string, len(files))
	for n, i := range files {
		paths[n] = s.print.Files[i].Path
	}
	listed := features.StatAll(ctx, s.store.Store, paths)

	look := func(f file) (stage.Object, error) {
		i, _ := s.place(f.Path)
		if now, ok := listed[f.Path]; ok && same(now, s.base(i)) {
			s.versions.LoadOrStore(f.Path, now.Version)
			return now, nil
		}
		return s.look(ctx, f, s.base(i), ranges[f.Path])
	}

	for numbers := range slices.Chunk(files, pendingResults) {
		batch := make([]file, len(numbers))
		for n, i := range numbers {
			batch[n] = s.print.Files[i]
		}

		err := inOrder(s, batch, look, func(n int, now stage.Object) error {
			if !same(now, s.base(numbers[n])) {
				changed[numbers[n]] = now
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// byFile sorts ranges by the paths of their files.
func (s *fileSource) byFile(ranges []runstate.Range) map[string][]runstate.Range {
	files := map[string][]runstate.Range{}
	for _, r := range ranges {
		path := s.splits[r.Split].Part
		files[path] = append(files[path], r)
	}
	return files
}

// look tells what a file is now. Where that is not what it was, its ranges are compared.
func (s *fileSource) look(ctx context.Context, f file, was stage.Object, ranges []runstate.Range) (now stage.Object, err error) {
	if s.store.MayOverlap(f.Path) || f.Size > stage.FingerprintBlock {
		now, err = s.store.Fingerprint(ctx, f.Path)
	} else { // the same read can show that the server keeps its files
		now, _, err = s.peek(ctx, f.Path, stage.FingerprintBlock)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return now, s.missing(ctx, f.Path)
	}
	if err != nil {
		return now, fmt.Errorf("source %s: %w", f.Path, err)
	}
	stall.From(ctx).Advance()
	if now.Version != "" {
		s.versions.LoadOrStore(f.Path, now.Version)
	}
	if same(now, was) {
		return now, nil
	}
	s.setVersion(f.Path, now.Version) // what was read is compared with it
	s.touched.Store(f.Path, true)
	s.cache.drop(f.Path)
	s.store.Spool().Drop(f.Path)
	s.converted.forget(f.Path)
	if now.Size < f.Size {
		return now, fmt.Errorf("%w: %s has %d bytes, expected %d", source.ErrChanged, f.Path, now.Size, f.Size)
	}
	if err := s.compareBlocks(ctx, f, now); err != nil {
		return now, err
	}
	if err := s.compare(ctx, f, ranges); err != nil {
		return now, err
	}
	if now.Size > f.Size {
		return now, growing(f.Path)
	}
	return now, nil
}

// compareBlocks compares the first and the last block of what a file was when the run was begun. A file has only grown if
// both are where they were.
func (s *fileSource) compareBlocks(ctx context.Context, f file, now stage.Object) error {
	first, last := now.First, now.Last
	if now.Size > f.Size {
		block := min(stage.FingerprintBlock, f.Size)
		head, err := s.bytes(ctx, f.Path, 0, block)
		if err != nil {
			return err
		}
		tail, err := s.bytes(ctx, f.Path, f.Size-block, f.Size)
		if err != nil {
			return err
		}
		first, last = runstate.DigestOf(head), runstate.DigestOf(tail)
	}
	if first != f.First || last != f.Last {
		return fmt.Errorf("%w: the first or last block of %s was modified", source.ErrChanged, f.Path)
	}
	return nil
}

func same(a, b stage.Object) bool {
	times := a.ModTime.Equal(b.ModTime) && a.Change.Equal(b.Change)
	a.ModTime, a.Change, a.Links = b.ModTime, b.Change, b.Links // the inode time tells of another link too
	return times && a == b
}

// changedWhileRead gives the reason why data was refused: a file that is being written to is no bad data.
func (s *fileSource) changedWhileRead(ctx context.Context, path string, refused error) error {
	i, ok := s.place(path)
	if now, err := s.store.Fingerprint(ctx, path); ok && (err != nil || !same(now, s.base(i))) {
		return errors.Join(fmt.Errorf("%w: %s was modified while being read: %v", source.ErrChanged, path, refused), err)
	}
	return refused
}

// changedBy makes a store's word that a file has changed the source's.
func changedBy(err error) error {
	if errors.Is(err, stage.ErrChanged) {
		return fmt.Errorf("%w: %w", source.ErrChanged, err)
	}
	return err
}

// compare reads ranges of a file again.
func (s *fileSource) compare(ctx context.Context, f file, ranges []runstate.Range) error {
	if f.Ignored { // nothing of it is exported
		return nil
	}
	if _, err := s.heads(ctx, []file{f}); err != nil {
		return err
	}
	for _, r := range ranges {
		now, err := s.digest(ctx, f, r)
		if err != nil {
			return err
		}
		if now != r.Digest {
			return fmt.Errorf("%w: %s %d to %d of %s were modified after they were read", source.ErrChanged,
				s.splits[r.Split].Units(), r.From, r.To, f.Path)
		}
	}
	return nil
}

// inFile adds to a data error its file. To other errors it adds what was read.
func (s *fileSource) inFile(path string, err error) error {
	e, ok := errors.AsType[*format.DataError](err)
	if !ok {
		return changedBy(fmt.Errorf("source %s: %w", path, err))
	}
	e.File = path
	return e
}

// located adds to a data error the file, and the lines of the spot and of its record, which are counted by reading the
// file up to them. Other errors pass unchanged.
func (t text) located(ctx context.Context, f file, err error) error {
	err = t.inFile(f.Path, t.orDamage(ctx, f, err))
	e, ok := errors.AsType[*format.DataError](err)
	if !ok || e.Line > 0 || e.Offset == format.Unplaced {
		return err
	}
	record, spot, counted := t.countLines(ctx, f, e.Start, e.Offset)
	if counted == nil { // else the byte offset says where it is
		e.Record, e.Line = record, spot
		if f.Framing == textinput.JSONArray || f.Framing == textinput.JSONObjects || f.Records != "" {
			e.Reason = advice.Textf("%s (the line number counts JSON objects)", e.Reason)
		}
	}
	return e
}

// countLines gives the lines, from 1, on which two positions of a file lie, the first being no later than the second.
func (t text) countLines(ctx context.Context, f file, first, second int64) (a, b int64, err error) {
	r, err := t.stream(ctx, f, 0)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	count := func(n int64) (lines int64, err error) {
		buf := make([]byte, 64<<10)
		for n > 0 {
			m, err := io.ReadFull(r, buf[:min(n, int64(len(buf)))])
			lines += int64(bytes.Count(buf[:m], lineFeed))
			if n -= int64(m); err != nil {
				return lines, err
			}
		}
		return lines, nil
	}
	if a, err = count(first); err != nil {
		return 0, 0, err
	}
	b, err = count(second - first)
	return a + 1, a + b + 1, err
}

// missing returns the error for a file of the run that no longer exists.
func (s *fileSource) missing(ctx context.Context, name string) error {
	return s.store.CheckWithdrawn(ctx, name, s.paths(), fmt.Errorf("%w: %s no longer exists", source.ErrChanged, name))
}

func (s *fileSource) paths() []string {
	names := make([]string, len(s.print.Files))
	for i, f := range s.print.Files {
		names[i] = f.Path
	}
	return names
}
