package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
	"github.com/clinkctl/clinkctl/runstate"
)

type column = columnar.Column

// minSplit is the least size, in bytes, of the pieces that files are cut into unless the job says otherwise.
const minSplit = 1 << 20

// Split cuts the files. With one subtask files are read whole; otherwise a file is cut into pieces of about the share of
// one subtask.
func (s *fileSource) Split(ctx context.Context) ([]runstate.Split, error) {
	s.splits, s.fileRows = nil, sync.OnceValue(s.countRows)
	piece := s.pieceBytes()
	cost := func(f file) (bool, int64) { return s.splitCost(f, piece) }
	err := inGroups(ctx, s, stepSplit, s.print.Files, cost, func(_ group, splits []runstate.Split) error {
		s.splits = append(s.splits, splits...)
		return nil
	})
	if err != nil {
		return nil, err
	}

	// The order of the files decides which row an upsert leaves.
	if slices.ContainsFunc(s.plan.Sinks, plan.Sink.Upserts) {
		sourcefiles.SortNumbered(s.splits, func(split runstate.Split) string { return split.Part })
	}
	return s.splits, nil
}

// pieceBytes returns the size of a split, or 0 if files are read whole.
func (s *fileSource) pieceBytes() int64 {
	if s.plan.Source.SplitBytes != 0 || s.plan.Subtasks <= 1 {
		return s.plan.Source.SplitBytes
	}
	var total int64
	for _, f := range s.print.Files {
		total += f.Size
	}
	return max(minSplit, (total+int64(s.plan.Subtasks)-1)/int64(s.plan.Subtasks))
}

func (s *fileSource) splitGroup(ctx context.Context, files []file) (all []runstate.Split, err error) {
	piece := s.pieceBytes()
	split := func(f file) ([]runstate.Split, error) {
		if f.Ignored {
			return []runstate.Split{s.emptySplit(f)}, nil
		}
		return s.split(ctx, f, piece)
	}
	err = inOrder(s, files, split, func(_ int, splits []runstate.Split) error {
		all = append(all, splits...)
		return nil
	})
	return all, err
}

// Head gives the head of the files, and refuses files that lack columns, or whose heads say something else.
func (s *fileSource) Head(ctx context.Context) (first []byte, err error) {
	defer stall.Wait(ctx, "read the header of source", s.plan.Source.Path)()
	if first, err = s.heads(ctx, s.withColumns()); err != nil {
		return nil, err
	}
	return s.extendHead(s.copied(first))
}

// Infer is as source.Source has it.
func (s *fileSource) Infer(ctx context.Context) ([]columnar.Column, error) {
	columns, err := s.infer(ctx)
	if err != nil || len(columns) == 0 {
		return columns, err
	}
	return append(columns, s.partitionColumns()...), nil
}

// Size is as source.Source has it.
func (s *fileSource) Size(r runstate.Range) int64 {
	f, err := s.file(s.splits[r.Split].Part)
	if err != nil { // whoever opens the range will tell
		return 0
	}
	return s.size(f, r)
}

// place gives the place of a file in print; ok is false if it is none of the run's.
func (s *fileSource) place(path string) (i int, ok bool) {
	s.search.Do(func() {
		s.places = make(map[string]int, len(s.print.Files))
		for i, f := range s.print.Files {
			s.places[f.Path] = i
		}
	})
	i, ok = s.places[path]
	return i, ok
}

func (s *fileSource) file(path string) (file, error) {
	i, ok := s.place(path)
	if !ok {
		return file{}, fmt.Errorf("file %s is not in the run's journal", path)
	}
	return s.print.Files[i], nil
}

// Open reads a range of a split.
func (s *fileSource) Open(ctx context.Context, r runstate.Range) (source.Reader, error) {
	f, err := s.file(s.splits[r.Split].Part)
	if err != nil {
		return nil, err
	}
	defer s.cache.drop(f.Path) // the reader holds what it needs

	if f.Ignored {
		return emptyReader{}, nil
	}
	f.verifyFirst = s.encrypted() && (s.plan.CommitCheckpoints || s.plan.Source.Printed)
	return s.open(ctx, f, r)
}

// bytes reads bytes [from, to) of a file as it is kept. Fewer mean that it has changed.
func (s *fileSource) bytes(ctx context.Context, path string, from, to int64) (data []byte, err error) {
	r, err := s.openBytes(ctx, path, from)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	data = make([]byte, to-from)
	n, err := io.ReadFull(r, data)
	if err == io.ErrUnexpectedEOF || err == io.EOF && to > from {
		return data[:n], fmt.Errorf("%w: %s was truncated at byte %d", source.ErrChanged, path, from+int64(n))
	}
	if err == io.EOF {
		err = nil
	}
	if err != nil {
		err = changedBy(fmt.Errorf("source %s: %w", path, err))
	}
	return data, err
}

// openStored opens a file that was found before at its store. That it is not there any more is a change.
func (s *fileSource) openStored(ctx context.Context, path string, from int64) (io.ReadCloser, error) {
	r, err := s.store.Open(ctx, path, s.version(path), from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, s.missing(ctx, path)
	}
	if err != nil {
		return nil, changedBy(fmt.Errorf("source %s: %w", path, err))
	}
	stall.From(ctx).Advance()
	return r, nil
}
