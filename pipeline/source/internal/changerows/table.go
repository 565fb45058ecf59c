package changerows

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/migration"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// Captured is a table whose changes are captured in a window. It may also get a copy.
type Captured struct {
	*sqldb.Member
	Needs     changes.Needs // what the job requires of the table's changes
	Omitted   []string      // columns that are left out, because the log lacks them
	Truncates bool          // the table's copy replaces earlier rows, so a truncate precedes it
	Generates bool          // the server computes some of its columns from others

	// Migration leads from the columns of the window's earliest changes to the present ones. Its values
	// are in the form of the log. Migrated means that an earlier window has reported it.
	Migration migration.Columns
	Migrated  bool
	shortcuts migration.Shortcuts
	deleted   []migration.Range

	rows       spooled     // the table's changes in the builder's spool
	correction *correction // nil unless its copy needs one

	copy    *Copy   // nil unless it needs a copy
	repairs spooled // changes that a copy in slices derives from the snapshot
	rereads rereads
}

// Capture returns the state of a table for the requested window, without any changes yet.
func Capture(m *sqldb.Member, r changes.Request) *Captured {
	return &Captured{Member: m, Needs: changes.NeedsOf(m.Plan), Truncates: r.Copy[m.Table.Ref], shortcuts: r.Shortcuts[m.Table.Ref]}
}

// HasChanges reports whether the table has a logged change or a truncate to export. The rows of a
// copy do not count.
func (t *Captured) HasChanges() bool { return t.Truncates || t.rows.count+t.repairs.count > 0 }

// Verbatim is Needs.Verbatim, except that it is also false for a column that source.type_map may retype.
func (t *Captured) Verbatim(column string) bool {
	isMapped := func(f sqldb.Field) bool { return f.Name == column && f.Source.Key(t.Plan.Source.TypeMap, f.Type) != "" }
	return t.Needs.Verbatim(column) && !slices.ContainsFunc(t.Fields, isMapped)
}

// UniqueKey returns the source's unique key that serves as a mirror's primary key, or nil.
// Connectors watch this key: once it has been dropped, the log may have duplicates of it, so the
// table needs a copy. The result is also nil for a job that would stop instead of making that copy.
func (t *Captured) UniqueKey() *tableset.UniqueKey {
	if !t.Plan.Follow && !t.Plan.OnlyMirrors() {
		return nil
	}
	return t.Table.MirroredBy(t.Plan)
}

// Problem returns an error about the table.
func (t *Captured) Problem(format string, args ...any) error {
	return tablename.Wrap(t.Table.Ref, advice.Errorf(format, args...))
}

// Problems returns the reasons why the table cannot be captured that apply to every kind of server.
func (t *Captured) Problems() (problems []error) {
	key := t.Table.PrimaryKey
	if len(key) > 0 && t.Needs.InsertsOnly() && t.Table.CanIdentify(key, t.Plan) {
		problems = append(problems, t.Problem("its mirror needs a primary key; export the columns %s and name them in %s",
			strings.Join(key, ", "), advice.Key("primary_key")))
	}

	for _, name := range t.Table.Columns {
		if changes.IsAdded(name) {
			problems = append(problems, t.Problem("its column %s has a name that change capture needs; rename the column, or exclude the table", name))
		}
	}
	return problems
}

// ConvertFunc converts a value's text from the log to the form in which a query returns it, and
// appends the result to dst. A nil ConvertFunc means that the two forms are the same.
type ConvertFunc func(dst, text []byte) ([]byte, error)

// Reading says how a table's rows are read.
type Reading struct {
	Converter func(sqldb.Field) ConvertFunc // returns the conversion for a field; may be nil
	At        Commit                        // the window's end, which is the commit of copied rows
	Copies    bool                          // a copy follows the changes; for a scheduled Copy, Serve sets it
	CopyWhere string                        // a SQL condition that limits the copy; "" copies all rows
}

// Serve replaces the table's database and fields, so that reading the table returns the changes that
// b has collected, followed by a copy if r asks for one.
func (b *Builder) Serve(t *Captured, r Reading) {
	if t.copy != nil {
		r.Copies = t.copy.slice != nil
	}

	db := &database{Database: t.DB, Reading: r, table: t, spool: &b.spool, compares: b.request.Compare}
	t.DB = db
	t.Fields = db.fieldsFor(t.Fields)
	t.Granted = true
}

// database is the sqldb.Database of a table in a window. It reads changes from the spool, and a copy
// from the database that it wraps.
type database struct {
	sqldb.Database
	Reading
	table *Captured
	own   []sqldb.Field // the table's own fields, including the omitted ones
	spool *spool

	compares bool // the rows are compared with a mirror instead of being exported
}

// fieldsFor stores the table's own fields in db, and returns the fields of the exported rows: the
// own fields that are not omitted, followed by those that change capture adds, such as the row kind.
func (db *database) fieldsFor(own []sqldb.Field) []sqldb.Field {
	db.own = own
	fields := slices.DeleteFunc(slices.Clone(own), db.omits)

	for _, c := range changes.Columns(db.table.Plan) {
		f := sqldb.Field{Name: c.Name, Type: columnar.Type{Kind: addedKinds[c.Type]}, Decode: decodeNumber}
		if f.Type.Kind == columnar.String {
			f.Decode = sqldb.DecodeBytes
		}
		fields = append(fields, f)
	}
	return fields
}

// addedKinds maps the type names in changes.Columns to their kinds.
var addedKinds = map[string]columnar.Kind{"string": columnar.String, "int64": columnar.Int64, "timestamptz": columnar.TimestampTZ}

// decodeNumber is the sqldb.DecodeFunc of the added integer and timestamp columns, whose cells are
// big-endian 64-bit integers.
func decodeNumber(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I64 = append(v.I64, int64(binary.BigEndian.Uint64(cell)))
	v.Valid = append(v.Valid, 1)
	return nil
}

// Advise implements sqldb.Adviser. It adds the wrapped database's advice, if any, to an error.
func (db *database) Advise(err error) error {
	if adviser, ok := db.Database.(sqldb.Adviser); ok {
		return adviser.Advise(err)
	}
	return err
}

// omits reports whether a field is left out of the rows, because the log lacks it.
func (db *database) omits(f sqldb.Field) bool { return slices.Contains(db.table.Omitted, f.Name) }

// NativeTypes implements sqldb.NativeTyper for the table's own fields that are not omitted. The
// added columns, which come last, have no type on the server.
func (db *database) NativeTypes(ctx context.Context, r sqldb.Relation, _ []sqldb.Field) (types []columnar.Native, _ error) {
	all, err := db.Database.(sqldb.NativeTyper).NativeTypes(ctx, r, db.own)
	for i, native := range all {
		if !db.omits(db.own[i]) {
			types = append(types, native)
		}
	}
	return types, err
}

// copied restricts the table's relation to the rows that the window copies.
func (db *database) copied(r sqldb.Relation) sqldb.Relation {
	if c := db.table.copy; c != nil && c.slice.Restrict != nil {
		return c.slice.Restrict(r)
	}
	return r.Where(db.CopyWhere)
}

// Partition implements sqldb.Database. It divides only a whole copy without changes. Anything else
// is one part, since changes must stay in order.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	changed := db.table.rows.count + db.table.repairs.count
	needsOnlyRows := db.compares && n == 1 // and not the server's estimate of their number
	if !db.Copies || needsOnlyRows {
		return []sqldb.Part{{Rows: changed}}, nil
	}

	copied := db.copied(r)
	if copied.Filter != r.Filter || db.table.HasChanges() {
		n = 1
	}
	parts, err := db.Database.Partition(ctx, copied, n)
	if err != nil {
		return nil, err
	}
	parts[0].Rows += changed
	return parts, nil
}
