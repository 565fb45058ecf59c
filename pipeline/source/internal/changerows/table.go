package changerows

import (
	"context"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/table/tablename"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/changes"
	"github.com/clinkctl/clinkctl/pipeline/internal/sources/tableset"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Captured is a table of a window.
type Captured struct {
	*sqldb.Member
	Needs     changes.Needs
	Omitted   []string // columns that are left out, because the log lacks them
	Truncates bool     // its copy replaces earlier rows
	Generates bool     // the server computes some of its columns from others

	rows       spooled
	correction *correction // nil unless its copy needs one
}

// Capture returns a table of the request's window.
func Capture(m *sqldb.Member, r changes.Request) *Captured {
	return &Captured{Member: m, Needs: changes.NeedsOf(m.Plan), Truncates: r.Copy[m.Table.Ref]}
}

// HasChanges reports whether the table has rows other than those of a copy.
func (t *Captured) HasChanges() bool { return t.Truncates || t.rows.count > 0 }

// UniqueKey returns the unique key that stands for a mirror's primary key, or nil. Once it has been dropped,
// the log may have duplicates of it, so the table needs a copy. It is nil too if that would stop the job.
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

// Problems returns what keeps any source from capturing the table.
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

// ConvertFunc appends the cell that a query returns for a value's text. nil stands for the text itself.
type ConvertFunc func(dst, text []byte) ([]byte, error)

// Reading says how a table's rows are read.
type Reading struct {
	Converter func(sqldb.Field) ConvertFunc // may be nil
	At        Commit                        // the window's end
	Copies    bool
	CopyWhere string // "" copies all rows
}

// Serve gives the table's member the window's rows.
func (b *Builder) Serve(t *Captured, r Reading) {
	db := &database{Database: t.DB, Reading: r, table: t, spool: &b.spool}
	t.DB = db
	t.Fields = db.fieldsFor(t.Fields)
	t.Granted = true
}

// database is the sqldb.Database of a table in a window.
type database struct {
	sqldb.Database
	Reading
	table *Captured
	own   []sqldb.Field
	spool *spool
}

// fieldsFor returns the fields of the rows: the table's own that are not omitted, and then changes.Columns.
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

var addedKinds = map[string]columnar.Kind{"string": columnar.String, "int64": columnar.Int64, "timestamptz": columnar.TimestampTZ}

func decodeNumber(v *columnar.Vector, cell []byte, _ uint32) *sqldb.BadValue {
	v.I64 = append(v.I64, int64(binary.BigEndian.Uint64(cell)))
	v.Valid = append(v.Valid, 1)
	return nil
}

// Advise implements sqldb.Adviser.
func (db *database) Advise(err error) error {
	if adviser, ok := db.Database.(sqldb.Adviser); ok {
		return adviser.Advise(err)
	}
	return err
}

func (db *database) omits(f sqldb.Field) bool { return slices.Contains(db.table.Omitted, f.Name) }

func (db *database) NativeTypes(ctx context.Context, r sqldb.Relation, _ []sqldb.Field) (types []columnar.Native, _ error) {
	all, err := db.Database.(sqldb.NativeTyper).NativeTypes(ctx, r, db.own)
	for i, native := range all {
		if !db.omits(db.own[i]) {
			types = append(types, native)
		}
	}
	return types, err
}

// Partition divides only a plain copy, since changes must stay in order.
func (db *database) Partition(ctx context.Context, r sqldb.Relation, n int) ([]sqldb.Part, error) {
	if db.Copies && db.CopyWhere == "" && !db.table.HasChanges() {
		return db.Database.Partition(ctx, r, n)
	}
	return []sqldb.Part{{Rows: db.table.rows.count}}, nil
}
