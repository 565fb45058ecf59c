package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/expr/transform"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/source"
	"github.com/clinkctl/clinkctl/pipeline/sources/changes"
	"github.com/clinkctl/clinkctl/stage"
)

// Wanted describes the columns that a job asks of a table or query, before the actual columns are
// known.
type Wanted struct {
	All bool // every column is exported

	// Key is set if the job captures changes. The primary key is then exported even if its columns
	// are invisible. The MySQL connector also requires SELECT on the whole table, because the binary
	// log has whole rows.
	Key bool

	// Invisible is set if All includes the columns that SELECT * leaves out. That is so for a mirror
	// that can gain columns.
	Invisible bool

	// JSON is set if the job writes JSON text, in which a JSON value differs from a string that has its text.
	JSON bool

	Names []string // the columns that the job mentions, whose case may differ from the server's
}

// WantedBy returns the source columns that a job's plan asks for.
func WantedBy(p plan.Plan) (w Wanted) {
	w.Key = p.CapturesChanges()
	w.JSON = !w.Key && slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Format == "ndjson" || s.Format == "json" })

	// Start with the columns that the job lists or gives a type. A column with a Value is generated,
	// so the source need not have it.
	listed := p.Selected
	if !p.Infer {
		listed = p.Columns
	}
	var renamed []string
	for _, c := range slices.Concat(listed, p.Types) {
		if c.Value == "" {
			w.Names = append(w.Names, cmp.Or(c.From, c.Name))
		}
		renamed = append(renamed, c.Name)
	}

	// Add the columns of the filter and the select list. If the job lists its columns, expressions
	// can refer only to the listed ones, so there is nothing to add.
	if len(listed) == 0 {
		var used []string
		used, w.All = usedBy(p, nil)
		isRenamed := func(name string) bool { return sqlparse.Lookup(renamed, name) >= 0 }
		w.Names = append(w.Names, slices.DeleteFunc(used, isRenamed)...)
	}

	if c := p.Source.Cursor; c != nil {
		w.Names = append(w.Names, c.Column)
	}

	w.Invisible = w.All && w.Key && p.AddColumns && slices.ContainsFunc(p.Sinks, plan.Sink.Mirrors)
	return w
}

// usedBy returns the names of the columns in a plan's filter and select list. all is true if the
// plan selects every column, with a * or by having no select list. If the source's columns are
// given, a * is expanded to their names instead.
func usedBy(p plan.Plan, columns []columnar.Column) (names []string, all bool) {
	visit := func(e *sqlparse.Expr) {
		switch {
		case e.Op == sqlparse.Star && e.Text == "":
			all = true
		case e.Op == sqlparse.Column, e.Op == sqlparse.Star:
			// The text of a qualified star, such as address.*, is its qualifier.
			names = append(names, e.Text)
		}
	}

	where, _ := sqlparse.ParseExpr(p.Where) // both were validated with the job
	items, _ := sqlparse.ParseItems(p.Select)
	where.Walk(visit)
	if columns != nil && items != nil {
		items = transform.ExpandStars(items, columns)
	}
	for _, item := range items {
		item.Expr.Walk(visit)
	}

	return names, all || len(items) == 0
}

// withoutUnused returns a plan that generates NULL for the columns that nothing uses, instead of
// reading them. A required column is still read, since it decides which rows are bad.
func withoutUnused(p plan.Plan) plan.Plan {
	scope, _ := p.Scope() // the plan has been validated
	used, all := usedBy(p, scope.Columns)
	if all {
		return p
	}

	names := transform.Names(scope.Columns)
	p.Resolved.Optional = slices.Clone(p.Resolved.Optional)
	for i, c := range p.Columns {
		refersToColumn := func(name string) bool { return sqlparse.Lookup(names, name) == i }
		if !c.Required && c.Name != stage.RowKind && !slices.ContainsFunc(used, refersToColumn) {
			p.Resolved.Optional = append(p.Resolved.Optional, c.Name)
		}
	}
	return p
}

// filteredDecoder explains why a bad value fails a job whose filter would exclude its row.
type filteredDecoder struct{ source.Decoder }

// adviseOnFilter takes the results of newDecoder, and wraps the decoder in a filteredDecoder if the
// plan has a filter.
func (s *snapshot) adviseOnFilter(d source.Decoder, err error) (source.Decoder, error) {
	if err != nil || s.plan.Where == "" {
		return d, err
	}
	return filteredDecoder{d}, nil
}

// Decode implements source.Decoder. It extends the advice of a data error.
func (d filteredDecoder) Decode(ctx context.Context, block source.Block, out *columnar.Batch) ([]source.Rejected, error) {
	rejected, err := d.Decoder.Decode(ctx, block, out)
	if e, ok := errors.AsType[*format.DataError](err); ok {
		fix := e.Advice.Or(advice.Plain("correct the value"))
		e.Advice = advice.Textf("%s; --where applies only after a row is read, so to leave this one out, put the condition in --query", fix)
	}
	return rejected, err
}

// checkReadable fails if the role lacks the privilege on a selected column. PostgreSQL describes such
// columns without an error.
func (s *snapshot) checkReadable(ctx context.Context) error {
	if s.dialect != Postgres || s.relation.Table == "" || s.granted {
		return nil
	}

	// The columns that change capture adds to each row do not exist on the server.
	var list []string
	for _, f := range s.selected {
		if !s.plan.CapturesChanges() || !changes.IsAdded(f.Name) {
			list = append(list, s.dialect.Quote(f.Name))
		}
	}

	_, err := s.db.Query(ctx, s.relation.Select(list...)+" LIMIT 0")
	if dbconn.Permanent(err) {
		return fmt.Errorf("%w; list the columns that the role may read with --columns or in the job's CREATE TABLE, or grant the others", err)
	}
	return err
}
