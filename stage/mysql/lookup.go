package mysql

import (
	"context"

	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// Lookup calls found for each of ops whose key exists. It passes the operation's index, the key as
// it is stored, and whether the row has the operation's values.
func (t *table) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	compare := func(i int, row [][]byte) {
		stored := row[len(t.key):]
		same := true
		for j, value := range ops[i].Values.All() {
			same = same && t.values[j].same(stored[j], value)
		}
		found(i, t.storedKey(row), same)
	}

	doubtful, err := t.readIdenticalKeys(ctx, ops, compare)
	if err != nil {
		return err
	}

	// Only the server can match another spelling of a key, such as "A" for "a". That takes a SELECT for
	// each key, and so many more round trips.
	var rest []upsert.Op
	for _, i := range doubtful {
		rest = append(rest, ops[i])
	}
	return t.send(ctx, nil, lookUpRows, rest, func(first int, row [][]byte) {
		position := first + integer(string(row[0]))
		compare(doubtful[position], row[1:])
	})
}

// readIdenticalKeys visits the row of each of ops whose key is stored with the same bytes. It returns
// the indexes of the other operations, unless their keys are certainly absent.
func (t *table) readIdenticalKeys(ctx context.Context, ops []upsert.Op, visit func(i int, row [][]byte)) (doubtful []int, _ error) {
	unmatched := make(map[string][]int, len(ops))
	for i, op := range ops {
		unmatched[string(op.Key)] = append(unmatched[string(op.Key)], i)
	}

	mayHaveOtherSpellings := !t.ExactKeys()
	err := t.send(ctx, nil, readRows, ops, func(_ int, row [][]byte) {
		key := string(t.storedKey(row))
		if unmatched[key] == nil {
			mayHaveOtherSpellings = true
		}

		for _, i := range unmatched[key] {
			visit(i, row)
		}
		delete(unmatched, key)
	})
	if err != nil || !mayHaveOtherSpellings {
		return nil, err
	}

	for i, op := range ops {
		if unmatched[string(op.Key)] != nil {
			doubtful = append(doubtful, i)
		}
	}
	return doubtful, nil
}
