package files

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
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

func (s *fileSource) convert(ctx context.Context, f file) (textinput.Converted, error) {
	return s.converted.byPath.Get(f.Path, func() (textinput.Converted, error) {
		r, size, err := s.openWhole(ctx, f)
		if err != nil {
			return textinput.Converted{}, err
		}
		converted, err := s.converted.converter.Convert(ctx, stall.From(ctx).Reader(r), size, s.plan.TempDir())
		if err = errors.Join(err, r.Close()); err != nil {
			return textinput.Converted{}, s.inFile(f.Path, err)
		}
		return converted, nil
	})
}

// convertedStream is text.stream for a converted file.
func (s *fileSource) convertedStream(ctx context.Context, f file, from int64) (*stream, error) {
	converted, err := s.convert(ctx, f)
	if err != nil {
		return nil, err
	}
	if from > converted.Text.Size() {
		return nil, fmt.Errorf("%w: %s has lost rows", source.ErrChanged, f.Path)
	}
	if from > int64(f.Head) && converted.Revised && !f.Revised {
		return nil, fmt.Errorf("%w: the run began with a release that read merged cells or times in UTC differently in %s", source.ErrChanged, f.Path)
	}
	r := io.NopCloser(stall.From(ctx).Reader(converted.Text.From(from)))
	return &stream{ReadCloser: r, kept: r, unreported: f.Size}, nil
}

// describeConverted completes the sample of a converted file.
func (s *fileSource) describeConverted(ctx context.Context, f file, sample *textinput.Sample) error {
	converted, err := s.convert(ctx, f)
	if err != nil {
		return err
	}

	sample.TotalsLine = converted.TotalsLine
	sample.End, err = io.ReadAll(converted.Text.From(max(0, converted.Text.Size()-sampleBytes)))
	return err
}

// addFormats tells a sampler about the cell formats of the file that it reads next, if that is converted.
func (s *fileSource) addFormats(ctx context.Context, f file, sampler format.Sampler) error {
	cells, ok := sampler.(interface{ UsePlaces([]int) })
	if !ok || s.converted == nil {
		return nil
	}
	converted, err := s.convert(ctx, f)
	cells.UsePlaces(converted.Places)
	return err
}

// addConversionWarnings adds those of a converted file to the warnings of detection.
func (s *fileSource) addConversionWarnings(ctx context.Context, f *file) error {
	if s.converted == nil {
		return nil
	}
	converted, err := s.convert(ctx, *f)
	f.warnings = append(f.warnings, converted.Warnings...)
	f.Revised = converted.Revised
	return err
}
