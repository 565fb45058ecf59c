package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

// bookmarks is what a command receives, and what it leaves.
type bookmarks struct {
	last string
	next atomic.Pointer[string] // nil until the command has succeeded
}

// run is the function run for a command that gets a bookmark, and a file for the next one.
func (b *bookmarks) run(ctx context.Context, cmd *exec.Cmd, w io.Writer) error {
	dir, err := os.MkdirTemp("", "clinkctl-bookmark-") // the command may replace the file by renaming
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "bookmark")
	cmd.Env = append(cmd.Env, varPrefix+"BOOKMARK="+b.last, varPrefix+"BOOKMARK_FILE="+file)
	if err := run(ctx, cmd, w); err != nil {
		return err
	}
	next, err := readBookmark(file)
	if err == nil {
		b.next.Store(&next)
	}
	return err
}

// readBookmark returns a file's text without its final line breaks, or "" if there is no file.
func readBookmark(file string) (string, error) {
	f, err := os.Open(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read the next bookmark: %w", err)
	}
	defer f.Close() // it is only read
	data, err := io.ReadAll(io.LimitReader(f, 2*plan.MaxBookmark))
	if err != nil {
		return "", fmt.Errorf("read the next bookmark: %w", err)
	}
	text := string(data)
	if len(data) < 2*plan.MaxBookmark {
		text = strings.TrimRight(text, "\r\n")
	}
	if err := plan.CheckBookmark(text); err != nil {
		return "", &format.DataError{Offset: format.Unplaced, Reason: advice.Textf("the next bookmark %s", err.Error())}
	}
	return text, nil
}

// lookAhead is the size of an output beyond which it is taken to have records.
const lookAhead = 64 << 10

// Start implements source.Bookmarked.
func (s *snapshot) Start(ctx context.Context, bookmark string) (hasRecords bool, _ error) {
	defer s.in.watch(ctx)()
	defer stall.Wait(ctx, "read source", s.plan.Source.Path)()
	s.bookmarks.last = bookmark
	n, err := s.in.spool.ReadAt(make([]byte, lookAhead), 0)

	// Parquet must be retained whole anyway, and its schema alone can be large.
	if err == nil && s.plan.Source.Format == "parquet" {
		_, err = s.in.spool.Size()
		err = cmp.Or(err, io.EOF)
	}
	if err != io.EOF {
		return true, err
	}
	next, _ := s.Bookmark()                                                       // the command has succeeded
	mayPassRow := s.plan.Source.Format == "csv" && next != "" && next != bookmark // only a run checks the header
	return n > 0 && (mayPassRow || !s.lacksRecords(ctx)), nil
}

// lacksRecords reports whether an output that is wholly retained has no more than a header, a schema or an empty array.
// A run reports any error.
func (s *snapshot) lacksRecords(ctx context.Context) bool {
	p := s.plan
	p.Where, p.Select = "", "" // they need the columns
	src, err := s.files.OpenStream(ctx, p, s.in.spool)
	if err != nil {
		return false
	}
	splits, err := src.Split(ctx)
	if err != nil || len(splits) != 1 {
		return false
	}

	// A Parquet file states its number of rows.
	if splits[0].From == splits[0].To {
		return true
	}

	if _, err := src.Head(ctx); err != nil {
		return false
	}
	whole := runstate.Range{From: splits[0].From, To: splits[0].To, End: true}
	if whole.To == runstate.Unknown {
		whole.To = runstate.Endless
	}
	r, err := src.Open(ctx, whole)
	if err != nil {
		return false
	}
	defer r.Close() // it is only read
	_, err = r.Next(ctx, format.Limit{}, nil)
	return err == io.EOF
}

// Bookmark implements source.Bookmarked.
func (s *snapshot) Bookmark() (string, error) {
	next := s.bookmarks.next.Load()
	if next == nil {
		return "", errors.New("the command has not finished")
	}
	return *next, nil
}
