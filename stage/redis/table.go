package redis

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// table implements upsert.Table.
type table struct {
	*store
	columns upsert.Columns
	members [][]byte // what precedes each value in a JSON object
	ignored []string // see Ignore

	// Reused by every batch.
	keys []string
	args []any
	text []byte
}

func (s *store) Table(_ context.Context, columns upsert.Columns) (upsert.Table, error) {
	t := &table{store: s, columns: columns}
	before := "{"
	for _, name := range columns.Values {
		t.members, before = append(t.members, append(jsontext.AppendString([]byte(before), name), ':')), ","
	}
	return t, nil
}

func (t *table) ExactKeys() bool { return true }

func (t *table) key(parts upsert.Tuple) string {
	key := append(make([]byte, 0, 128), t.settings.Table...)
	for _, part := range parts.All() {
		key = append(append(key, ':'), part...)
	}
	return string(key)
}

// object returns a row as JSON, which is valid until t.text is reset.
func (t *table) object(values upsert.Tuple) []byte {
	text, start := t.text, len(t.text)
	for i, value := range values.All() {
		text = append(append(text, t.members[i]...), value...)
		if value == nil {
			text = append(text, "null"...)
		}
	}
	t.text = append(text, '}')
	return t.text[start:]
}

// kind returns the Redis type of the keys.
func (s settings) kind() string {
	switch {
	case s.appends():
		return "stream"
	case s.asJSON():
		return "string"
	}
	return "hash"
}

func (t *table) Apply(ctx context.Context, b upsert.Batch) error {
	deletes, upserts := upsert.Split(b.Ops)
	kind := t.kind()
	t.keys, t.text = append(t.keys[:0], t.metadata), t.text[:0]
	t.args = scriptHeader(t.args[:0], b.Receipt, kind, t.ttl, len(deletes))
	for _, op := range deletes {
		t.keys = append(t.keys, t.key(op.Key))
	}
	for i, op := range upserts {
		if kind != "stream" || i == 0 {
			t.keys = append(t.keys, t.key(op.Key))
		}
		switch {
		case kind == "string":
			t.args = append(t.args, t.object(op.Values))
		case t.asJSON():
			t.args = append(t.args, 2, "json", t.object(op.Values))
		default:
			t.addFields(op.Values)
		}
	}
	return refuse(t.apply(ctx, t.keys, t.args))
}

func (t *table) addFields(values upsert.Tuple) {
	t.args = append(t.args, nil)
	start := len(t.args)
	for i, value := range values.All() {
		if value != nil {
			t.args = append(t.args, &t.columns.Values[i], value)
		}
	}
	t.args[start-1] = len(t.args) - start
}

func (t *table) Lookup(ctx context.Context, ops []upsert.Op, found func(int, upsert.Tuple, bool)) error {
	pipe := t.client.Pipeline()
	for _, op := range ops {
		if t.asJSON() {
			pipe.Get(ctx, t.key(op.Key))
		} else {
			pipe.HGetAll(ctx, t.key(op.Key))
		}
	}
	replies, err := pipe.Exec(ctx)
	if err != nil && err != redis.Nil && !replied(err, "WRONGTYPE") {
		return refuse(err)
	}
	for i, reply := range replies {
		hash, isHash := reply.(*redis.MapStringStringCmd)
		switch op, err := ops[i], reply.Err(); {
		case err == redis.Nil:
		case replied(err, "WRONGTYPE"):
			found(i, op.Key, false)
		case err != nil:
			return refuse(err)
		case !isHash:
			found(i, op.Key, t.sameObject(reply.(*redis.StringCmd).Val(), op.Values))
		case len(hash.Val()) > 0:
			found(i, op.Key, maps.Equal(without(hash.Val(), t.ignored), t.hash(op.Values)))
		}
	}
	return nil
}

// Ignore implements upsert.Ignorer.
func (t *table) Ignore(names []string) { t.ignored = names }

func without[V any](fields map[string]V, names []string) map[string]V {
	maps.DeleteFunc(fields, func(name string, _ V) bool { return slices.Contains(names, name) })
	return fields
}

func (t *table) sameObject(stored string, values upsert.Tuple) bool {
	t.text = t.text[:0]
	expected := t.object(values)
	if len(t.ignored) == 0 {
		return stored == string(expected)
	}
	var a, b map[string]json.RawMessage
	return json.Unmarshal([]byte(stored), &a) == nil && json.Unmarshal(expected, &b) == nil && reflect.DeepEqual(without(a, t.ignored), b)
}

func (t *table) hash(values upsert.Tuple) map[string]string {
	hash := map[string]string{}
	for i, value := range values.All() {
		if value != nil {
			hash[t.columns.Values[i]] = string(value)
		}
	}
	return hash
}

// Scan skips keys of another type or number of parts, such as customers:42:cart.
func (t *table) Scan(ctx context.Context, visit func(upsert.Tuple) error) (err error) {
	prefix := t.settings.Table + ":"
	keys := t.client.ScanType(ctx, 0, escapeGlob(prefix)+"*", scanCount, t.kind()).Iterator()
	for key := range keys.Vals(ctx) {
		if parts := bytes.Split([]byte(key)[len(prefix):], []byte(":")); len(parts) == len(t.columns.Key) {
			if err = visit(upsert.Tuple(nil).Append(parts...)); err != nil {
				break
			}
		}
	}
	return cmp.Or(err, refuse(keys.Err()))
}
