package sqldb

import (
	"cmp"
	"context"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"
)

// chunkBytes is the size from which a query hands its rows over.
const chunkBytes = 128 << 10

// ReadMerged runs a query for each of some conditions, and returns the rows of all. If db has too few
// connections, its Read must wait for one.
//
// It runs the queries one after another for as long as one connection is fast enough, because rows in
// storage order are often in key order too, which a destination indexes much faster. Otherwise it
// runs the remaining ones concurrently, and their rows are mixed.
func ReadMerged(ctx context.Context, db Database, r Relation, conditions []string, fields []Field) Rows {
	ctx, cancel := context.WithCancel(ctx)
	m := &mergedRows{cancel: cancel, filled: make(chan *chunk, len(conditions)), current: &chunk{}}
	m.spares.New = func() any { return &chunk{} }

	go func() {
		queries, ctx := errgroup.WithContext(ctx)
		isSlow := false
		for _, condition := range conditions {
			ended := make(chan struct{})
			queries.Go(func() error {
				defer close(ended)
				return m.query(ctx, db, r.Where(condition), fields)
			})
			isSlow = isSlow || m.speed.provesSlow(ended)
		}

		m.err = cmp.Or(queries.Wait(), io.EOF)
		close(m.filled)
	}()
	return m
}

// mergedRows implements Rows for ReadMerged.
type mergedRows struct {
	cancel context.CancelFunc
	filled chan *chunk // closed once all queries have ended
	err    error       // how they have ended; set before filled is closed
	spares sync.Pool
	speed  speedMeter

	current  *chunk
	returned int // the number of its rows that Append has returned
	offset   int // where the next one starts
}

// chunk holds consecutive rows of one query.
type chunk struct {
	data []byte
	ends []int // the offset at which each row ends
}

// fill replaces the chunk's rows with the next ones. It may have some even if it returns io.EOF.
func (c *chunk) fill(rows Rows) (err error) {
	c.data = c.data[:0]
	c.ends = c.ends[:0]

	for len(c.data)+len(c.ends) < chunkBytes { // rows without columns must fill it too
		c.data, err = rows.Append(c.data)
		if err != nil {
			return err
		}
		c.ends = append(c.ends, len(c.data))
	}
	return nil
}

// query sends the rows of one relation to m.filled, and then frees its connection for another query.
func (m *mergedRows) query(ctx context.Context, db Database, r Relation, fields []Field) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	m.speed.beginWait()
	rows, err := db.Read(ctx, r, fields)
	m.speed.endWait(0, 0)
	if err != nil {
		cancel()
		return err
	}
	defer rows.Close()
	defer cancel() // Close requires it

	for err != io.EOF {
		c := m.spares.Get().(*chunk)
		m.speed.beginWait()
		err = c.fill(rows)
		m.speed.endWait(len(c.ends), len(c.data))
		if err != nil && err != io.EOF {
			return err
		}

		select {
		case m.filled <- c:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Append implements Rows. It returns io.EOF only if every query has done so.
func (m *mergedRows) Append(data []byte) ([]byte, error) {
	for m.returned == len(m.current.ends) {
		next, isOpen := <-m.filled
		if !isOpen {
			return data, m.err
		}

		m.spares.Put(m.current)
		m.current = next
		m.returned = 0
		m.offset = 0
	}

	start := m.offset
	m.offset = m.current.ends[m.returned]
	m.returned++
	return append(data, m.current.data[start:m.offset]...), nil
}

// Close implements Rows. It waits until all queries have ended.
func (m *mergedRows) Close() {
	m.cancel()
	for range m.filled {
	}
}
