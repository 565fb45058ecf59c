package cassandra

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
	"golang.org/x/sync/errgroup"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// The limits of an unlogged batch, which never spans partitions.
const (
	groupRows  = 100
	groupBytes = 32 << 10
)

// table implements upsert.Table.
type table struct {
	*store
	key, values            []*column
	insert, delete, lookup string
}

func (s *store) Table(ctx context.Context, columns upsert.Columns) (upsert.Table, error) {
	all, err := s.columns(ctx, s.bareName)
	if err == nil {
		all, err = s.match(ctx, all, columns.All())
	}
	if err != nil {
		return nil, err
	}
	key := all[:len(columns.Key)]
	return &table{store: s, key: key, values: all[len(key):],
		insert: "INSERT INTO " + s.name + " (" + columnList(all) + ") VALUES (?" + strings.Repeat(", ?", len(all)-1) + ") USING TIMESTAMP ?",
		delete: "DELETE FROM " + s.name + " USING TIMESTAMP ?" + where(key, " = ?"),
		lookup: "SELECT " + columnList(all) + " FROM " + s.name + where(key, " = ?"),
	}, nil
}

// ExactKeys is false for decimals, because 1.5 and 1.50 are the same clustering key.
func (t *table) ExactKeys() bool {
	return !slices.ContainsFunc(t.key, func(c *column) bool { return c.info.Type() == gocql.TypeDecimal })
}

// Identify implements upsert.Identifier. A partition key is compared by its bytes.
func (t *table) Identify(_ context.Context, ops []upsert.Op) ([][]byte, error) {
	ids := make([][]byte, len(ops))
	for i, op := range ops {
		for j, value := range op.Key.All() {
			if !t.key[j].inPartitionKey() {
				value = canonical(t.key[j].info, value)
			}
			ids[i] = upsert.Tuple(ids[i]).Append(value)
		}
	}
	return ids, nil
}

// concurrently calls f with every index below n, and stops at the first error.
func (t *table) concurrently(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	var taken atomic.Int64
	for range min(n, t.concurrency) {
		workers.Go(func() (err error) {
			for i := int(taken.Add(1)); err == nil && i <= n; i = int(taken.Add(1)) {
				err = f(ctx, i-1)
			}
			return err
		})
	}
	return workers.Wait()
}

// Apply writes in any order, since the timestamps decide which write wins.
func (t *table) Apply(ctx context.Context, b upsert.Batch) error {
	groups := t.byPartition(b.Ops)
	err := t.concurrently(ctx, len(groups), func(ctx context.Context, i int) error {
		return request(ctx, func() error { return t.write(ctx, groups[i], b.Base) })
	})
	if err != nil {
		return err
	}
	return t.Swap(ctx, b.Receipt)
}

// byPartition groups operations that the server can apply as one mutation.
func (t *table) byPartition(ops []upsert.Op) (groups [][]upsert.Op) {
	if len(filter(t.key, (*column).inPartitionKey)) == len(t.key) {
		return slices.Collect(slices.Chunk(ops, 1))
	}
	latest := map[string]struct{ index, bytes int }{}
	var partition upsert.Tuple
	for _, op := range ops {
		partition = partition[:0]
		for i, value := range op.Key.All() {
			if t.key[i].inPartitionKey() {
				partition = partition.Append(value)
			}
		}
		size := len(op.Key) + len(op.Values)
		g, ok := latest[string(partition)]
		if g.bytes += size; !ok || g.bytes > groupBytes || len(groups[g.index]) == groupRows {
			g.index = len(groups)
			g.bytes = size
			groups = append(groups, nil)
		}
		latest[string(partition)], groups[g.index] = g, append(groups[g.index], op)
	}
	return groups
}

func (t *table) write(ctx context.Context, ops []upsert.Op, base int64) error {
	if len(ops) == 1 {
		statement, args := t.statement(ops[0], base)
		return t.session.Query(statement, args...).ExecContext(ctx)
	}
	batch := t.session.Batch(gocql.UnloggedBatch)
	for _, op := range ops {
		statement, args := t.statement(op, base)
		batch.Query(statement, args...)
	}
	return batch.ExecContext(ctx)
}

func (t *table) statement(op upsert.Op, base int64) (string, []any) {
	args := make([]any, 0, len(t.key)+len(t.values)+1)
	if op.Delete {
		return t.delete, bind(append(args, base+op.Seq), op.Key)
	}
	return t.insert, append(bind(bind(args, op.Key), op.Values), base+op.Seq)
}

func bind(args []any, values upsert.Tuple) []any {
	for _, value := range values.All() {
		args = append(args, raw(value))
	}
	return args
}

func (t *table) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	var mu sync.Mutex
	return t.concurrently(ctx, len(ops), func(ctx context.Context, i int) error {
		return visitRows(ctx, t.session.Query(t.lookup, bind(nil, ops[i].Key)...), func(row [][]byte) error {
			same := true
			for j, value := range ops[i].Values.All() {
				same = same && t.values[j].same(row[len(t.key)+j], value)
			}
			mu.Lock()
			defer mu.Unlock()
			found(i, upsert.Tuple(nil).Append(row[:len(t.key)]...), same)
			return nil
		})
	})
}

func (c *column) same(stored, encoded []byte) bool {
	if stored == nil && children(c.info) != nil && !strings.HasPrefix(c.declared, "frozen<") {
		switch c.info.(type) { // a value without cells is read as NULL
		case gocql.CollectionType:
			return len(encoded) <= 4
		case gocql.UDTTypeInfo:
			return bytes.Count(encoded, []byte{0xff}) == len(encoded)
		}
	}
	return (stored == nil) == (encoded == nil) && bytes.Equal(canonical(c.info, stored), canonical(c.info, encoded))
}

func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) error {
	q := t.session.Query("SELECT " + columnList(t.key) + " FROM " + t.name).PageSize(1000)
	return visitRows(ctx, q, func(row [][]byte) error {
		if slices.ContainsFunc(row, func(value []byte) bool { return value == nil }) {
			return nil // a partition with only static values
		}
		return visit(upsert.Tuple(nil).Append(row...))
	})
}
