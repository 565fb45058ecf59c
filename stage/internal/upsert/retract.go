package upsert

import (
	"context"
	"errors"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// A server can reject a row after the run has decided to commit. The run is then suspended: its
// receipt, the metadata record of its progress, stops every writer. Later it is either continued or
// retracted, which gives it up for good. The rows that it has applied, its prefix, stay in the
// table. They are recorded under a series, a name shared with the runs that repeat the export, so
// that the next of those can skip them.

var errSuspended = fmt.Errorf("%w: the run is suspended", stage.ErrRejected)

// rows returns the number of rows before the receipt's position.
func (r *receipt) rows() int64 { return totalRows(r.files[:r.File]) + r.Row }

// Standing implements features.Retractor. It reports the progress in the run's receipt.
func (s *Sink) Standing(ctx context.Context, run runstate.Token) (features.Standing, error) {
	r, err := s.receipt(ctx, run)
	return s.standingOf(r), err
}

func (s *Sink) standingOf(r receipt) features.Standing {
	return features.Standing{
		Rows:         r.rows(),
		Missing:      r.Missing,
		Atomic:       s.cfg.Atomic,
		Complete:     r.stored != nil && r.File == len(r.files),
		WasSuspended: r.Applied.Run != "",
		Suspended:    r.Suspended,
		Retracted:    r.Retracted,
	}
}

// Suspend implements features.Retractor. It stops the run, describes the applied rows in its
// receipt, and releases its claim, so that other runs can write to the table.
func (s *Sink) Suspend(ctx context.Context, handles []runstate.Handle) error {
	run, err := s.listFiles(ctx, handles)
	if err != nil {
		return err
	}

	err = untilSwapped(func() error {
		r, err := s.openReceipt(ctx, run)
		if err != nil || r.Suspended {
			return err
		}
		r.Suspended = true

		// The description from an earlier suspension still holds if no row has been applied since.
		if r.Applied.Run == "" || r.Applied.Rows != r.rows() {
			r.Applied = prefix{Run: run, Rows: r.rows(), Counts: r.Changes}

			// Neither failure matters. Without the digests, no later run skips the rows, and the
			// table's row count only adds a check.
			_, _ = s.describe(ctx, handles, &r.Applied)
			if !s.keyed() && r.rows() > 0 {
				r.Applied.Table, _ = s.count(ctx)
			}
		}
		return s.swap(ctx, r.advance())
	})
	if err != nil && err != errUnclaimed {
		return err
	}

	return s.Release(ctx, run)
}

// Continue implements features.Retractor. It ends a suspension, unless the run is retracted or lacks
// the claim on the table that it needs for its remaining rows.
func (s *Sink) Continue(ctx context.Context, run runstate.Token) error {
	return untilSwapped(func() error {
		var c claim
		if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
			return err
		}
		r, err := s.receipt(ctx, run)
		if err != nil || !r.Suspended {
			return err
		}

		needsClaim := (s.keyed() || s.replaces()) && r.File < len(r.files)
		lacksClaim := needsClaim && c.Holder.Run != run
		if r.Retracted || lacksClaim {
			return errSuspended
		}

		r.Suspended = false
		return s.swap(ctx, r.advance())
	})
}

// Finalize implements features.Retractor. Another process may have continued the run, and suspended it
// again, since the caller read its standing.
func (s *Sink) Finalize(ctx context.Context, run runstate.Token, allowed func(features.Standing) bool) error {
	return untilSwapped(func() error {
		r, err := s.receipt(ctx, run)
		if err != nil || r.Retracted {
			return err
		}
		if !r.Suspended || !allowed(s.standingOf(r)) {
			return fmt.Errorf("%w: another process is applying run %s", stage.ErrBusy, run)
		}

		r.Retracted = true
		return s.swap(ctx, r.advance())
	})
}

// Retract implements features.Retractor. It makes a suspension final, and then stores the run's
// prefix for the next run of the series. Another call finishes an interrupted one.
func (s *Sink) Retract(ctx context.Context, run runstate.Token, series string) error {
	return untilSwapped(func() error {
		r, err := s.receipt(ctx, run)
		switch {
		case err != nil || r.PrefixStored:
			return err
		case !r.Suspended:
			return fmt.Errorf("%w: another process is applying run %s", stage.ErrBusy, run)
		case !r.Retracted:
			r.Retracted = true
			if err := s.swap(ctx, r.advance()); err != nil {
				return err
			}
		}

		if r.Applied.Rows > 0 {
			var earlier prefix
			old, err := s.load(ctx, prefixRecord(series), &earlier)
			if err == nil && earlier != r.Applied {
				err = s.swap(ctx, Swap{prefixRecord(series), old, marshal(r.Applied)})
			}
			if err != nil {
				return err
			}
		}

		r.PrefixStored = true // so that a late process does not record the prefix again
		return s.swap(ctx, r.advance())
	})
}

// Inherit implements features.Retractor. If a retracted run of the series has left a prefix, it
// moves the new run's receipt past the rows that need not be applied again, and empties the prefix
// record. With repeat, it skips no rows.
func (s *Sink) Inherit(ctx context.Context, handles []runstate.Handle, series string, repeat bool) (skipped int64, err error) {
	err = untilSwapped(func() error {
		var p prefix
		old, err := s.load(ctx, prefixRecord(series), &p)
		if err != nil || p.Rows == 0 {
			return err
		}

		run, err := s.listFiles(ctx, handles)
		if err != nil {
			return err
		}
		r, err := s.openReceipt(ctx, run)
		complete := len(r.files) > 0 && r.File == len(r.files)
		if err != nil || r.Suspended || complete {
			return err
		}

		// Only a run that has not changed the table yet can skip rows.
		if r.rows() == 0 && r.Missing == 0 && !repeat {
			if skipped, err = s.skippable(ctx, handles, p); err == nil && skipped > 0 {
				err = s.skip(ctx, &r, p, skipped)
			}
			if err != nil {
				return err
			}
		}

		return s.swap(ctx, Swap{prefixRecord(series), old, marshal(prefix{})})
	})
	return skipped, err
}

// skip moves a new receipt past the given number of rows, which the prefix p has applied, and stores
// it. Even if those are all rows, the position stays in the last file, so that PublishAll takes the
// last step.
func (s *Sink) skip(ctx context.Context, r *receipt, p prefix, rows int64) error {
	for r.Row = rows; r.Row > r.files[r.File].Rows; r.File++ {
		r.Row -= r.files[r.File].Rows
	}

	// This makes Standing report WasSuspended.
	r.Applied = prefix{Run: r.run}

	// Counts are known only for the whole prefix. The rows of a part of it count as netted.
	if rows == p.Rows {
		r.Changes = p.Counts
	} else {
		r.Netted += rows
	}
	return s.swap(ctx, r.advance())
}

// listFiles stores the list of a run's files as a metadata record, unless that exists, and returns
// the run's ID. handles must not be empty.
func (s *Sink) listFiles(ctx context.Context, handles []runstate.Handle) (runstate.Token, error) {
	run, _, err := s.decode(handles[0])
	var files []File
	for _, h := range handles {
		files = append(files, fileOf(h))
	}

	if err == nil {
		err = s.swap(ctx, Swap{Name: filesRecord(run), New: marshal(files)})
	}
	return run, ignoreConflict(err)
}

// ignoreConflict returns nil for ErrConflict, for a swap that may lose to another process.
func ignoreConflict(err error) error {
	if errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}

// ReplaceNote implements features.NoteReplacer. It stores new only if the note still equals old.
func (s *Sink) ReplaceNote(ctx context.Context, name string, old, new []byte) error {
	return ignoreConflict(s.swap(ctx, Swap{name, old, new}))
}
