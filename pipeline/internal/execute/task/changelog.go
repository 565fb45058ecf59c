package task

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/table/changecolumn"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/stage"
)

// rowKind is the meaning of a record's stage.RowKind.
type rowKind byte

const (
	kindInsert rowKind = iota // also every row of a source without kinds
	kindDelete
	kindBefore
	kindAfter
	kindTruncate // of a captured table; it has no key
	kindUnknown  // the record or its kind is unreadable
)

var kindNames = []string{"insert", "delete", "update_before", "update_after"}

func (k rowKind) deletes() bool { return k == kindDelete || k == kindBefore }

// changelog locates the columns that upsert sinks interpret. The zero value has none.
type changelog struct {
	columns  []columnar.Column // of the output
	kind     []int             // at most one
	key      []int             // of the first upsert sink
	keys     []int             // of all of them
	versions []int
	captured bool // see plan.Changes
	keysOnly bool // no sink stores the other values of a delete
}

func newChangelog(p *plan.Plan) (c changelog, err error) {
	schema, err := p.Schema()
	if err != nil {
		return c, err
	}
	c.columns = schema.Columns
	c.captured = p.CapturesChanges()
	c.keysOnly = true
	find := func(names ...string) (found []int) {
		for i, column := range c.columns {
			if slices.Contains(names, column.Name) {
				found = append(found, i)
			}
		}
		return found
	}
	for _, s := range slices.Concat(p.RowSinks(), p.OtherSinks) {
		if !s.Upserts() {
			c.keysOnly = false
			continue
		}
		c.kind = find(stage.RowKind)
		c.key = find(s.Records.PrimaryKey...)
		c.keys = append(c.keys, c.key...)
		c.versions = append(c.versions, find(s.Records.VersionColumn)...)
	}
	return c, nil
}

// readKinds sets the kind of each row of b, and fails those whose kind is invalid.
func (c *changelog) readKinds(b *columnar.Batch, rows []*record) {
	for _, i := range c.kind {
		cursor := columnar.NewCursor(&b.Columns[i], c.columns[i].Type)
		for _, r := range rows {
			peek := *cursor
			change, invalid := stage.NextChange(b, cursor)
			at, valid := peek.Next()
			if !valid {
				if r.flaw != nil && r.flaw.Column == stage.RowKind {
					r.kind = kindUnknown
				}
				continue
			}
			if invalid != nil && c.captured && invalid.Value == changecolumn.Truncate {
				r.kind = kindTruncate
				continue
			}
			r.invalid = invalid
			if invalid == nil && change == stage.Delete {
				r.kind = kindDelete
				continue
			}
			text := bytes.Trim(b.Bytes(peek.Vector().Str[at]), `" `)
			if len(text) > 0 || invalid != nil {
				r.kind = kindOf(text)
			}
		}
	}
}

// kindOf ignores case, so that the other half of a misspelled row is found.
func kindOf(text []byte) rowKind {
	for kind, name := range kindNames {
		if len(text) == len(name) && bytes.EqualFold(text, []byte(name)) {
			return rowKind(kind)
		}
	}
	return kindUnknown
}

// nullKey returns the error for a row whose key is NULL, or nil.
func (c *changelog) nullKey(b *columnar.Batch, row int) *format.DataError {
	for _, i := range c.keys {
		if b.Columns[i].Valid[row] == 0 {
			return stage.NullKey(c.columns[i].Name)
		}
	}
	return nil
}

// isUsableDelete reports whether a row is a delete that has every value it needs. Invalid ones are NULL.
func (c *changelog) isUsableDelete(b *columnar.Batch, row int, kind rowKind) bool {
	return c.keysOnly && kind.deletes() && c.nullKey(b, row) == nil &&
		!slices.ContainsFunc(c.versions, func(i int) bool { return b.Columns[i].Valid[row] == 0 })
}

var keySeed = maphash.MakeSeed()

// hashKeys sets the key of each row of b. Like a server might, it ignores case and trailing spaces.
func (c *changelog) hashKeys(b *columnar.Batch, rows []*record) {
	cursors := make([]*columnar.Cursor, len(c.key))
	for n, i := range c.key {
		cursors[n] = columnar.NewCursor(&b.Columns[i], c.columns[i].Type)
	}
	var text []byte
	for _, r := range rows {
		known := true
		text = text[:0]
		for _, cursor := range cursors {
			at, valid := cursor.Next()
			switch t := cursor.Type(); {
			case !valid || t.Kind.Nested():
				known = false
			case t.Kind.Spans():
				text = append(text, bytes.ToLower(bytes.TrimRight(b.Bytes(cursor.Vector().Str[at]), " "))...)
			default:
				text, _ = cursor.Vector().Append(text, t, at) // the sink reports a value that has no text
			}
			text = append(text, 0)
		}
		if known {
			r.key = maphash.Bytes(keySeed, text) | 1
		}
	}
}

// relabel writes the kinds that pairing has changed. Each of those rows has a value.
func (c *changelog) relabel(b *columnar.Batch, rows []*record) {
	if !slices.ContainsFunc(rows, func(r *record) bool { return r.relabeled }) {
		return
	}
	i := c.kind[0]
	b.Columns = slices.Clone(b.Columns)
	v := &b.Columns[i]
	v.Str = slices.Clone(v.Str)
	at := 0
	for row, r := range rows {
		if r.relabeled {
			text := kindNames[r.kind]
			if c.columns[i].Type.Kind == columnar.JSON {
				text = `"` + text + `"`
			}
			v.Str[at] = columnar.Span{Off: uint32(len(b.Data)), Len: uint32(len(text))}
			b.Data = append(b.Data, text...)
		}
		at += int(v.Valid[row])
	}
}
