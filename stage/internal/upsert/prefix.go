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

	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/message/loading"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Counter is a Store that can count its rows.
type Counter interface {
	// Count returns stage.ErrUnverifiable if the user may not read the table.
	Count(ctx context.Context) (int64, error)
}

// prefix describes the first rows of a run, which it had applied when it was stopped, as by a
// rejected row. If the run is retracted (given up), those rows stay in the table, and the run that
// repeats the export uses the prefix to skip them.
type prefix struct {
	Run    runstate.Token `json:"run,omitempty"`
	Rows   int64          `json:"rows,omitempty"`
	Counts stage.Changes  `json:"counts,omitzero"`

	// The rows are divided into at most maxBlocks equal blocks. For each block, Digests has a digest
	// of all rows up to its end. It is empty if the spool files could not be read.
	Digests  string `json:"digests,omitempty"`
	LastMove int64  `json:"last_move,omitempty"` // the last row that may have changed a key
	Table    int64  `json:"table,omitempty"`     // the row count of an appended table, if it could be counted
}

const (
	maxBlocks    = 256
	digestDigits = 16 // hexadecimal digits per block in prefix.Digests
)

// blockRows returns the number of rows per block. The last block may have fewer.
func (p prefix) blockRows() int64 { return (p.Rows + maxBlocks - 1) / maxBlocks }

// prefixRecord names the metadata record with the prefix of a retracted run. series identifies the
// runs that repeat its export. The record is emptied once one of them has taken it over.
func prefixRecord(series string) string {
	sum := sha256.Sum256([]byte(series))
	return "retracted/" + hex.EncodeToString(sum[:16])
}

// readFirst visits a run's records up to the given number of rows, across its files. seq counts them
// from 1.
func (s *Sink) readFirst(
	ctx context.Context, handles []runstate.Handle, rows int64, visit func(seq int64, record []byte) error,
) (err error) {
	var seq int64
	for i := 0; i < len(handles) && seq < rows && err == nil; i++ {
		err = s.read(loading.Uncounted(ctx), handles[i], 0, func(record []byte) error {
			seq++
			if seq > rows {
				return io.EOF // stops the reading
			}
			return visit(seq, record)
		})
	}

	if err == io.EOF {
		return nil
	}
	return err
}

// describe sets p.Digests and p.LastMove from the first p.Rows rows of handles. It returns the row
// numbers up to which a run may skip: the end of the prefix, and the ends of the other blocks that
// do not split an update pair.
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

// sharedRows returns how many of the first rows of handles are certainly those of p. It compares the
// digests of whole blocks.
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

// skippable returns how many of a run's first rows need not be applied, because the retracted run of
// p has applied them. It returns features.ErrOtherRows if applying the rest would be unsafe.
func (s *Sink) skippable(ctx context.Context, handles []runstate.Handle, p prefix) (int64, error) {
	// If the table has been emptied since, all rows are applied again.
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

	// Appended rows cannot be looked up. Assume that they are still there unless the table has
	// shrunk.
	if now, err := s.count(ctx); err != nil || now < 0 || now >= p.Table {
		return rows, err
	}
	return 0, otherRows("run %s has appended %d rows of this export, but rows have been deleted from the table since. Delete the rest of those %[2]d", p.Run, p.Rows)
}

// skippableChanges returns how many rows an upsert can skip, where rows is the number of its first
// rows that equal those of p. It skips all of these if the table still has their result and
// delete_missing is off, and otherwise none. Applying upserts and deletes again is harmless.
// Repeating a change of a key is not, so that is an error.
func (s *Sink) skippableChanges(ctx context.Context, handles []runstate.Handle, p prefix, rows int64) (int64, error) {
	intact := false
	err := s.guarded(ctx, func() (err error) {
		intact, err = s.tableShows(ctx, handles, rows, p.Rows)
		return err
	})

	// delete_missing deletes only before the first row, so such a run must start there.
	if !intact || s.cfg.DeleteMissing {
		rows = 0
	}

	if err == nil && rows < p.LastMove {
		err = otherRows("run %s has changed keys in its first %d rows, and the source or the table has changed there since; applying them again could overwrite or delete other rows. "+
			"Restore those rows and make the correction after them, or restore the table to its state before that run", p.Run, p.LastMove)
	}
	return rows, err
}

// tableShows reports whether the table has the result of a run's first rows. It ignores the keys
// that later rows, up to the row number horizon, change again. It returns false if rows is 0.
func (s *Sink) tableShows(ctx context.Context, handles []runstate.Handle, rows, horizon int64) (bool, error) {
	table, err := s.table(ctx, handles)
	if err != nil || rows == 0 {
		return false, err
	}
	defer release(table)

	// Find the last operation of each key.
	last := s.newNetter()
	defer last.close()
	err = s.readFirst(ctx, handles, horizon, func(seq int64, record []byte) error {
		op := decodeOp(record)
		if seq > rows || kindOf(record, true) == beforeRow { // nothing is expected of this key
			op = Op{Key: op.Key, Values: Tuple(unknown)}
		}
		return last.put(op)
	})

	// Look those operations up in the table, a batch at a time.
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
				// With versions, the table may rightly have kept a newer row.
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

// unknown replaces the values of a key of which tableShows expects nothing. It cannot be mistaken
// for real values: it is not a valid Tuple, since it ends inside a length.
const unknown = "\x80"

// count returns the number of rows in the table, or -1 if the store cannot count them or the user
// may not read them.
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

// otherRows returns a features.ErrOtherRows whose message is only the formatted text.
func otherRows(text string, args ...any) error {
	return cause.Tag(fmt.Errorf(text, args...), features.ErrOtherRows)
}
