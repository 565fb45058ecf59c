package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/batch"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// newRecord is a metadata record that is to be created.
type newRecord struct {
	recordKey
	data []byte
}

// size returns about how many bytes the record adds to an INSERT.
func (r newRecord) size() int {
	const punctuation = 17
	return 2*(len(r.target)+len(r.name)+len(r.data)) + punctuation
}

// insert returns the statement that creates all of some records, in their order, or none.
func (t recordTable) insert(records ...newRecord) string {
	return "INSERT INTO " + t.name + " (data, target, name) VALUES " + upsert.Join(records, ", ", func(_ int, r newRecord) string {
		return "(" + bytesLiteral(r.data) + ", " + bytesLiteral(r.target) + ", " + bytesLiteral(r.name) + ")"
	})
}

// Swap writes a metadata record if it still has the value swap.Old, or does not exist if that is
// nil. Otherwise it returns upsert.ErrConflict.
func (s *store) Swap(ctx context.Context, swap upsert.Swap) error {
	// A literal is twice as long as its value, so a large record is sent alone, as a parameter.
	if 2*(len(swap.Old)+len(swap.New)) > s.scriptBytes() {
		defer s.request(ctx)()
		return s.swapOn(ctx, s.db, swap)
	}

	key := recordKey{s.bareName, swap.Name}
	if swap.Old == nil {
		records := s.recordTable()
		_, err := batch.Do(ctx, records, newRecord{key, swap.New}, records.create)
		if errorNumber(err) == duplicateKey {
			return upsert.ErrConflict
		}
		return err
	}

	update := "UPDATE " + s.metadata + " SET data = " + bytesLiteral(swap.New) +
		" WHERE target = " + bytesLiteral(key.target) + " AND " + nameIs(key.name) + " AND data = " + bytesLiteral(swap.Old)
	changed, err := s.ask(ctx, writeStep(update))
	if err == nil && changed.Value() != "1" {
		return upsert.ErrConflict
	}
	return err
}

// writeStep returns a step that runs a statement, and returns how many rows that has changed.
func writeStep(statement string) step {
	return step{sql: statement + "; SELECT ROW_COUNT()", unshared: true}
}

// create is the batch.Sender that inserts records. One statement for all needs only one flush of the
// server's log. If a record exists or is locked, each gets a statement of its own instead.
func (t recordTable) create(ctx context.Context, records []newRecord) []answer {
	size := 0
	for _, r := range records {
		size += r.size()
	}
	if size > t.pool.scriptBytes() && len(records) > 1 {
		return batch.InHalves(ctx, records, t.create)
	}

	// Processes that insert the same records lock them in the same order.
	sorted := slices.SortedFunc(slices.Values(records), func(a, b newRecord) int {
		return cmp.Or(strings.Compare(a.target, b.target), strings.Compare(a.name, b.name))
	})
	err := t.pool.exec(ctx, t.insert(sorted...))

	// These errors also prove that the statement has had no effect.
	mayConcernOne := slices.Contains([]uint16{duplicateKey, lockWaitTimeout, deadlock}, errorNumber(err))
	if !mayConcernOne || len(records) == 1 {
		return batch.Failed[dbconn.Result](len(records), err)
	}

	steps := make([]step, len(records))
	for i, r := range records {
		steps[i] = writeStep(t.insert(r))
	}
	return t.pool.runSteps(ctx, steps)
}

// leadingRecords returns as many of the first records as one INSERT can create, and their table.
func leadingRecords(records []upsert.NewRecord) (table recordTable, leading []newRecord) {
	table = records[0].Store.(*store).recordTable()
	size := 0
	for _, r := range records {
		s := r.Store.(*store)
		record := newRecord{recordKey{s.bareName, r.Name}, r.Data}

		size += record.size()
		isFull := size > table.pool.scriptBytes() && len(leading) > 0
		if isFull || s.metadata != table.name {
			break
		}
		leading = append(leading, record)
	}
	return table, leading
}

// swapOn performs a Swap in the given session, which may be a transaction.
func (s *store) swapOn(ctx context.Context, on session, swap upsert.Swap) error {
	if len(swap.New)+packetOverhead > s.maxPacket {
		return fmt.Errorf("%s has %d bytes; raise the server's max_allowed_packet, or use fewer checkpoints", swap.Name, len(swap.New))
	}

	if swap.Old != nil {
		return swapped(on.ExecContext(ctx, s.updateRecord(), swap.New, s.bareName, swap.Name, swap.Old))
	}
	return swapped(on.ExecContext(ctx, s.insertRecord(), swap.New, s.bareName, swap.Name))
}

// swapped interprets the outcome of a swap's statement. It returns upsert.ErrConflict if the UPDATE
// matched no record, or the INSERT found one already there.
func swapped(result sql.Result, err error) error {
	var rows int64
	if err == nil {
		rows, err = result.RowsAffected()
	}

	matchedNothing := err == nil && rows == 0
	if matchedNothing || errorNumber(err) == duplicateKey {
		return upsert.ErrConflict
	}
	return dbconn.Classify(err)
}
