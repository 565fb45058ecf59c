package upsert

import (
	"cmp"
	"errors"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// TooLargeError is the stage.ErrRejected of a transaction that exceeds a limit of the server. Its
// message ends with the advice to raise that limit.
type TooLargeError struct{ Err error }

func (e *TooLargeError) Error() string { return e.Err.Error() }

func (e *TooLargeError) Unwrap() error { return e.Err }

// blameLargest turns a TooLargeError into a stage.ErrUnpublishable of the largest tables, whichever one
// has happened to reach the limit. It returns other errors, and nil, unchanged.
//
// The tables that it names have at least half of the bytes, so a job that postpones them needs only a
// few attempts to commit the others.
func blameLargest(tables []*mirrorTable, err error) error {
	tooLarge, ok := errors.AsType[*TooLargeError](err)
	if !ok {
		return err
	}
	refusal := cause.Tag(advice.Errorf("%w, or set %s to a quarter of it; a copy also needs %s",
		tooLarge, advice.Key("step_bytes"), advice.Value("commit", "checkpoint")), stage.ErrUnpublishable)

	var total int64
	for _, t := range tables {
		total += t.handle.Bytes
	}
	largestFirst := slices.SortedStableFunc(slices.Values(tables), func(a, b *mirrorTable) int {
		return cmp.Compare(b.handle.Bytes, a.handle.Bytes)
	})

	var errs []error
	var blamed int64
	for _, t := range largestFirst {
		errs = append(errs, t.blame(refusal))
		blamed += t.handle.Bytes
		if 2*blamed >= total {
			break
		}
	}
	return errors.Join(errs...)
}
