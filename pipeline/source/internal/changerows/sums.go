package changerows

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/table/rowsums"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
	"github.com/clinkctl/clinkctl/runstate"
)

// Aggregator is a sqldb.Database whose server runs the queries of package rowsums.
type Aggregator interface {
	// Aggregate runs a query of a relation, with the snapshot, settings and checks of Read. A query that
	// the server refuses must leave the snapshot usable.
	Aggregate(ctx context.Context, r sqldb.Relation, query string) (dbconn.Result, error)
}

var _ sqldb.Summer = (*database)(nil)

// SummableColumns implements sqldb.Summer.
func (db *database) SummableColumns(ctx context.Context, r sqldb.Relation) (map[string]columnar.Native, error) {
	p := db.table.Plan
	_, canSum := db.Database.(Aggregator)
	hasExpressions := p.Where != "" || p.Select != ""
	if !canSum || !db.compares || !db.Copies || hasExpressions {
		return nil, nil
	}

	natives, err := db.Database.(sqldb.NativeTyper).NativeTypes(ctx, r, db.own)
	types := map[string]columnar.Native{}
	for i, native := range natives {
		if db.exportsUnchanged(db.own[i]) {
			native.Server = p.Source.Connector
			types[db.own[i].Name] = native
		}
	}
	return types, err
}

// exportsUnchanged reports whether the exported column with a field's name has exactly its values.
func (db *database) exportsUnchanged(f sqldb.Field) bool {
	p := db.table.Plan
	takesName := func(c runstate.Column) bool {
		return strings.EqualFold(c.Name, f.Name) && (c.From != "" || c.Value != "")
	}
	isReplaced := slices.ContainsFunc(slices.Concat(p.Columns, p.Selected, p.Types), takesName)
	mayBecomeNull := p.Source.NullZeroDates && tableset.IsDate(f.Type)

	return db.table.Verbatim(f.Name) && !db.omits(f) && !isReplaced && !mayBecomeNull
}

// SumRows implements sqldb.Summer. It sums the rows of the table's copy.
func (db *database) SumRows(ctx context.Context, r sqldb.Relation, q rowsums.Query) (rowsums.Sums, error) {
	r = db.copied(r)
	result, err := db.Database.(Aggregator).Aggregate(ctx, r, q.SQL(r.Select))
	if err != nil {
		return rowsums.Sums{}, err
	}
	return rowsums.Parse(result.Rows)
}

// Narrow implements sqldb.Summer.
func (db *database) Narrow(q rowsums.Query, s rowsums.Selection) {
	db.Database = narrowed{Database: db.Database, condition: q.Condition(s), rows: s.Rows}
}

// narrowed is a database that reads only the rows which meet a condition, and knows their number.
type narrowed struct {
	sqldb.Database
	condition string
	rows      int64
}

// Read implements sqldb.Database. It spares the server a scan that would find no rows.
func (db narrowed) Read(ctx context.Context, r sqldb.Relation, fields []sqldb.Field) (sqldb.Rows, error) {
	if db.rows == 0 {
		return noRows{}, nil
	}

	rows, err := db.Database.Read(ctx, r.Where(db.condition), fields)
	if err != nil {
		return nil, err
	}
	return &countedRows{Rows: rows, want: db.rows}, nil
}

// Advise implements sqldb.Adviser.
func (db narrowed) Advise(err error) error {
	if adviser, ok := db.Database.(sqldb.Adviser); ok {
		return adviser.Advise(err)
	}
	return err
}

type noRows struct{}

func (noRows) Append(data []byte) ([]byte, error) { return data, io.EOF }
func (noRows) Close()                             {}

// countedRows fails at the end of a result that has an unexpected number of rows.
type countedRows struct {
	sqldb.Rows
	read, want int64
}

// Append implements sqldb.Rows.
func (r *countedRows) Append(data []byte) ([]byte, error) {
	data, err := r.Rows.Append(data)
	if err == nil {
		r.read++
	}
	if err == io.EOF && r.read != r.want {
		return data, fmt.Errorf("the server returned %d rows where it had counted %d in the same snapshot; verify again", r.read, r.want)
	}
	return data, err
}
