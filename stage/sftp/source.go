package sftp

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/namenode"
)

// store reads source files.
type store struct {
	*namenode.Store
	client *client
}

func (c connector) store(_ context.Context, at stage.Place) (stage.Store, error) {
	s, err := c.borrow(at)
	return store{&namenode.Store{Client: s, Prefix: s.at.prefix, Tries: tries, Sleep: c.Sleep}, s.client}, err
}

// Fingerprint reads both ends of a file, because SFTP reports times in whole seconds and no inode.
func (s store) Fingerprint(ctx context.Context, url string) (stage.Object, error) {
	o, _, err := s.Peek(ctx, url, 0)
	return o, err
}

// Peek implements features.Peeker. It opens the file once, and has closed it when it returns.
func (s store) Peek(ctx context.Context, url string, n int64) (stage.Object, []byte, error) {
	o, err := s.Stat(ctx, url)
	if err != nil {
		return o, nil, err
	}

	var start, last []byte
	err = s.client.retrying().Do(ctx, func() (err error) {
		start, last, err = s.readEnds(ctx, o, max(n, stage.FingerprintBlock))
		return err
	})
	if err != nil {
		return o, nil, err
	}

	o.First = runstate.DigestOf(start[:min(len(start), stage.FingerprintBlock)])
	o.Last = runstate.DigestOf(last)
	return o, start[:min(int64(len(start)), n)], nil
}

// readEnds returns the first n bytes of a file and its last block. They are shorter if it has shrunk.
func (s store) readEnds(ctx context.Context, o stage.Object, n int64) (start, last []byte, _ error) {
	name := o.Path[len(s.Prefix):]
	f, err := s.client.openFile(ctx, name, os.O_RDONLY)
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()

	read := func(offset, length int64) ([]byte, error) {
		data := make([]byte, length)
		got, err := f.ReadAt(data, offset)
		if err != nil && err != io.EOF {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		return data[:got], nil
	}

	start, err = read(0, min(o.Size, n))
	if err != nil {
		return nil, nil, err
	}

	block := min(o.Size, stage.FingerprintBlock)
	if int64(len(start)) == o.Size {
		return start, start[o.Size-block:], nil
	}
	last, err = read(o.Size-block, block)
	return start, last, err
}

// HasWriter reports that it is unknown whether an upload of a file has ended.
func (store) HasWriter(string) (open, known bool) { return false, false }
