package logtest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/changerows"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A table is stored much like PostgreSQL's. Each row has a page to itself, an update moves it to a new
// page, and only a rewrite closes the gaps.

// PageBytes is the stored size of each row.
const PageBytes = 1000

// LargeValue is the length from which the log omits a value that an update has kept.
const LargeValue = 100

// pageColumn is the name by which a condition refers to a row's page.
const pageColumn = "ctid"

func (t *table) newPage() int {
	t.size++
	return t.size - 1
}

// Compact rewrites a table without changing its values, as VACUUM FULL does.
func Compact() Alteration {
	return func(db *Database, t *table) {
		t.storage = db.nextID()
		t.size = 0
		for i := range t.pages {
			t.pages[i] = t.newPage()
		}
	}
}

// slicer implements changerows.Slicer and changerows.Rereader for a table of a snapshot.
type slicer struct{ *table }

// pageRange is what remains of a copy.
type pageRange struct{ Storage, Next, End int }

func (s slicer) Slice(_ context.Context, rest json.RawMessage, bytes int64) (slice changerows.Slice, err error) {
	var r pageRange
	if rest != nil {
		if err := json.Unmarshal(rest, &r); err != nil {
			return slice, err
		}
	}
	if rest == nil || r.Storage != s.storage {
		r = pageRange{Storage: s.storage, End: s.size}
	}

	from := r.Next
	r.Next = min(r.End, from+max(1, int(bytes/PageBytes)))
	slice.Bytes = int64(r.Next-from) * PageBytes
	slice.Left = int64(r.End-r.Next) * PageBytes
	slice.Restrict = func(all sqldb.Relation) sqldb.Relation {
		return all.Where(fmt.Sprintf("%q >= %d", pageColumn, from)).Where(fmt.Sprintf("%q <= %d", pageColumn, r.Next-1))
	}

	if r.Next < r.End {
		slice.Rest, err = json.Marshal(r)
	}
	return slice, err
}

// find returns the row with a key, or nil.
func (s slicer) find(key []sqldb.Field, values [][]byte) Row {
	where := Row{}
	for i, f := range key {
		where[f.Name] = string(values[i])
	}

	if at := slices.IndexFunc(s.Rows, func(row Row) bool { return matches(row, where) }); at >= 0 {
		return s.Rows[at]
	}
	return nil
}

func (s slicer) Missing(_ context.Context, key []sqldb.Field, keys [][][]byte) ([][][]byte, error) {
	return slices.DeleteFunc(keys, func(values [][]byte) bool { return s.find(key, values) != nil }), nil
}

func (s slicer) Reread(_ context.Context, key []sqldb.Field, keys [][][]byte, fields []sqldb.Field, visit func([][]byte)) error {
	for _, values := range keys {
		row := s.find(key, values)
		if row == nil {
			continue
		}

		var texts [][]byte
		for _, f := range fields {
			texts = append(texts, cellOf(row, f.Name))
		}
		visit(texts)
	}
	return nil
}
