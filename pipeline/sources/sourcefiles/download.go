package sourcefiles

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/health"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/runstate/vfs"
	"github.com/clinkctl/clinkctl/stage"
)

// Downloader is a store whose server may withdraw a file that has been read.
type Downloader interface {
	// Download opens a file once and calls save. It closes the file only after save has succeeded.
	Download(ctx context.Context, url string, save func(io.ReaderAt) error) error
}

// downloadBuffer is the most bytes that a download requests at once.
const downloadBuffer = 2 << 20

// Add downloads a file that is not empty and has no copy.
func (c Copies) Add(ctx context.Context, server Downloader, o stage.Object) error {
	name := path.Join(c.Dir, "partial", fmt.Sprintf("%d-%d", o.Size, o.ModTime.Unix()), c.relative(o.Path))
	if _, err := vfs.MkdirAll(c.FS, path.Dir(name)); err != nil {
		return err
	}
	if err := c.FS.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := c.FS.Create(name)
	if err != nil {
		return err
	}
	opened := false
	err = server.Download(ctx, o.Path, func(remote io.ReaderAt) error {
		opened = true
		if err := c.FS.SyncDir(path.Dir(name)); err != nil {
			return err
		}
		if err := transfer(ctx, f, remote, o.Size); err != nil {
			return err
		}
		return c.move(name, c.Path(o.Path))
	})
	if !opened {
		err = errors.Join(err, c.FS.Remove(name))
		c.prune(name)
	}
	return errors.Join(err, f.Close())
}

// transfer requests the last byte only when the others are durable, since a server may count a file
// as delivered once it has sent that byte, even if the client then dies.
func transfer(ctx context.Context, to vfs.File, from io.ReaderAt, size int64) error {
	last := size - 1
	body := bufio.NewReaderSize(io.NewSectionReader(from, 0, last), int(min(size, downloadBuffer)))
	if _, err := io.CopyN(to, stall.From(ctx).Reader(body), last); err != nil {
		return err
	}
	if err := to.Sync(); err != nil {
		return err
	}
	rest := stall.From(ctx).Reader(io.NewSectionReader(from, last, math.MaxInt64-last))
	if _, err := io.CopyN(to, rest, 1); err != nil {
		return err
	}
	if _, err := io.Copy(to, rest); err != nil { // the file may have grown
		return err
	}
	return to.Sync()
}

// partial is an interrupted download.
type partial struct {
	path, url string
	size      int64
	fullSize  bool // it has the size that the server reported
	blocked   bool // its URL has a copy
}

// eachPartial calls visit for each interrupted download.
func (c Copies) eachPartial(visit func(partial) error) error {
	names, err := c.walk(c.Dir, "partial")
	for _, name := range names {
		version, relative, _ := strings.Cut(strings.TrimPrefix(name, "partial/"), "/")
		p := partial{path: path.Join(c.Dir, name), url: c.url(relative)}
		info, err := c.FS.Stat(p.path)
		if err != nil {
			return err
		}
		p.size = info.Size
		p.fullSize = strings.HasPrefix(version, fmt.Sprintf("%d-", info.Size))
		_, err = c.FS.Stat(c.Path(p.url))
		p.blocked = !errors.Is(err, fs.ErrNotExist)
		if err := visit(p); err != nil {
			return err
		}
	}
	return err
}

// Recover makes copies of the interrupted downloads that have every byte.
func (c Copies) Recover() error {
	return c.eachPartial(func(p partial) error {
		if !p.fullSize || p.blocked {
			return nil
		}
		f, err := c.FS.OpenAppend(p.path)
		if err != nil {
			return err
		}
		torn, err := isTornText(f, p.size)
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil || torn {
			return err
		}
		return c.move(p.path, c.Path(p.url))
	})
}

// isTornText reports whether a file is plain text that ends in a zero byte. A power loss can keep
// the size but not the last byte, and passthrough would export that zero. Other files may well end
// in one, and fail when they are read if it is wrong.
func isTornText(f io.ReaderAt, size int64) (bool, error) {
	var last [1]byte
	if _, err := f.ReadAt(last[:], size-1); err != nil || last[0] != 0 {
		return false, err
	}
	start := make([]byte, min(size-1, 4096))
	_, err := f.ReadAt(start, 0)
	return textinput.CompressionOf(start) == "" && !slices.Contains(start, 0), err
}

// Leftovers returns a finding for each download that Recover has left, and for each copy that is not among urls.
func (c Copies) Leftovers(urls []string) (found []health.Finding, _ error) {
	add := func(url, cause, remedy string) {
		found = append(found, health.Finding{Kind: health.MissingFile, File: url, Count: 1, Cause: cause, Remedy: remedy})
	}
	err := c.eachPartial(func(p partial) error {
		if !p.fullSize {
			add(p.url, "the server no longer offers it, and there is only an incomplete download", "Have it sent again, or accept the loss by deleting "+p.path)
		} else if !p.blocked {
			add(p.url, "its only copy ends in a zero byte that a power loss may have left", "Check that byte of "+p.path+", and move the file to "+c.Path(p.url)+", or delete it to accept the loss")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	matched := map[string]bool{}
	for _, url := range urls {
		matched[url] = true
	}
	pending, err := c.walk(path.Join(c.Dir, "pending"), "")
	for _, name := range pending {
		if url := c.url(name); !matched[url] {
			add(url, "it was downloaded, but the source's path does not match it", "Export "+c.Path(url)+" as a local file if you need its rows, and delete it")
		}
	}
	return found, err
}
