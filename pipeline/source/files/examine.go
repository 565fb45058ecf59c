package files

import (
	"context"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/sources/sourcefiles"
)

// examined is a file with those of its fields that a journal does not store.
type examined struct {
	File     file               `json:"file"`
	Start    []byte             `json:"start,omitempty"` // if inference may need it
	Empty    *sourcefiles.Empty `json:"empty,omitempty"`
	Rows     int64              `json:"rows,omitempty"`
	Warnings []message.Message  `json:"warnings,omitempty"` // only their text
	Refused  bool               `json:"refused,omitempty"`
}

// examineAll completes the print, which has only paths, and returns the source's size in bytes.
func (s *fileSource) examineAll(ctx context.Context) (bytes int64, err error) {
	warned, refused := map[string]bool{}, false
	isNew := func(w message.Message) bool { return !warned[w.String()] && len(warned) < maxWarnings }
	err = inGroups(ctx, s, stepExamine, s.print.Files, opensEach, func(g group, all []examined) (err error) {
		for i, e := range all {
			f := e.File
			f.empty, f.rows = e.Empty, e.Rows

			// Another process cannot pass on the advice of a warning or a refusal.
			isFirstRefusal := e.Refused && !refused
			refused = refused || e.Refused
			if f.warnings == nil && slices.ContainsFunc(e.Warnings, isNew) || f.refusal == nil && isFirstRefusal {
				if f, err = s.examine(ctx, f.Path); err != nil {
					return err
				}
			}
			for _, w := range e.Warnings {
				if isNew(w) {
					warned[w.String()] = true
				}
			}
			_, isCached := s.cache.get(f.Path, f.Version)
			if !isCached && e.Start != nil && f.Version == e.File.Version {
				s.cache.put(f.Path, fileEnds{version: f.Version, size: f.Size, start: e.Start}, planningBytes)
			}
			s.setVersion(f.Path, f.Version)
			s.print.Files[g.offset+i] = f
			s.print.compact(g.offset + i)
			bytes += f.Size
		}
		return nil
	})
	return bytes, err
}

func (s *fileSource) examineGroup(ctx context.Context, g group) ([]examined, error) {
	all, paths := make([]examined, len(g.files)), s.paths()
	examine := func(listed file) (file, error) {
		f, err := s.examine(ctx, listed.Path)
		return f, s.store.CheckWithdrawn(ctx, listed.Path, paths, err)
	}
	err := inOrder(s, g.files, examine, func(i int, f file) error {
		e := examined{Empty: f.empty, Rows: f.rows, Refused: f.refusal != nil}
		_, isText := s.layout.(text)
		isEarly := f.Size*int64(g.offset+i) < planningBytes || g.offset == 0 // the earlier files are likely to have a similar size
		if ends, ok := s.cached(f.Path); ok && isText && isEarly {
			e.Start = ends.start
		}
		for _, w := range f.warnings {
			e.Warnings = append(e.Warnings, message.Warnf("dialect", "%s", w.String()))
		}
		e.File = f
		all[i] = e
		return nil
	})
	return all, err
}

// examine fingerprints and measures a file.
func (s *fileSource) examine(ctx context.Context, name string) (f file, err error) {
	if !utf8.ValidString(name) { // the journal is JSON
		return f, &outcome.Failure{Code: outcome.Usage, Err: fmt.Errorf("source %q: the file name is not valid UTF-8; rename the file", name)}
	}

	var ends fileEnds
	f.Object, ends, err = s.peekStart(ctx, name)
	if err != nil {
		return f, fmt.Errorf("source %s: %w", name, err)
	}
	stall.From(ctx).Advance()
	s.setVersion(name, f.Version)

	// Every file is cached while it is measured.
	if len(ends.start) > 0 {
		s.cache.put(name, ends, math.MaxInt64)
	}
	if err := s.checkReadable(ctx, f); err != nil {
		return f, err
	}
	err = s.measure(ctx, &f)

	// A file without records has no range for Check, so only reading it again would show a change.
	if f.empty != nil || s.cache.size() > planningBytes {
		s.cache.drop(name)
	}
	return f, err
}
