package upsert

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Counter is a Store that can count its rows.
type Counter interface {
	// Count returns stage.ErrUnverifiable if the user may not read the table.
	Count(ctx context.Context) (int64, error)
}

// prefix describes the first rows of a run, which it has applied.
type prefix struct {
	Run    runstate.Token `json:"run,omitempty"`
	Rows   int64          `json:"rows,omitempty"`
	Counts stage.Changes  `json:"counts,omitzero"`
	// Digests has a running digest at the end of each of at most maxBlocks equal blocks of the rows. It
	// is empty if the spool could not be read.
	Digests  string `json:"digests,omitempty"`
	LastMove int64  `json:"last_move,omitempty"` // the last row that may have changed a key
	Table    int64  `json:"table,omitempty"`     // the rows of an appended table, if they could be counted
}

const (
	maxBlocks    = 256
	digestDigits = 16
)

func (p prefix) blockRows() int64 { return (p.Rows + maxBlocks - 1) / maxBlocks }

// prefixRecord names the prefix of a series' retracted run. It is empty once a run has taken it over.
func prefixRecord(series string) string {
	sum := sha256.Sum256([]byte(series))
	return "retracted/" + hex.EncodeToString(sum[:16])
}

// readFirst visits the first rows of a run, wherever its files end.
func (s *Sink) readFirst(
	ctx context.Context, handles []runstate.Handle, rows int64, visit func(seq int64, record []byte) error,
) (err error) {
	var seq int64
	for i := 0; i < len(handles) && seq < rows && err == nil; i++ {
		err = s.read(ctx, handles[i], 0, func(record []byte) error {
			seq++
			if seq > rows {
				return io.EOF
			}
			return visit(seq, record)
		})
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// describe sets Digests and LastMove from the first p.Rows rows of handles. It returns the ends of the
// blocks that are inside no update pair.
func (s *Sink) describe(ctx context.Context, handles []runstate.Handle, p *prefix) (ends []int64, err error) {
	_, columns, err := s.decode(handles[0])
	if err != nil {
		return nil, err
	}
	hash := sha256.New()
	hash.Write(marshal(columns))
	var digests, size, before []byte // before is the key of the previous row, if that is an update_before
	p.Digests, p.LastMove = "", 0
	err = s.readFirst(ctx, handles, p.Rows, func(seq int64, record []byte) error {
		kind, key := kindOf(record, true), decodeOp(record).Key
		if kind == afterRow && len(before) > 0 && !bytes.Equal(before, key) {
			p.LastMove = seq
		}
		before = before[:0]
		if kind == beforeRow {
			before = append(before, key...)
		}
		size = binary.AppendUvarint(size[:0], uint64(len(record)))
		hash.Write(size)
		hash.Write(record)
		if seq%p.blockRows() == 0 || seq == p.Rows {
			digests = hex.AppendEncode(digests, hash.Sum(nil)[:digestDigits/2])
			if kind != beforeRow || seq == p.Rows {
				ends = append(ends, seq)
			}
		}
		return nil
	})
	if err == nil {
		p.Digests = string(digests)
	}
	return ends, err
}

// sharedRows returns how many of the first rows of handles are certainly those of p.
func (s *Sink) sharedRows(ctx context.Context, handles []runstate.Handle, p prefix) (rows int64, _ error) {
	ours := p
	ends, err := s.describe(ctx, handles, &ours)
	for _, end := range ends {
		blocks := (end + p.blockRows() - 1) / p.blockRows()
		n := int(blocks) * digestDigits
		if n <= min(len(p.Digests), len(ours.Digests)) && p.Digests[:n] == ours.Digests[:n] {
			rows = end
		}
	}
	return rows, err
}

// skippable returns how many of a run's first rows need not be applied after p.
func (s *Sink) skippable(ctx context.Context, handles []runstate.Handle, p prefix) (int64, error) {
	if table, ok := s.store.(stage.Populated); ok {
		var found bool
		err := s.guarded(ctx, func() (err error) {
			found, err = table.HasRows(ctx)
			return err
		})
		if !found && !errors.Is(err, stage.ErrUnverifiable) {
			return 0, err
		}
	}
	rows, err := s.sharedRows(ctx, handles, p)
	switch {
	case err != nil:
		return 0, err
	case s.keyed():
		return s.skippableChanges(ctx, handles, p, rows)
	case rows < p.Rows:
		return 0, otherRows("run %s has appended %d rows of this export, which are no longer the first rows of the source. "+
			"Restore them there and repeat the command, or delete them from the table", p.Run, p.Rows)
	}
	if now, err := s.count(ctx); err != nil || now < 0 || now >= p.Table {
		return rows, err
	}
	return 0, otherRows("run %s has appended %d rows of this export, but rows have been deleted from the table since. Delete the rest of those %[2]d", p.Run, p.Rows)
}

// skippableChanges lets upserts and deletes be applied again, which converges. A change of a key does not.
func (s *Sink) skippableChanges(ctx context.Context, handles []runstate.Handle, p prefix, rows int64) (int64, error) {
	intact := false
	err := s.guarded(ctx, func() (err error) {
		intact, err = s.tableShows(ctx, handles, rows, p.Rows)
		return err
	})
	if !intact || s.cfg.DeleteMissing { // which deletes only before the first row
		rows = 0
	}
	if err == nil && rows < p.LastMove {
		err = otherRows("run %s has changed keys in its first %d rows, and the source or the table has changed there since; applying them again could overwrite or delete other rows. "+
			"Restore those rows and make the correction after them, or restore the table to its state before that run", p.Run, p.LastMove)
	}
	return rows, err
}

// tableShows reports whether the table has the result of a run's first rows, apart from the keys that
// the rows up to horizon change again.
func (s *Sink) tableShows(ctx context.Context, handles []runstate.Handle, rows, horizon int64) (bool, error) {
	table, err := s.table(ctx, handles)
	if err != nil || rows == 0 {
		return false, err
	}
	defer release(table)
	last := s.newNetter()
	defer last.close()
	err = s.readFirst(ctx, handles, horizon, func(seq int64, record []byte) error {
		op := decodeOp(record)
		if seq > rows || kindOf(record, true) == beforeRow { // nothing is expected of this key
			op = Op{Key: op.Key, Values: Tuple(unknown)}
		}
		return last.put(op)
	})
	intact := true
	var b buffer
	check := func() error {
		defer b.reset()
		if len(b.ops) == 0 {
			return nil
		}
		return lookUp(ctx, table, b.ops, func(result Op) error {
			found := string(result.Values)
			switch {
			case s.cfg.VersionColumn != "":
				intact = intact && (result.Delete || found != absent)
			case result.Delete:
				intact = intact && found == absent
			default:
				intact = intact && found == equal
			}
			return nil
		})
	}
	if err == nil {
		err = last.drain(ctx, func(op Op) error {
			if !slices.Equal(op.Values, Tuple(unknown)) {
				b.add(op)
			}
			if s.full(&b) {
				return check()
			}
			return nil
		})
	}
	if err == nil {
		err = check()
	}
	return intact, err
}

// unknown is no valid Tuple, since it ends inside a length.
const unknown = "\x80"

// count returns the number of rows in the table, or -1.
func (s *Sink) count(ctx context.Context) (rows int64, err error) {
	counter, ok := s.store.(Counter)
	if !ok {
		return -1, nil
	}
	err = s.guarded(ctx, func() (err error) {
		rows, err = counter.Count(ctx)
		return err
	})
	if errors.Is(err, stage.ErrUnverifiable) {
		return -1, nil
	}
	return rows, err
}

func otherRows(text string, args ...any) error {
	return fmt.Errorf("%s%.0w", fmt.Sprintf(text, args...), features.ErrOtherRows)
}
