package upsert

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"

	"github.com/clinkctl/clinkctl/internal/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// prefix describes the first rows of a run, which it has applied.
type prefix struct {
	Run    runstate.Token `json:"run,omitempty"`
	Rows   int64          `json:"rows,omitempty"`
	Digest string         `json:"digest,omitempty"` // "" if the spool could not be read
	Counts stage.Changes  `json:"counts,omitzero"`
}

// prefixRecord names the prefix of a series' retracted run. It is empty once a run has taken it over.
func prefixRecord(series string) string {
	sum := sha256.Sum256([]byte(series))
	return "retracted/" + hex.EncodeToString(sum[:16])
}

var errSuspended = fmt.Errorf("%w: the run is suspended", stage.ErrRejected)

// rows returns the number of rows before the receipt's position.
func (r *receipt) rows() int64 { return totalRows(r.files[:r.File]) + r.Row }

// Standing implements features.Retractor.
func (s *Sink) Standing(ctx context.Context, run runstate.Token) (features.Standing, error) {
	r, err := s.receipt(ctx, run)
	return features.Standing{Rows: r.rows(), Changed: r.rows() > 0 || r.Missing > 0, Atomic: s.cfg.Atomic,
		Complete: r.stored != nil && r.File == len(r.files), WasSuspended: r.Applied.Run != "", Suspended: r.Suspended, Retracted: r.Retracted}, err
}

// Suspend implements features.Retractor.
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
		if r.Suspended = true; r.Applied.Run == "" || r.Applied.Rows != r.rows() {
			r.Applied = prefix{Run: run, Rows: r.rows(), Counts: r.Changes}
			r.Applied.Digest, _ = s.digest(ctx, handles, r.rows()) // without it, no later run skips the rows
		}
		return s.swap(ctx, r.advance())
	})
	if err != nil && err != errUnclaimed {
		return err
	}
	return s.Release(ctx, run)
}

// digest hashes the columns and the first rows of a run, wherever its files end.
func (s *Sink) digest(ctx context.Context, handles []runstate.Handle, rows int64) (string, error) {
	_, columns, err := s.decode(handles[0])
	hash := sha256.New()
	hash.Write(marshal(columns))
	var size []byte
	for i := 0; i < len(handles) && rows > 0 && err == nil; i++ {
		err = s.read(ctx, handles[i], 0, func(record []byte) error {
			size = binary.AppendUvarint(size[:0], uint64(len(record)))
			hash.Write(size)
			hash.Write(record)
			if rows--; rows == 0 {
				return io.EOF
			}
			return nil
		})
	}
	if err != nil && err != io.EOF {
		return "", err
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

// Continue implements features.Retractor.
func (s *Sink) Continue(ctx context.Context, run runstate.Token) error {
	return untilSwapped(func() error {
		var c claim
		if _, err := s.load(ctx, ClaimRecord, &c); err != nil {
			return err
		}
		r, err := s.receipt(ctx, run)
		switch {
		case err != nil || !r.Suspended:
			return err
		case r.Retracted || (s.keyed() || s.replaces()) && r.File < len(r.files) && c.Holder.Run != run:
			return errSuspended
		}
		r.Suspended = false
		return s.swap(ctx, r.advance())
	})
}

// Retract implements features.Retractor.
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

// Inherit implements features.Retractor.
func (s *Sink) Inherit(ctx context.Context, handles []runstate.Handle, series string, repeat bool) error {
	return untilSwapped(func() error {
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
		if err != nil || r.Suspended || r.File == len(r.files) && len(r.files) > 0 {
			return err
		}
		if r.rows() == 0 && r.Missing == 0 && !repeat {
			if err := s.skipPrefix(ctx, &r, handles, p); err != nil {
				return err
			}
		}
		return s.swap(ctx, Swap{prefixRecord(series), old, marshal(prefix{})})
	})
}

// skipPrefix moves a new receipt past p if the table still has the effect of those rows. Otherwise
// upserts start from the first row, which converges.
func (s *Sink) skipPrefix(ctx context.Context, r *receipt, handles []runstate.Handle, p prefix) error {
	var c claim
	if _, err := s.load(ctx, ClaimRecord, &c); err != nil || s.keyed() && (c.Last.Run != p.Run || s.cfg.DeleteMissing) {
		return err
	}
	if table, ok := s.store.(stage.Populated); ok {
		var found bool
		err := s.guarded(ctx, func() (err error) { found, err = table.HasRows(ctx); return err })
		if !found && !errors.Is(err, stage.ErrUnverifiable) {
			return err
		}
	}
	digest, err := s.digest(ctx, handles, p.Rows)
	if err != nil || digest != p.Digest && s.keyed() {
		return err
	}
	if digest != p.Digest {
		return fmt.Errorf("run %s has appended %d rows of this export, and %w", p.Run, p.Rows, features.ErrOtherRows)
	}
	for r.Row = p.Rows; r.Row > r.files[r.File].Rows; r.File++ { // the last step is left to PublishAll
		r.Row -= r.files[r.File].Rows
	}
	r.Changes, r.Applied = p.Counts, p
	r.Applied.Run = r.run
	return s.swap(ctx, r.advance())
}

// listFiles stores the list of a decided run's files, unless it exists.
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

func ignoreConflict(err error) error {
	if errors.Is(err, ErrConflict) {
		return nil
	}
	return err
}

// ReplaceNote implements features.NoteReplacer.
func (s *Sink) ReplaceNote(ctx context.Context, name string, old, new []byte) error {
	return ignoreConflict(s.swap(ctx, Swap{name, old, new}))
}
