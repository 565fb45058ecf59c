package files

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/internal/stall"
	"github.com/clinkctl/clinkctl/internal/textinput"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// conversions keeps a source from fetching a whole file each time that it opens its text.
type conversions struct {
	converter textinput.Converter
	byPath    textinput.Cache
}

// forget drops the text of a file that may have changed. c may be nil.
func (c *conversions) forget(path string) {
	if c != nil {
		c.byPath.Delete(path)
	}
}

func (s *fileSource) convert(ctx context.Context, f file) ([]byte, error) {
	return s.converted.byPath.Get(f.Path, func() ([]byte, error) {
		r, err := s.openPeeked(ctx, f, 0)
		if err != nil {
			return nil, err
		}
		text, err := s.converted.converter.Convert(ctx, stall.From(ctx).Reader(r), f.Size)
		if err = errors.Join(err, r.Close()); err != nil {
			return nil, s.inFile(f.Path, err)
		}
		return text, nil
	})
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
	return &stream{ReadCloser: r, kept: r, unreported: f.Size}, nil
}

// convertedEnd returns the end of a converted file's text, for detection.
func (s *fileSource) convertedEnd(ctx context.Context, f file) ([]byte, error) {
	text, err := s.convert(ctx, f)
	return text[max(0, len(text)-glanceBytes):], err
}
