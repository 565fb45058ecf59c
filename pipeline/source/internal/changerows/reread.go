package changerows

import (
	"context"
	"slices"

	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// A log may omit the large values that an update has kept. During a copy in slices, the mirror may
// not have them either, and the update may have moved the row out of the reach of later slices. Such
// a row is read again from the snapshot.

// Rereader is the Slicer of a log that omits values, or what foreign keys do.
type Rereader interface {
	// Reread visits some fields of the followed rows that have the given keys. All values are in the
	// form of the log. A row is valid only during its visit.
	Reread(ctx context.Context, key []sqldb.Field, keys [][][]byte, fields []sqldb.Field, visit func(row [][]byte)) error
}

const (
	keysPerReread = 256     // few, because the rows count toward the step only once they are read
	maxSeenKeys   = 100_000 // limits memory; a row that is read twice does no harm
)

// rereads has the keys of a table's rows that must be read again.
type rereads struct {
	pending [][][]byte
	seen    map[string]bool // the encoded keys that are pending or read
}

// updateUnfinished adds a logged update of a table whose copy is unfinished, in a form that does not
// depend on the rows that its mirrors have.
func (b *Builder) updateUnfinished(l *Layout, before, after []Cell) {
	if before != nil && l.needsBefore(before, after) {
		b.add(l, kindDelete, before)
	}

	isOmitted := func(i int) bool { return i >= 0 && after[i].Kind == Unchanged }
	if !slices.ContainsFunc(l.sources, isOmitted) {
		b.add(l, kindInsert, after)
		return
	}

	// Until the row is written again, its old values must not collide with others in a unique index.
	deleted := slices.Clone(after)
	for i := range deleted {
		if isOmitted(i) {
			deleted[i].Kind = Null
		}
	}
	b.add(l, kindDelete, deleted)
	b.requestReread(l, after)
}

// requestReread notes that a row has to be read again.
func (b *Builder) requestReread(l *Layout, row []Cell) {
	t := l.table
	var key [][]byte
	var encoded []byte
	for _, i := range l.sourceKey {
		if i < 0 || row[i].Kind != Present {
			b.Diverge(t, "the log lacks the key of a row that was updated during its copy")
			return
		}
		key = append(key, append([]byte{}, row[i].Text...))
		encoded = appendKey(encoded, row[i].Text)
	}

	r := &t.rereads
	if r.seen[string(encoded)] {
		return
	}
	if r.seen == nil || len(r.seen) == maxSeenKeys {
		r.seen = map[string]bool{}
	}
	r.seen[string(encoded)] = true
	r.pending = append(r.pending, key)
}

// RereadIfDue reads rows of a table again once they are worth a query. A connector whose log omits
// values calls it after each update.
func (b *Builder) RereadIfDue(ctx context.Context, t *Captured) error {
	if len(t.rereads.pending) < keysPerReread {
		return nil
	}
	return b.reread(ctx, t)
}

// reread spools the snapshot's version of each of the table's pending rows.
func (b *Builder) reread(ctx context.Context, t *Captured) error {
	keys := t.rereads.pending
	t.rereads.pending = nil
	if len(keys) == 0 {
		return nil
	}

	var names []string
	for _, f := range t.Fields {
		if t.Needs.Reads(f.Name) {
			names = append(names, f.Name)
		}
	}
	layout := NewLayout(t, names)

	err := t.copy.Slicer.(Rereader).Reread(ctx, t.fieldsNamed(t.sourceKey()), keys, t.fieldsNamed(names), func(row [][]byte) {
		b.addRepair(layout, kindInsert, row)
	})
	if err != nil {
		return tablename.Wrap(t.Table.Ref, err)
	}
	return nil
}
