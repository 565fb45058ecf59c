package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/retry"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

const (
	// quietPeriod is how long a file that may have a writer must stay unchanged to count as finished.
	quietPeriod = 2 * time.Second
	quietPoll   = 50 * time.Millisecond
)

// writtenInPlace is a store whose files can be read while they are being written.
type writtenInPlace interface {
	// HasWriter reports whether a process has the file open for writing, and whether the store can tell.
	HasWriter(path string) (open, known bool)
}

// HidesCuts reports whether a file would still be valid if it were cut between two lines.
func (s *fileSource) HidesCuts() bool {
	return slices.ContainsFunc(s.print.Files, s.isPlainText)
}

// isPlainText reports whether a file is lines of text without an end marker.
func (s *fileSource) isPlainText(f file) bool {
	t, isText := s.layout.(text)
	if !isText || f.Framing == textinput.JSONArray || f.Records != "" {
		return false
	}

	f.Encoding, f.Framing = "", ""
	return t.seekable(f)
}

// checkWriters fails if a plain text file is still being written. Other formats show that by their missing end.
func (s *fileSource) checkWriters(ctx context.Context) error {
	store, ok := s.store.Store.(writtenInPlace)
	if !ok || s.plan.Source.DownloadTo != "" {
		return nil
	}

	deadline := time.Now().Add(quietPeriod) // for a file whose time is in the future
	for i, f := range s.print.Files {
		if !s.isPlainText(f) {
			continue
		}

		unfinished, err := s.isUnfinished(ctx, store, i, deadline)
		if err != nil {
			return err
		}
		if unfinished {
			return growing(f.Path)
		}
	}
	return nil
}

// isUnfinished reports whether a file grows, or has a writer that has stopped inside a line. It waits only
// for a new file that has a writer or, if that is unknown, lacks its last line break.
func (s *fileSource) isUnfinished(ctx context.Context, store writtenInPlace, i int, deadline time.Time) (bool, error) {
	f := s.print.Files[i]
	isNew := func() bool { return time.Since(s.base(i).ModTime) < quietPeriod && time.Now().Before(deadline) }
	open, known := store.HasWriter(f.Path)
	if !open && (known || !isNew()) {
		return false, nil
	}

	isCut, err := s.endsInsideLine(ctx, f)
	if err != nil || !open && !isCut {
		return false, err
	}

	for (open || !known) && isNew() {
		if err := retry.Sleep(ctx, quietPoll); err != nil {
			return false, err
		}
		open, _ = store.HasWriter(f.Path)
	}

	now, err := s.store.Stat(ctx, f.Path)
	return now.Size > f.Size || open && isCut, err
}

// endsInsideLine reports whether a file's last line may be incomplete.
func (s *fileSource) endsInsideLine(ctx context.Context, f file) (bool, error) {
	if f.Size == 0 {
		return true, nil
	}
	if version, _ := s.cache.endsWithLine.Load(f.Path); version == f.Version {
		return false, nil
	}

	last, err := s.bytes(ctx, f.Path, f.Size-1, f.Size)
	if errors.Is(err, fs.ErrNotExist) {
		return false, s.missing(ctx, f.Path)
	}
	return err == nil && !endsLine(last[0]), err
}

// endsLine reports whether a byte is a line break or the brace of a JSON object. In UTF-16, their last byte may be zero.
func endsLine(b byte) bool { return strings.IndexByte("\n\r\x00}", b) >= 0 }

// growing returns the error for a file that is still being written.
func growing(path string) error {
	return cause.GrowingFile.Mark(cause.Tag(fmt.Errorf("%s is still being written; export it once its writer has finished", path), source.ErrChanged))
}
