package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/internal/textinput"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// keptConversions is the number of bytes of text above which conversions drops earlier files.
const keptConversions = 256 << 20

// conversions caches the text of converted files, since a run opens each several times. It converts
// one file at a time, which bounds the memory.
type conversions struct {
	converter textinput.Converter

	mu    sync.Mutex
	texts map[string][]byte // by path
	size  int
}

// forget drops the text of a file that may have changed. c may be nil.
func (c *conversions) forget(path string) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.texts, path)
	}
}

func (s *fileSource) convert(ctx context.Context, f file) ([]byte, error) {
	c := s.converted
	c.mu.Lock()
	defer c.mu.Unlock()
	if text, ok := c.texts[f.Path]; ok {
		return text, nil
	}
	r, err := s.openPeeked(ctx, f, 0)
	if err != nil {
		return nil, err
	}
	text, err := c.converter.Convert(ctx, stall.From(ctx).Reader(r), f.Size)
	if err = errors.Join(err, r.Close()); err != nil {
		return nil, s.inFile(f.Path, err)
	}
	if c.texts == nil || c.size > keptConversions {
		c.texts, c.size = map[string][]byte{}, 0
	}
	c.texts[f.Path] = text
	c.size += len(text)
	return text, nil
}

// convertedStream is text.stream for a converted file.
func (s *fileSource) convertedStream(ctx context.Context, f file, from int64) (*stream, error) {
	text, err := s.convert(ctx, f)
	if err != nil {
		return nil, err
	}
	if from > int64(len(text)) {
		return nil, fmt.Errorf("%w: %s has lost rows", source.ErrChanged, f.Path)
	}
	r := io.NopCloser(stall.From(ctx).Reader(bytes.NewReader(text[from:])))
	return &stream{ReadCloser: r, kept: r, begin: f.Size}, nil
}

// convertedEnd returns the end of a converted file's text, for detection.
func (s *fileSource) convertedEnd(ctx context.Context, f file) ([]byte, error) {
	text, err := s.convert(ctx, f)
	return text[max(0, len(text)-glanceBytes):], err
}
