package schema

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/table/widen"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/expr/lineage"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// mixedTypes says what happens to a directory whose files have different types, and how to avoid it.
const mixedTypes = "earlier Parquet files keep their types, so readers that apply the first file's types to the directory fail or silently round values; " +
	"export to a new directory, export the earlier keys again with the same types and --overwrite, or read with union_by_name in DuckDB"

const (
	acceptLine = "\n  to accept the change, add: "
	rejectLine = "\n  to set aside the rows that do not fit, add: "
)

var rejectFlags = []string{"--on-bad-row reject", "--rejects-to rejects"}

// refuse returns the failure for columns that the job may not change, with the flags that allow it.
func (r *resolution) refuse(c *comparison) error {
	d := c.refused
	why := cause.OfColumns(r.storableNames(d)...)
	problem := strings.TrimSpace("the source's columns differ from those of the previous run " + string(c.run)) // which may be unknown
	text := advice.Textf("%s: %s", problem, strings.Join(d.Lines(), "; "))
	if slices.ContainsFunc(d.Missing, func(d Difference) bool { return d.known.Required }) {
		return outcome.Failf(outcome.Usage, nil, "%s\n  check that this is the right source; if it is, declare its columns as source.columns in the job file", text).Because(why)
	}

	var policy, types []string
	if len(d.Missing) > 0 {
		policy = []string{"--on-schema-change evolve"}
	} else if len(d.Added)+len(newFieldsOf(d.Incompatible)) > 0 {
		policy = []string{"--on-schema-change add"}
	}

	caveats := ""
	for _, missing := range d.Missing {
		if sqlparse.Lookup(lineage.Masks(r.Plan.Select), missing.Column) >= 0 && !r.Plan.Mentions(missing.Column) {
			text = advice.Textf("%s\n    %s was not exported, so it is enough to remove it from EXCLUDE", text, missing.Column)
		}
	}

	for _, d := range d.Incompatible {
		if d.NewFields != nil { // the policy accepts it
			continue
		}
		to := r.holdingBoth(d)
		types = append(types, format.TypeFlag(d.Column, to))
		if to.Kind == columnar.String {
			caveats += r.orderCaveat(c.next, d.Column)
		}
	}

	if len(types) > 0 && r.Plan.InDuckDB() {
		return outcome.Failf(outcome.Usage, nil, "%s\n  declare the columns of the query's tables, or CAST its values to the earlier types", text).Because(why)
	}
	if len(types) > 0 && !r.Plan.RejectsBadRows() && r.canRejectAll(d.Incompatible) {
		text = advice.Textf("%s%s%s", text, rejectLine, advice.Flags(slices.Concat(policy, rejectFlags)...))
	}
	accept := advice.Flags(policy...)
	if len(types) > 0 { // a type is always given as a flag, and a mixture could not be pasted
		accept = advice.Verbatim(strings.Join(slices.Concat(policy, types), " "))
	}
	switch ofMany := len(types) > 0 && isOneOfMany(r.Plan); {
	case ofMany && !r.Plan.CapturesChanges() && r.exportsAllRows() && !r.startsAfresh(): // --type would apply to every table
		accept = advice.Flags("--on-schema-change follow")
	case ofMany:
		caveats += "\n  with many tables, list the values of --type under types, in this table's entry of the job file"
	}
	if len(types) > 0 && r.rules.frozen {
		caveats += "\n  if a type changes, " + mixedTypes
	}
	return outcome.Failf(outcome.Usage, nil, "%s%s%s%s", text, acceptLine, accept, caveats).Because(why)
}

// storableNames returns the columns of a diff whose names are certainly not values of a row.
func (r *resolution) storableNames(d Diff) []string {
	known := columnsOf(slices.Concat(d.Incompatible, d.Missing))

	// The header of a text file may be a row, and the keys of JSON objects can be data.
	if r.rules.text {
		return known
	}
	return append(known, columnsOf(d.Added)...)
}

func (r *resolution) canRejectAll(all []Difference) bool {
	return !slices.ContainsFunc(all, func(d Difference) bool { return !r.canReject(d) })
}

// holdingBoth returns a type that holds a column's earlier values and its new ones. If the job rejects
// bad rows, a few values that are not numbers do not count.
func (r *resolution) holdingBoth(d Difference) columnar.Type {
	k := r.rules
	now := d.source.Type
	was := d.known.Type

	if _, exact := fixed(was); exact && k.text && d.source.Sample != nil {
		need := needed(d.source.Sample.Extent, was)
		widened := d
		widened.known.Type, _ = widen.Number(was, need)

		rejectsOthers := r.Plan.RejectsBadRows() && !widened.hasChanged()
		if onlyNumbers(d.source) || rejectsOthers {
			now = need
		}
	}

	if t, ok := widen.Number(was, now); ok && t.Precision <= columnar.MaxPrecision {
		if k.text {
			t = format.Spacious(t)
		}
		return t
	}

	text := columnar.Type{Kind: columnar.String}
	switch nested := now.Kind.Nested() || was.Kind.Nested(); {
	case now.Equal(was), now.Kind.IsNanos() && now.Kind.Micros() == was.Kind:
		return now
	case k.text && now.Kind == columnar.Struct && was.Kind == columnar.Struct && r.Plan.Mentions(d.Column): // JSON has no fields
		return k.mergedFields(k.withHeadroom(now), was)
	case k.text && !k.untyped && nested && was.Kind != columnar.String:
		return columnar.Type{Kind: columnar.JSON}
	case !k.text && (casts(was, now) || !casts(now, text)):
		return now
	}
	return text
}

// mergedFields returns a struct with the fields of was, and then the new ones of now.
func (k evolution) mergedFields(now, was columnar.Type) columnar.Type {
	was.Fields = slices.Clone(was.Fields)
	for _, f := range now.Fields {
		at := indexOf(was.Fields, f.Name)
		if at < 0 {
			was.Fields = append(was.Fields, f)
			continue
		}
		switch old := &was.Fields[at].Type; {
		case f.Type.Kind == columnar.Struct && old.Kind == columnar.Struct:
			*old = k.mergedFields(f.Type, *old)
		case !k.holds(f.Type, *old):
			*old = f.Type
		}
	}
	return was
}

// lacksColumns returns the error for a table that lacks some of the source's columns. related means that
// it has others of them.
func (f *fitting) lacksColumns(related bool) error {
	t, added, renames := f.table, f.change.Added, f.renameFlags()
	why := cause.OfColumns(f.r.storableNames(Diff{Added: added})...)

	var own, lacked []string
	for _, c := range t.columns {
		own = append(own, c.Name)
	}
	for _, d := range added {
		lacked = append(lacked, strconv.Quote(d.Column))
	}
	text := fmt.Sprintf("the table has no column %s (it has %s); ", strings.Join(lacked, " or "), outcome.Abbreviate(own))
	if len(renames) > 0 {
		return stage.Refuse(why.Mark(advice.Errorf("%sload the table's own columns, unless these are new ones, which %s adds%s%s",
			text, advice.Flags("--on-schema-change add"), acceptLine, advice.Verbatim(strings.Join(renames, " ")))))
	}
	if related && f.input.Doubtful {
		return stage.Refuse(why.Mark(advice.Errorf("%sthe source also lacks most of those, so check that it is the right one%s%s",
			text, acceptLine, advice.Flags("--on-schema-change add"))))
	}
	if !related {
		return stage.Refuse(why.Mark(advice.Errorf("%scheck the source and its header, or rename its columns with %s", text, advice.Key("source.columns"))))
	}
	return stage.Refuse(why.Mark(advice.Errorf("%sselect and rename columns with %s, or let the run alter the table%s%s",
		text, advice.Key("source.columns"), acceptLine, advice.Flags("--on-schema-change add"))))
}

// renameFlags returns the flags that load each new column into a column of the table that has a similar
// name and would get no values.
func (f *fitting) renameFlags() (flags []string) {
	if f.r.Plan.Select != "" { // --type names the source's columns, and the new ones may be others
		return nil
	}

	unwritten := slices.Clone(f.table.columns)
	for _, c := range f.input.Source {
		unwritten = slices.DeleteFunc(unwritten, func(own stage.TableColumn) bool { return strings.EqualFold(own.Name, c.Name) })
	}

	for _, d := range f.change.Added {
		at := slices.IndexFunc(unwritten, func(own stage.TableColumn) bool { return isRespelled(d.Column, own.Name) })
		if at < 0 {
			continue
		}

		t := d.source.Type
		if own := unwritten[at].Type; own.Kind != 0 && f.r.rules.text {
			t = own
		}
		flags = append(flags, f.r.Plan.TypeAdvice(format.TypeFlag(unwritten[at].Name, t, "from="+f.r.sourceName(d.Column))))
		unwritten = slices.Delete(unwritten, at, at+1)
	}
	return flags
}

// isRespelled reports whether two names have the same letters and digits, as First Name and first_name do.
func isRespelled(a, b string) bool {
	essential := func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}
	return strings.Map(essential, a) == strings.Map(essential, b)
}

// cannotWiden returns the error for columns whose new values need a type that the table, or the job's
// Parquet files, cannot take.
func (r *resolution) cannotWiden(ctx context.Context, t *table, refused []Difference, why string) error {
	_, err := r.tryAlter(ctx, t, refused)

	var inPlace, beside []string
	for _, d := range refused {
		to := d.change.Type
		if to.Precision > columnar.MaxPrecision {
			to = columnar.Type{Kind: columnar.String}
		}
		to = format.Spacious(to)
		inPlace = append(inPlace, r.redeclare(d.Column, to))
		beside = append(beside, r.Plan.TypeAdvice(format.TypeFlag(successor(t, d.Column, to), to, "from="+r.sourceName(d.Column))))
	}
	text := advice.Plain(why)
	if !r.Plan.RejectsBadRows() && r.canRejectAll(refused) && !slices.ContainsFunc(refused, func(d Difference) bool { return d.change.Length > 0 }) {
		text = advice.Textf("%s%s%s", why, rejectLine, advice.Flags(rejectFlags...))
	}

	needsValue := func(d Difference) bool {
		return r.nullWouldReplace(d.Column) || !t.columns[t.find(d.Column)].Nullable
	}
	var fix string
	switch {
	case err == nil && r.rules.text: // only the files are in the way
		fix = acceptLine + strings.Join(inPlace, " ") + "\n  if a type changes, " + mixedTypes
	case slices.ContainsFunc(refused, needsValue):
		fix = "\n  change the table by hand, or load a new one"
	default:
		fix = fmt.Sprintf("%s%s\n  that loads the values into new columns, and leaves %s NULL in new rows; keep it for later runs, or load a new table instead",
			acceptLine, strings.Join(beside, " "), strings.Join(columnsOf(refused), ", "))
	}
	return stage.Refuse(cause.OfColumns(columnsOf(refused)...).Mark(advice.Errorf("%s%s", text, fix)))
}

// AdviseField turns a decoder's advice to declare a nested field, which cannot be declared, into a flag
// for its column.
func (resolver *Resolver) AdviseField(ctx context.Context, p plan.Plan, bad *format.DataError) {
	source, err := p.Scope()
	advised := bad.Advice.Declarations()
	if bad.Cause == cause.LostSpelling { // JSON keeps any spelling
		advised = []string{columnar.JSON.String()}
	}
	if err != nil || len(advised) == 0 || p.Source.Format != "ndjson" {
		return
	}

	r := &resolution{Resolver: resolver, Resolution: Resolution{Plan: p}}
	field, err := columnar.ParseType(advised[0])
	if err != nil { // a field cannot have a notation
		field = columnar.Type{Kind: columnar.JSON}
	}

	for _, c := range source.Columns {
		from := r.sourceName(c.Name)
		to := withField(c.Type, from, bad.Column, format.Spacious(field))
		if from == bad.Column || to.Equal(c.Type) || r.declares(c.Name) {
			continue
		}

		bad.Advice = advice.Textf("fix the source, or use %s", r.redeclare(c.Name, to))
		_ = r.describeTables(ctx) // without them, that advice stands
		for _, t := range r.tables {
			switch at := t.find(c.Name); {
			case at < 0 || !t.columns[at].Type.Kind.Nested():
			case r.Plan.Transforms() || len(r.Plan.Selected) > 0 || r.nullWouldReplace(c.Name) || !t.columns[at].Nullable:
				bad.Advice = advice.Textf("fix the source, or load a new table with %s", r.redeclare(c.Name, to))
			default:
				bad.Advice = advice.Textf("fix the source, or load a new column and leave %s NULL in new rows, by adding to this and later runs: --on-schema-change evolve %s",
					c.Name, format.TypeFlag(successor(t, c.Name, to), to, "from="+from))
			}
		}
	}
}

// withField returns t, which is at path, with another type for the field at target.
func withField(t columnar.Type, path, target string, field columnar.Type) columnar.Type {
	if path == target {
		return field
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		t.Fields[i].Type = withField(f.Type, path+"."+f.Name, target, field)
	}
	return t
}

// redeclare returns the flag that gives a column another type.
func (r *resolution) redeclare(column string, to columnar.Type) string {
	if from := r.sourceName(column); from != column {
		return format.TypeFlag(column, to, "from="+from)
	}
	return format.TypeFlag(column, to)
}

func (r *resolution) sourceName(column string) string {
	for _, c := range slices.Concat(r.Plan.Selected, r.Plan.Types) {
		if c.Name == column && c.From != "" {
			return c.From
		}
	}
	return column
}

// successor returns the first of name_2, name_3 and so on that the table lacks, or already has with the
// given type.
func successor(t *table, name string, to columnar.Type) string {
	for n := 2; ; n++ {
		next := fmt.Sprintf("%s_%d", name, n)
		at := t.find(next)
		if at < 0 {
			return next
		}
		if own := t.columns[at]; own.Type.Equal(to) && own.Length == 0 {
			return next
		}
	}
}

// warnAboutMisfits logs the columns that keep their types at the cost of rejected rows.
func (r *resolution) warnAboutMisfits(misfits []Difference) {
	for _, d := range misfits {
		message.Warnf("narrow_column", "column %s keeps its type, so the rows with values that do not fit it are rejected", d.Column).
			AboutOutput().Log(r.Log, "type", d.From)
	}
}

// warnAboutFirstValues logs the columns that stay strings although their first values have another type.
func (r *resolution) warnAboutFirstValues(c *comparison, now []columnar.Column) {
	for _, then := range c.columns {
		at := indexOf(now, then.Name)
		if !then.Unseen || then.Guessed() || at < 0 || now[at].Declared {
			continue
		}

		isUnchanged := func(next runstate.Column) bool { return next.Name == then.Name && next.Type == then.Type }
		if !slices.ContainsFunc(c.next, isUnchanged) {
			continue
		}
		if t := now[at].Type; t.Kind != 0 && t.Kind != columnar.String {
			text := advice.Textf("column %s had no values when it was first exported, so it stays a string and sorts as text; to change that, use %s",
				then.Name, advice.Verbatim(format.TypeFlag(then.Name, format.Spacious(r.rules.withHeadroom(t)))))
			if r.rules.frozen {
				text = advice.Textf("%s, but %s", text, mixedTypes)
			}

			warning := message.Warnf("inferred_type", "%s", text)
			warning.OfOutput = !r.rules.frozen // mixedTypes says itself how to replace the output
			warning.Log(r.Log)
		}
	}
}

// warnAboutPolicy logs where on_schema_change has no effect. extend is meant to suit every job.
func (r *resolution) warnAboutPolicy() {
	p := r.Plan
	if !p.AddColumns || p.Extend {
		return
	}
	for _, s := range p.RowSinks() {
		switch backend, err := r.Catalog.Backend(s.To); {
		case err != nil, backend.Tables != nil:
		case s.Records != nil:
			message.Warnf("no_effect", "%s has no effect on a destination without a table to alter, except that the job's inferred columns may change", advice.Key("on_schema_change")).
				AboutOutput().Log(r.Log, "destination", s.To)
		case !p.Infer && len(p.Columns) == 0:
			message.Warnf("no_effect", "%s has no effect, because records are copied without parsing; set %s to have them parsed", advice.Key("on_schema_change"), advice.Key("sample_rows")).
				AboutOutput().Log(r.Log, "destination", s.To)
		}
	}
}
