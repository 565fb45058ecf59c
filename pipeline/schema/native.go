package schema

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/rowchecks"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// nativeSource is a source whose columns have types in a database server.
type nativeSource interface {
	// NativeTypes returns them by column name. It is called after Infer.
	NativeTypes(ctx context.Context) (map[string]columnar.Native, error)
}

// nativeColumn is a column whose type is not declared, and whose values reach the sinks unchanged.
type nativeColumn struct {
	columnar.Column
	outputs []string // its names there
	used    bool     // the job also looks at its values
}

// fitNative is fitOutput for inferred columns. Tables on the source's kind of server get the source's
// own types for new columns, and every value of those types.
func (r *resolution) fitNative(ctx context.Context) error {
	p := &r.Plan
	sinks := p.RowSinks()
	sameConnector := slices.DeleteFunc(slices.Clone(sinks), func(s plan.Sink) bool {
		backend, err := r.Catalog.Backend(s.To)
		return err != nil || backend.Name != p.Source.Connector
	})
	if _, toTables := p.Records(); !toTables {
		return r.fitOutput(ctx)
	}

	columns, err := r.nativeColumns(ctx)
	if err != nil {
		return err
	}

	if len(sameConnector) > 0 {
		p.Resolved.Native = outputTypes(columns)
	} else { // other servers only need to know which strings they must not round
		isOther := func(c nativeColumn) bool { return !features.IsDecimalText(c.Column) }
		p.Resolved.Native = outputTypes(slices.DeleteFunc(slices.Clone(columns), isOther))
	}

	if err := matchDefinitions(ctx, r, columns); err != nil {
		return err
	}
	if err := r.fitOutput(ctx); err != nil { // it compares the exported types, so it precedes Verbatim
		return err
	}

	if len(sameConnector) < len(sinks) {
		return nil
	}
	for _, c := range columns {
		if c.used || !isNarrower(c.Type) || !r.tablesHold(c) {
			continue
		}
		p.Resolved.Verbatim = append(p.Resolved.Verbatim, c.Name)
		isLimited := slices.ContainsFunc(p.Resolved.Limits, func(l plan.Limit) bool { return l.Column == c.Name })
		if c.Native.Binary && slices.Equal(c.outputs, []string{c.Name}) && !isLimited {
			p.Resolved.Binary = append(p.Resolved.Binary, c.Name)
		}
	}
	return nil
}

// nativeColumns returns the undeclared columns with their database types, or nil if the source has
// none.
func (r *resolution) nativeColumns(ctx context.Context) (columns []nativeColumn, _ error) {
	src, ok := r.Source.(nativeSource)
	if !ok {
		return nil, nil
	}
	types, err := src.NativeTypes(ctx)
	if err != nil {
		return nil, outcome.SourceFailure(err)
	}

	p := r.Plan
	all, err := p.Scope()
	if err != nil {
		return nil, err
	}
	untouched := p.Forwarded(all.Columns)
	p.Where = ""
	outputs := p.Forwarded(all.Columns)
	isChecked := rowchecks.Reader(p.Checks)

	for i, c := range all.Columns {
		c.Native = types[cmp.Or(p.Columns[i].From, c.Name)]
		if !p.Infers(c.Name) || slices.ContainsFunc(p.Types, named(c.Name)) {
			continue
		}

		readAgain := slices.ContainsFunc(p.Columns, func(o runstate.Column) bool { return o.From == c.Name })
		isRenamed := p.Columns[i].From != "" // a source finds verbatim columns by its own names
		used := len(untouched[i]) == 0 || readAgain || isRenamed || slices.ContainsFunc(outputs[i], r.inScope) || slices.ContainsFunc(outputs[i], isChecked)
		columns = append(columns, nativeColumn{Column: c, outputs: outputs[i], used: used})
	}
	return columns, nil
}

// inScope reports whether replace_where names an output column.
func (r *resolution) inScope(name string) bool {
	return slices.ContainsFunc(r.Plan.Sinks, func(s plan.Sink) bool {
		return slices.ContainsFunc(s.ReplaceWhere(), func(on scope.Condition) bool { return on.Find([]columnar.Column{{Name: name}}) >= 0 })
	})
}

func outputTypes(columns []nativeColumn) map[string]string {
	types := map[string]string{}
	for _, c := range columns {
		for _, name := range c.outputs {
			if c.Native.Type != "" {
				types[name] = c.Native.Type
			}
		}
	}
	return types
}

// isNarrower reports whether a database type that is exported as t may have values that t lacks.
func isNarrower(t columnar.Type) bool {
	return isTime(t.Kind) || t.Kind == columnar.Decimal || t.Kind == columnar.List
}

// tablesHold reports whether every table has the column with a type of its family, or will get it.
func (r *resolution) tablesHold(c nativeColumn) bool {
	created := len(r.tables) < len(r.Plan.RowSinks())
	for _, t := range r.tables {
		for _, name := range c.outputs {
			if at := t.find(name); at < 0 || slices.Contains(t.edited, name) {
				created = true
			} else if t.columns[at].Family != c.Native.Family {
				return false
			}
		}
	}
	return c.Native.Family != "" && (!created || c.Native.Type != "")
}

var varchar = regexp.MustCompile(`^(?:varchar|character varying)\((\d+)\)(?: |$)`)

// neededLength returns the characters that a table's column needs for a source's. A database type may
// allow more than the column ever can, and then only a longer value is a problem.
func neededLength(c columnar.Column, own stage.TableColumn) int {
	if c.Sample == nil && own.MaxLength > 0 {
		return min(lengthOf(c), own.MaxLength)
	}
	return lengthOf(c)
}

// lengthOf returns the characters that a column's sampled values or its database type need, or 0.
func lengthOf(c columnar.Column) (length int) {
	if c.Sample != nil {
		return c.Sample.Length
	}
	if m := varchar.FindStringSubmatch(c.Native.Type); m != nil {
		length, _ = strconv.Atoi(m[1])
	}
	return length
}
