package schema

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/base/outcome"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// Numbers and dates in another notation, such as 1.250,50 and 28/01/2026, get the type that they would have
// in a clean file. The notation is stored with the column, so that a later file need not prove it again.

// errSampleInconclusive means that the rest of the source may decide between two readings of a column.
var errSampleInconclusive = errors.New("the sample has two readings")

// chooseNotations gives the undeclared columns the types of their readings, and sets r.notations. It fails if
// a column must have a type, and has two readings.
func (r *resolution) chooseNotations(ctx context.Context, now []columnar.Column) error {
	r.notations = map[string]columnar.Notation{}
	if !r.rules.text {
		return nil
	}
	recorded, err := r.recordedColumns(ctx)
	if err != nil {
		return err
	}

	for i, c := range now {
		if c.Sample == nil {
			continue
		}
		if slices.ContainsFunc(r.Plan.Types, func(t runstate.Column) bool { return t.Name == c.Name && t.Type == columnar.String.String() }) {
			if err := r.checkCodes(c); err != nil {
				return err
			}
		}
		if c.Declared || r.declares(c.Name) {
			continue
		}
		was := runstate.Column{Unseen: true}
		if at := slices.IndexFunc(recorded, named(c.Name)); at >= 0 {
			was = recorded[at]
		}
		if err := cmp.Or(r.checkVersion(c), r.checkEncoded(c), r.checkCodes(c), r.chooseNotation(&now[i], was)); err != nil {
			return err
		}
	}
	return nil
}

// chooseNotation is chooseNotations for one column. was describes it in the previous export.
func (r *resolution) chooseNotation(c *columnar.Column, was runstate.Column) error {
	known := columnar.Notation{Format: was.Format, Decimal: was.Decimal, Thousands: was.Thousands}
	found := c.Sample.Readings
	if found == nil {
		// Neither NULLs nor integers contradict the notation, so the job keeps it.
		if c.Type.Kind == 0 || c.Type.Kind == columnar.Int64 && known.Decimal != "" {
			r.notations[c.Name] = known
		}
		return nil
	}

	needsType, needsText := r.expectedOf(*c, was)
	if needsText {
		if writesOnlyCSV(r.Plan) && !r.Plan.Mentions(c.Name) { // a type would change nothing
			c.Sample.Warning, c.Sample.Declare = message.Message{}, nil
		}
		return nil
	}

	// What the job declares for one column holds for the others.
	known.Decimal = cmp.Or(known.Decimal, r.declaredDecimal())
	first := found.Columns[0].Notation
	chosen := slices.IndexFunc(found.Columns, func(reading columnar.Column) bool { return isSameReading(*reading.Notation, known) })
	if found.Proven && (r.declaredDecimal() != "." || first.Decimal != ",") {
		chosen = 0
	}
	hadPlainFractions := !was.Unseen && known.Decimal == "" && strings.HasPrefix(was.Type, "decimal")
	hasPlainFractions := c.Type.Kind != columnar.String && (hadPlainFractions || known.Decimal == ".")

	switch {
	case chosen >= 0:
		reading := found.Columns[chosen]
		reading.Sample.Rows = c.Sample.Rows
		c.Type, c.Sample = reading.Type, reading.Sample
		r.notations[c.Name] = *reading.Notation
	case !found.Doubtful || hasPlainFractions:
	case r.canSampleMore():
		return errSampleInconclusive
	case needsType || first.Decimal != "":
		return r.refuseReadings(*c)
	}
	return nil
}

// declaredDecimal returns the decimal separator that the job declares for a column, or "".
func (r *resolution) declaredDecimal() string {
	for _, d := range slices.Concat(r.Plan.Types, r.Plan.Selected) {
		if d.Decimal != "" {
			return d.Decimal
		}
	}
	return ""
}

// isSameReading reports whether two notations agree about the decimal separator, or the order of day and month.
func isSameReading(a, b columnar.Notation) bool {
	if a.Decimal != "" {
		return a.Decimal == b.Decimal
	}
	return strings.HasPrefix(b.Format, a.Format[:len("%d")])
}

// expectedOf reports whether a column's destination or history calls for a type, or for the text as it is.
func (r *resolution) expectedOf(c columnar.Column, was runstate.Column) (needsType, needsText bool) {
	p := r.Plan
	isString := c.Type.Kind == columnar.String
	isParsedByJob := isString && p.Transforms() && len(p.Forwarded([]columnar.Column{c})[0]) == 0
	if isParsedByJob || r.isUnused(c.Name) {
		return false, true
	}

	output := p.ExportedName(c.Name)
	for _, t := range r.tables {
		if at := t.find(output); at >= 0 {
			isStoredAsText := isText(t.columns[at].Type) && !t.isMoney(output)
			return !isStoredAsText, isStoredAsText
		}
	}

	// JSON has numbers, so their notation matters even if their spelling is kept.
	keepsSpelling := p.Source.KeepSpelling && (isString || writesOnlyCSV(p) && !p.Mentions(c.Name))
	wasText := was.Type == columnar.String.String()
	return !was.Unseen && !wasText || r.isVersion(output), keepsSpelling || wasText
}

func writesOnlyCSV(p plan.Plan) bool {
	return !slices.ContainsFunc(p.RowSinks(), func(s plan.Sink) bool { return s.Format != "csv" })
}

// isVersion reports whether an output column decides which row of a key is the newest.
func (r *resolution) isVersion(output string) bool {
	return slices.ContainsFunc(r.Plan.RowSinks(), func(s plan.Sink) bool { return s.Upserts() && s.Records.VersionColumn == output })
}

// checkVersion fails if a table would compare a column as text to find a key's newest row, although its values
// do not sort as text.
func (r *resolution) checkVersion(c columnar.Column) error {
	output := r.Plan.ExportedName(c.Name)
	isNumbered := c.Type.Kind == columnar.String && c.Sample.Uneven && c.Sample.Readings == nil // as v9 and v10 are
	storesText := func(t *table) bool {
		at := t.find(output)
		return at >= 0 && t.columns[at].Type.Kind == columnar.String
	}
	hasOtherOrder := spelling.IsNumber(c.Type.Kind) || c.Sample.Readings != nil
	isMisordered := isNumbered || hasOtherOrder && slices.ContainsFunc(r.tables, storesText)
	if !r.isVersion(output) || !isMisordered {
		return nil
	}

	return outcome.Failf(outcome.Usage, nil,
		"the version column %s is text, so its values would be compared letter by letter, and 9 would be newer than 10; "+
			"give the table's column a number or date type or, if the values do sort as text, add: %s",
		output, advice.Verbatim(r.Plan.TypeAdvice(format.TypeFlag(c.Name, columnar.Type{Kind: columnar.String})))).Because(cause.Columns)
}

// canSampleMore reports whether the source has rows beyond the sample that inference may read.
func (r *resolution) canSampleMore() bool {
	p := r.Plan
	isPartial := r.rows >= p.SampleLimit() && p.SampleLimit() == plan.DefaultSampleRows
	return isPartial && p.Source.Traits().Rereadable
}

// refuseReadings returns the failure for a column with two readings, with the flag for each.
func (r *resolution) refuseReadings(c columnar.Column) error {
	all := c.Sample.Readings.Columns
	if c.Type.Kind != columnar.String {
		all = append([]columnar.Column{{Type: c.Type, Notation: &columnar.Notation{Decimal: "."}}}, all...)
	}

	bad := &format.DataError{File: r.Plan.Source.Path, Offset: format.Unplaced, Column: c.Name, Value: c.Sample.Readings.Example, HasFlags: true}
	bad.Reason = advice.Plain("has two readings, and no other value shows which is right")
	choices := ""
	for _, reading := range all {
		n := reading.Notation
		var options []string
		for _, option := range [][2]string{{"format", n.Format}, {"decimal", n.Decimal}, {"thousands", strings.TrimSpace(n.Thousands)}} {
			if option[1] != "" {
				options = append(options, option[0]+"="+option[1])
			}
		}
		flag := format.TypeFlag(c.Name, format.Spacious(reading.Type), options...)
		choices += "\n  " + describeReading(*n) + ", add: " + r.Plan.TypeAdvice(flag)
	}
	bad.Advice = advice.Plain("choose one" + choices)
	return outcome.SourceFailure(bad)
}

func describeReading(n columnar.Notation) string {
	switch {
	case n.Decimal == ".":
		return "if a point separates decimals"
	case n.Decimal == ",":
		return "if a comma separates decimals, and a point thousands"
	case strings.HasPrefix(n.Format, "%d"):
		return "if the day comes first"
	}
	return "if the month comes first"
}

// applyNotations gives the plan's undeclared columns the notations that chooseNotations has found.
func (r *resolution) applyNotations() {
	for i := range r.Plan.Columns {
		c := &r.Plan.Columns[i]
		if !r.rules.text || r.declares(c.Name) || c.Value != "" {
			continue
		}

		n := r.notations[c.Name]
		if t, err := columnar.ParseType(c.Type); err != nil || !spelling.IsNumber(t.Kind) && !t.Kind.Temporal() {
			n = columnar.Notation{}
		}
		c.Format, c.Decimal, c.Thousands = n.Format, n.Decimal, n.Thousands
	}
}

// notatedType returns the type in which to read a column with a notation for a table. change is what the run
// does to the table's column, or nil.
func notatedType(sampled, stored columnar.Type, change *stage.ColumnChange, backend stage.Backend) columnar.Type {
	if change != nil {
		stored = change.Type
	}

	// A server converts a date or time itself, since it knows the zone. A format would drop the time of a date.
	dropsTime := stored.Kind == columnar.Date && sampled.Kind != columnar.Date
	isNumber := spelling.IsNumber(sampled.Kind) && spelling.IsNumber(stored.Kind) && stored.Precision <= columnar.MaxPrecision
	if isNumber || backend.TypedColumns && !dropsTime {
		return stored
	}
	return format.Spacious(sampled)
}

// mayBeEncoded reports whether the text for a binary column can be anything but the bytes themselves.
func mayBeEncoded(sampled columnar.Column) bool {
	return sampled.Type.Kind == 0 || sampled.Sample != nil && sampled.Sample.Encoded != columnar.NotEncoded
}

// checkEncoded fails if the text for a table's binary column has two readings.
func (r *resolution) checkEncoded(c columnar.Column) error {
	name := c.Name
	isBinary := func(t *table) bool { return t.isBinary(r.Plan.ExportedName(name)) }
	if c.Sample.Encoded != columnar.MayBeEncoded || !slices.ContainsFunc(r.tables, isBinary) {
		return nil
	}

	flag := func(k columnar.Kind) string { return r.Plan.TypeAdvice(format.TypeFlag(name, columnar.Type{Kind: k})) }
	return outcome.SourceFailure(&format.DataError{
		File: r.Plan.Source.Path, Offset: format.Unplaced, Column: name, HasFlags: true,
		Reason: advice.Plain("the table's column is binary, and the values may be base64 or plain text"),
		Advice: advice.Plain("choose one\n  if they are base64, add: " + flag(columnar.Binary) + "\n  if they are the bytes themselves, add: " + flag(columnar.String)),
	})
}
