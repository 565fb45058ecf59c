package sinks

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"sync"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/stage"
)

// LastNote returns the last of some notes that are numbered from 1 without gaps, or 0 if there is none.
// It does a doubling search from hint, which may be wrong. After an error it returns the last that it saw.
func LastNote(ctx context.Context, at stage.Notes, name func(number int) string, hint int) (last int, data []byte, _ error) {
	hint = max(hint, 1)
	read := func(number int) ([]byte, error) { return at.Note(ctx, name(number)) }

	// The hint is usually right, which only the absence of the next note shows.
	readNext := sync.OnceValues(func() ([]byte, error) { return read(hint + 1) })
	if sink, ok := at.(stage.Sink); ok && features.CanOverlap(sink) {
		var ahead sync.WaitGroup
		ahead.Go(func() { _, _ = readNext() })
		defer ahead.Wait()
	}

	absent := math.MaxInt // the lowest number known to be free
	for number, step := hint, 1; last+1 < absent; step *= 2 {
		var note []byte
		var err error
		if number == hint+1 {
			note, err = readNext()
		} else {
			note, err = read(number)
		}

		switch {
		case err == nil:
			last, data = number, note
		case errors.Is(err, fs.ErrNotExist):
			absent = number
		default:
			return last, data, err
		}
		number = last + step
		if absent < math.MaxInt {
			number = (last + absent) / 2
		}
	}
	return last, data, nil
}
