package sqldb

import (
	"regexp"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/tableset"
)

// unfitValues handles the values of one field that the server holds but that are invalid for the
// field's type, such as MySQL's zero date 0000-00-00.
type unfitValues struct {
	captured bool // the job captures changes, so it cannot convert values in a query
	mirrored bool // the job has a mirror, so it cannot reject rows either

	typeFlag string // the flag that declares the column as a string, for advice
	isDate   bool   // the field is a date or timestamp
	nullZero bool   // a zero date is exported as NULL
	verbatim bool   // the column is cast to text, so the server's text can replace an invalid value

	kept  []keptValue     // the current block's values for restore, in row order
	spans []columnar.Span // scratch space for restore
}

// keptValue is the server's text of a value that could not be decoded.
type keptValue struct {
	row  int
	text string
}

// unfitValues returns the handling of invalid values that the plan implies for a field.
func (s *snapshot) unfitValues(f Field) unfitValues {
	text := columnar.Type{Kind: columnar.String}
	u := unfitValues{
		typeFlag: format.TypeFlag(f.Name, text),
		nullZero: s.plan.Source.NullZeroDates,
		verbatim: s.formatsLocally(f),
		isDate:   tableset.IsDate(f.Type),
	}

	// If the job renames the column, the suggested flag must rename it too.
	for _, c := range s.plan.Columns {
		if c.From == f.Name {
			u.typeFlag = format.TypeFlag(c.Name, text, "from="+c.From)
		}
	}
	u.typeFlag = s.plan.TypeAdvice(u.typeFlag)

	u.captured = s.plan.CapturesChanges()
	u.mirrored = slices.ContainsFunc(s.plan.Sinks, plan.Sink.Mirrors)
	return u
}

var zeroDate = regexp.MustCompile(`^0000-00-00( 00:00:00(\.0*)?)?$`)

// handleUnfit deals with a value that could not be decoded, for which the decoder has appended NULL.
// A zero date stays NULL if the job asks for that, and the value of a verbatim column is kept for
// restore. Any other value makes its row bad, with advice that the job can follow.
func (d *decoder) handleUnfit(row, column int, bad BadValue) {
	u := &d.unfit[column]
	zero := u.isDate && zeroDate.MatchString(bad.Value)
	if zero && u.nullZero {
		return
	}
	if u.verbatim && bad.Value != "" {
		u.kept = append(u.kept, keptValue{row, bad.Value})
		return
	}

	if bad.Advice.String() == "" {
		// SQLite's values are parsed directly as the declared type, so no cast has refused this one.
		cast := d.castAdvice[column]
		needsRounding := cast.round != "" && spelling.NeedsRounding(d.read[column].Type, []byte(bad.Value))

		switch {
		case needsRounding:
			bad.Advice = cast.text(true)
		case zero:
			bad.Advice = advice.Textf("use %s to export it as NULL, or %s to export it as text",
				advice.Verbatim("--zero-dates null").Fixing(cause.ZeroDates), u.typeFlag)
		case u.mirrored:
			bad.Advice = advice.Textf("to export it as text, give the mirror's column a text type and use %s", u.typeFlag)
		case u.captured:
			bad.Advice = advice.Textf("use %s to export it as text, or use %s",
				u.typeFlag, advice.Flags("--on-bad-row reject", "--rejects-to rejects"))
		default:
			bad.Advice = advice.Textf("use %s to export it as text, convert it in a query, or use %s",
				u.typeFlag, advice.Flags("--on-bad-row reject", "--rejects-to rejects"))
		}
	}
	d.reject(row, column, bad)
}

// restore puts the kept texts into the string vector v, in place of the NULLs that stood for them
// during the cast. It appends their bytes to data, which holds the vector's strings.
func (u *unfitValues) restore(v *columnar.Vector, data *[]byte) {
	if len(u.kept) == 0 {
		return
	}

	// v.Str has no entries for NULLs, so rebuild it by merging its spans with the kept values.
	u.spans = append(u.spans[:0], v.Str...)
	v.Str = v.Str[:0]
	others, kept := u.spans, u.kept
	for row, valid := range v.Valid {
		if valid != 0 {
			v.Str = append(v.Str, others[0])
			others = others[1:]
		} else if len(kept) > 0 && kept[0].row == row {
			v.Str = append(v.Str, columnar.Span{Off: uint32(len(*data)), Len: uint32(len(kept[0].text))})
			*data = append(*data, kept[0].text...)
			kept = kept[1:]
			v.Valid[row] = 1
			v.Nulls--
		}
	}

	u.kept = u.kept[:0]
}
