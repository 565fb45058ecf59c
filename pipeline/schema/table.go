package schema

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/stall"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/origin"
	"github.com/clinkctl/clinkctl/internal/table/scope"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// table is a destination table that exists.
type table struct {
	sink    plan.Sink
	tables  stage.Tables
	columns []stage.TableColumn
	changes []stage.ColumnChange // that the run will make

	inferred []string // the columns that were created with an inferred type

	redefiner  features.Redefiner // nil if tables is not one
	definition features.Definition
	edited     []string // the columns whose type the run changes

	exact []string // see tablechange.Table

	renames map[string]string // that the run will make; columns has the new names

	former, retyped []string // as in origin.Written
}

// find returns the index of the table's column for a name, or -1.
func (t *table) find(name string) int { return tablechange.FindColumn(t.columns, name, t.exact...) }

// describeTables reads the columns of the plan's tables.
func (r *resolution) describeTables(ctx context.Context) error {
	p := r.Plan
	r.Plan.Resolved.TableDigest = ""
	for _, s := range p.RowSinks() {
		backend, err := r.Catalog.Backend(s.To)
		if err != nil || backend.Tables == nil {
			continue // opening the sink reports the error
		}

		done := stall.Wait(ctx, "read the columns of destination", s.To)
		t := &table{sink: s, tables: backend.Tables}
		err = t.describe(ctx, r.Sinks.Localize(s.Place()))
		done()

		// A plan that can do without the table is still shown. Its run reports the error.
		needsTable := p.AddColumns || p.Infer && r.rules.text && p.Select == ""
		if err != nil && needsTable {
			return outcome.DestinationFailure(s.To, err)
		}

		if p.Source.Format == "" { // for files, see distinguishTwins
			t.exact = exactNames(t.definition, r.written)
		}
		if t.definition.Key != nil {
			r.createdKey = t.definition.Key
		}
		if err == nil && t.columns != nil {
			r.tables = append(r.tables, t)
		}
		if t.columns != nil && p.Source.FailedTo != "" {
			columns, _ := json.Marshal(t.columns) // cannot fail
			r.Plan.Resolved.TableDigest = runstate.DigestOf(append(columns, r.Plan.Resolved.TableDigest...))
		}
	}

	r.rules.follows = !r.rules.text && len(r.tables) > 0 && len(r.tables) == len(p.RowSinks())
	assumeRenames(r)
	return nil
}

// exactNames returns tablechange.Table.Exact.
func exactNames(d features.Definition, w origin.Written) []string {
	if !d.CaseSensitive {
		return nil
	}
	return slices.AppendSeq(slices.Clone(w.Former), maps.Keys(w.Types))
}

// distinguishTwins sets the exact names of the tables for a source of files. The spelling of a header may
// change from one file to the next, so case matters only for names of which the source has several spellings.
func (r *resolution) distinguishTwins(columns []columnar.Column) {
	if r.Plan.Source.Format == "" {
		return
	}

	spellings := map[string][]string{}
	for _, c := range columns {
		folded := strings.ToLower(c.Name)
		spellings[folded] = append(spellings[folded], c.Name)
	}
	for _, t := range r.tables {
		t.exact = nil
		for _, names := range spellings {
			if len(names) > 1 && t.definition.CaseSensitive {
				t.exact = append(t.exact, names...)
			}
		}
	}
}

func (r *resolution) inTable(name string) bool {
	return slices.ContainsFunc(r.tables, func(t *table) bool { return t.find(name) >= 0 })
}

func (r *resolution) inEveryTable(name string) bool {
	return !slices.ContainsFunc(r.tables, func(t *table) bool { return t.find(name) < 0 })
}

// createsTableFromNothing reports whether a header without rows would decide the types of a new table.
func (r *resolution) createsTableFromNothing() bool {
	p := r.Plan
	return r.rules.text && r.rows == 0 && r.rules.fixedSchema && !r.rules.frozen && len(r.tables) == 0 && p.OnEmpty != plan.EmptyWrite
}

// tableColumns sets the columns in which to parse a text source for the plan's first existing table.
// It returns false if there is none.
func (r *resolution) tableColumns(ctx context.Context, now []columnar.Column) (bool, error) {
	p := &r.Plan
	isForeignLine := r.rules.untyped && !slices.ContainsFunc(now, func(c columnar.Column) bool { return r.inTable(c.Name) })

	var deferred []columnar.Column
	now = slices.DeleteFunc(slices.Clone(now), func(c columnar.Column) bool {
		if len(r.tables) > 0 && p.AddColumns && r.canDefer(c) && !r.inTable(c.Name) && !isForeignLine {
			deferred = append(deferred, c)
			return true
		}
		return false
	})

	if err := r.fitTables(ctx, now); err != nil {
		return false, err
	}
	unsampled := r.unsampledKeys(now)
	now = append(now, unsampled...)

	for _, s := range p.RowSinks() {
		backend, err := r.Catalog.Backend(s.To)
		if err != nil {
			continue // opening the sink reports the error
		}
		columns, err := r.parseTypes(ctx, s, backend, now)
		if err != nil {
			return false, outcome.DestinationFailure(s.To, err)
		}
		if len(columns) == 0 {
			continue
		}

		p.Columns = evolution{}.fresh(columns...)
		for _, c := range columns {
			if r.readsLeniently(c.Type, backend) {
				p.Resolved.Lenient = append(p.Resolved.Lenient, c.Name)
			}
		}

		r.deferColumns(deferred)
		r.warnAboutAbsent(ctx, now)
		r.allowAbsent(func(name string) bool {
			return p.AddColumns && !r.nullWouldReplace(name) || indexOf(unsampled, name) >= 0
		})
		return true, nil
	}
	return false, nil
}

// readsLeniently reports whether a column that has a table's type belongs in Resolved.Lenient.
func (r *resolution) readsLeniently(t columnar.Type, backend stage.Backend) bool {
	switch kind := t.Kind.Micros(); {
	case kind == columnar.String, hasStruct(t):
		return !r.rules.untyped
	case kind == columnar.JSON:
		return r.rules.untyped
	default:
		return backend.TypedColumns && isTimestamp(kind)
	}
}

// nullWouldReplace reports whether writing NULL to a column differs from leaving it out, as a run
// does if none of its files has it.
func (r *resolution) nullWouldReplace(name string) bool {
	return slices.ContainsFunc(r.tables, func(t *table) bool {
		at := t.find(name)
		return at >= 0 && (t.columns[at].Default || t.sink.Upserts())
	})
}

// warnAboutAbsent logs the table's columns that a CSV source had in the job's previous run, and lacks now.
func (r *resolution) warnAboutAbsent(ctx context.Context, now []columnar.Column) {
	if !r.rules.untyped || r.rows == 0 || r.Plan.OnlyUpserts() {
		return
	}

	recorded, _ := r.recordedColumns(ctx) // only a warning depends on them
	var absent []string
	for _, c := range recorded {
		if r.find(now, c.Name) < 0 && r.inTable(c.Name) && c.Value == "" && r.Plan.Infers(c.Name) {
			absent = append(absent, c.Name)
		}
	}
	if len(absent) > 0 {
		message.Warnf("missing_column", "the source lacks columns that the previous run had, so they get their defaults or NULL").
			Log(r.Log, "columns", outcome.Abbreviate(absent))
	}
}

// keepSelectedText reads as text the columns that a select list only passes to the text columns of tables.
func (r *resolution) keepSelectedText(now []columnar.Column) {
	p := &r.Plan
	if len(r.tables) < len(p.RowSinks()) {
		return
	}

	for i, outputs := range p.Forwarded(now) {
		isOther := func(t *table) bool {
			return slices.ContainsFunc(outputs, func(name string) bool {
				at := t.find(name)
				return at < 0 || t.columns[at].Type.Kind != columnar.String
			})
		}
		if c := &now[i]; len(outputs) > 0 && !c.Declared && !slices.ContainsFunc(r.tables, isOther) {
			c.Type = columnar.Type{Kind: columnar.String}
			c.Declared = true
			if !r.rules.untyped {
				p.Resolved.Lenient = append(p.Resolved.Lenient, c.Name)
			}
		}
	}
}

// keepNestedJSON reads as JSON the nested columns that every destination will create as JSON, so that
// the run that creates them stores their values as written, as later runs do.
func (r *resolution) keepNestedJSON(now []columnar.Column) {
	sinks := r.Plan.RowSinks()
	for i, c := range now {
		needsType := func(s plan.Sink) bool {
			backend, _ := r.Catalog.Backend(s.To) // opening the sink reports the error
			tables, ok := backend.Tables.(features.JSONTables)
			return !ok || !tables.StoresAsJSON(r.rules.withHeadroom(c.Type))
		}
		isNew := c.Type.Kind.Nested() && !c.Declared && !r.inTable(c.Name)
		if isNew && len(sinks) > 0 && !slices.ContainsFunc(sinks, needsType) && !r.Plan.Mentions(c.Name) {
			now[i].Type = columnar.Type{Kind: columnar.JSON}
			now[i].Declared = true
		}
	}
}

// unsampledKeys returns the columns of a job's only table that JSON records may have after the sample.
// Reading them must not replace a default or an existing value with NULL.
func (r *resolution) unsampledKeys(now []columnar.Column) (keys []columnar.Column) {
	p := r.Plan
	hasOneTable := len(r.tables) == 1 && len(p.RowSinks()) == 1
	mayHaveMoreKeys := len(p.Selected) == 0 && r.mayHide(now) && p.Source.Options["missing"] != "fail"
	if !hasOneTable || p.OnlyUpserts() || !mayHaveMoreKeys {
		return nil
	}

	t := r.tables[0]

	// The indexes are shifted by one, because find returns -1 for a column that the table lacks.
	read := make([]bool, len(t.columns)+1)
	for _, c := range now {
		read[t.find(c.Name)+1] = true
	}

	for i, c := range t.columns {
		renamed := slices.ContainsFunc(p.Types, func(d runstate.Column) bool { return d.From == c.Name })
		if !read[i+1] && !renamed && c.Nullable && !c.Default && c.Type.Kind != 0 {
			keys = append(keys, columnar.Column{Name: c.Name, Type: c.Type})
		}
	}
	return keys
}

// parseTypes returns the columns with the types of a sink's table, as they will be once it is altered,
// or nil if it has none.
func (r *resolution) parseTypes(ctx context.Context, s plan.Sink, backend stage.Backend, now []columnar.Column) ([]columnar.Column, error) {
	t := &table{}
	if at := slices.IndexFunc(r.tables, func(t *table) bool { return t.sink.To == s.To }); at >= 0 {
		t = r.tables[at]
	} else if backend.Tables != nil || backend.Columns == nil {
		return nil, nil
	}

	isStored := func(c columnar.Column) bool {
		return !(s.Upserts() && isRowKind(c)) && (t.find(c.Name) >= 0 || t.change(c.Name) == nil)
	}
	stored, err := r.storedTypes(ctx, s, backend, t, slices.DeleteFunc(slices.Clone(now), func(c columnar.Column) bool { return !isStored(c) }))
	if err != nil || stored == nil {
		return nil, err
	}

	columns := stored // an empty source has the table's columns, since it can still replace its rows
	if len(now) > 0 {
		columns = slices.Clone(now)
		for i, c := range now {
			if isStored(c) {
				columns[i] = stored[0]
				stored = stored[1:]
			}
		}
	}

	// A table that is the only sink parses the text itself, so it accepts all that its server does.
	p := r.Plan
	byServer := len(p.Sinks) == 1 && p.Where == "" && p.Source.EffectiveOptions()["decimal"] != "," && !backend.TypedColumns
	for i, c := range columns {
		var sampled columnar.Column
		if len(now) > 0 {
			sampled = now[i]
		}

		own, _ := t.inferredColumn(c.Name)
		inferred := !backend.TypedColumns && t.infers(c.Name)
		byServer := byServer && !inferred && r.notations[c.Name] == columnar.Notation{}
		switch change := t.change(c.Name); {
		case s.Upserts() && isRowKind(c):
		case r.notations[c.Name] != columnar.Notation{} && sampled.Type.Kind != 0:
			columns[i].Type = notatedType(sampled.Type, c.Type, change, backend)
		case inferred && change == nil:
			columns[i].Type = inferredType(sampled, own)
			if columns[i].Type.Kind.Micros() == columnar.Timestamp { // a date is its midnight, as for the server
				r.Plan.Resolved.Lenient = append(r.Plan.Resolved.Lenient, c.Name)
			}
		case byServer && change == nil && slices.ContainsFunc(s.ReplaceWhere(), func(on scope.Condition) bool { return on.Find(columns) == i }):
			// The data path compares its values.
		case change == nil && !backend.TypedColumns && t.isBinary(c.Name) && mayBeEncoded(sampled):
			columns[i].Type = columnar.Type{Kind: columnar.Binary}
		case byServer && t.isMoney(c.Name) && sampled.Type.Kind == columnar.Decimal: // the server's locale may have another point
			columns[i].Type = format.Spacious(sampled.Type)
		case byServer && r.rules.untyped:
			columns[i].Type = columnar.Type{Kind: columnar.String}
		case byServer:
			columns[i].Type = columnar.Type{Kind: columnar.JSON}
		case change != nil && change.Type.Precision > columnar.MaxPrecision:
			columns[i].Type = now[i].Type
		case change != nil:
			columns[i].Type = change.Type
		case r.keepsDigits(t, columns, i):
			columns[i].Type = columnar.Type{Kind: columnar.String}
			r.Plan.Resolved.Numeric = append(r.Plan.Resolved.Numeric, c.Name)
		}
	}
	return columns, nil
}

// keepsDigits reports whether column i can be passed as text to a numeric that has no scale, which
// stores 1.5 and 1.50 as written. A filter or another sink needs a number, and so one scale for all.
func (r *resolution) keepsDigits(t *table, columns []columnar.Column, i int) bool {
	p := r.Plan
	at := t.find(columns[i].Name)
	if at < 0 || t.columns[at].Declared != "numeric" {
		return false
	}

	hasDecimalCommas := p.Source.EffectiveOptions()["decimal"] == ","
	return len(p.RowSinks()) == 1 && !hasDecimalCommas && len(p.Forwarded(columns)[i]) > 0
}

// storedTypes gives columns the types in which a table's present definition has their text parsed.
func (r *resolution) storedTypes(ctx context.Context, s plan.Sink, backend stage.Backend, t *table, columns []columnar.Column) ([]columnar.Column, error) {
	if backend.Columns != nil {
		defer stall.Wait(ctx, "read the columns of destination", s.To)()
		return backend.Columns(ctx, r.Sinks.Localize(s.Place()), columns)
	}

	versioned := s.Upserts() && s.Records.VersionColumn != "" // a delete may lack its version; the sink checks the other rows
	for i, c := range columns {
		if at := t.find(c.Name); at >= 0 && t.columns[at].Type.Kind != 0 { // the sink reports the others
			columns[i].Type = t.columns[at].Type
			columns[i].Required = !t.columns[at].Nullable && !versioned
		}
	}
	return columns, nil
}

func (t *table) isBinary(name string) bool {
	at := t.find(name)
	return at >= 0 && t.columns[at].Type.Kind == columnar.Binary
}

func (t *table) isMoney(name string) bool {
	at := t.find(name)
	return at >= 0 && t.columns[at].Declared == "money"
}

// change returns what the run will do to a column, or nil.
func (t *table) change(name string) *stage.ColumnChange {
	if at := slices.IndexFunc(t.changes, func(c stage.ColumnChange) bool { return c.Name == name }); at >= 0 {
		return &t.changes[at]
	}
	return nil
}
