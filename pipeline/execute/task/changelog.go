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

// rowKind is the change that a record of a changelog stands for, as given by its stage.RowKind
// column.
type rowKind byte

const (
	kindInsert rowKind = iota // also every row of a source without kinds
	kindDelete
	kindBefore   // update_before: the old values of an updated row
	kindAfter    // update_after: its new values
	kindTruncate // a captured table was truncated; the record has no key
	kindUnknown  // the record or its kind is unreadable
)

// kindNames has the spellings of the kinds, indexed by rowKind.
var kindNames = []string{"insert", "delete", "update_before", "update_after"}

// deletes reports whether a record of this kind removes the row with its key.
func (k rowKind) deletes() bool { return k == kindDelete || k == kindBefore }

// changelog holds the indexes of the columns that upsert sinks interpret. The zero value has none.
type changelog struct {
	columns  []columnar.Column // all output columns
	kind     []int             // the stage.RowKind column, if there is one
	key      []int             // the primary key of the last upsert sink
	keys     []int             // the primary keys of all upsert sinks
	versions []int             // the version columns of all upsert sinks
	captured bool              // the rows come from change capture; see plan.Changes
	keysOnly bool              // all sinks upsert, so none stores the other values of a delete
}

// newChangelog finds the kind, key and version columns among the plan's output columns.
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

// readKinds sets the kind of each record in rows from the corresponding row of b. If a kind is
// invalid, it stores the error in the record's invalid field.
func (c *changelog) readKinds(b *columnar.Batch, rows []*record) {
	for _, i := range c.kind {
		cursor := columnar.NewCursor(&b.Columns[i], c.columns[i].Type)
		for _, r := range rows {
			// NextChange consumes the value, so a copy of the cursor is needed to get at its text.
			peek := *cursor
			change, invalid := stage.NextChange(b, cursor)
			at, valid := peek.Next()

			// NULL means an insert, unless it stands in for a value that could not be read.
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

			// A JSON column has the kind in quotes.
			text := bytes.Trim(b.Bytes(peek.Vector().Str[at]), `" `)
			if len(text) > 0 || invalid != nil {
				r.kind = kindOf(text)
			}
		}
	}
}

// kindOf returns the kind that text names. It ignores case, so that a misspelled half of an update
// is still paired with its other half.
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

// isUsableDelete reports whether a row is a delete that has every value that the sinks need: its
// keys and versions. Bad values in its other columns then do not matter. In b, bad values are NULL.
// The result is false unless all sinks upsert, since any other sink stores the whole row.
func (c *changelog) isUsableDelete(b *columnar.Batch, row int, kind rowKind) bool {
	return c.keysOnly && kind.deletes() && c.nullKey(b, row) == nil &&
		!slices.ContainsFunc(c.versions, func(i int) bool { return b.Columns[i].Valid[row] == 0 })
}

var keySeed = maphash.MakeSeed()

// hashKeys sets the key of each record to a hash of its primary key in b. The key stays 0, for
// unknown, if a part of it is NULL or nested. The hash ignores case and trailing spaces, as a server
// might.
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
			r.key = maphash.Bytes(keySeed, text) | 1 // never 0
		}
	}
}

// relabel writes into b the kinds that the pairing of updates has changed. None of those rows has a
// NULL kind, so each has a value to overwrite.
func (c *changelog) relabel(b *columnar.Batch, rows []*record) {
	if !slices.ContainsFunc(rows, func(r *record) bool { return r.relabeled }) {
		return
	}

	// Work on a copy of the vector, which another batch may share.
	i := c.kind[0]
	b.Columns = slices.Clone(b.Columns)
	v := &b.Columns[i]
	v.Str = slices.Clone(v.Str)

	at := 0 // the index in v.Str, which has no entries for NULLs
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
