package sqlite

import (
	"bytes"
	"cmp"
	"context"
	"database/sql/driver"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// These are SQLite's storage classes. Any column can hold a value of any class, so a cell is one
// byte for the class, followed by the value's text.
const (
	classInteger byte = iota
	classReal
	classText
	classBlob
)

var classNames = [...]string{"INTEGER", "REAL", "TEXT", "BLOB"}

// encode returns the cell for a non-NULL value, reusing buffer.
func encode(buffer []byte, value driver.Value) []byte {
	cell := dbconn.AppendValue(append(buffer[:0], classText), value)

	switch value.(type) {
	case int64:
		cell[0] = classInteger
	case float64:
		cell[0] = classReal
		// Write a whole number as 1.0, as SQLite does. The "I" is that of an infinity.
		if !bytes.ContainsAny(cell, ".eI") {
			cell = append(cell, ".0"...)
		}
	case []byte:
		cell[0] = classBlob
	}
	return cell
}

// fieldFor returns a field that decodes to the wanted type, or to a type that can be cast to it.
// inferred means that the job's types come from a sample instead of being declared.
func fieldFor(want columnar.Column, inferred bool) sqldb.Field {
	t := want.Type
	switch k := t.Kind; {
	case k == columnar.Bool, k == columnar.Binary, k == columnar.UUID: // always decoded directly
	case k == columnar.JSON, k.Nested(), want.Cast == columnar.CastLossy:
		t = columnar.Type{Kind: columnar.String}
	case k == columnar.Float32:
		t.Kind = columnar.Float64
	}
	return sqldb.Field{Name: want.Name, Type: t, Decode: decoderFor(t, inferred)}
}

// decoderFor returns a decoder that accepts the values which t holds exactly. If the type is
// inferred, the decoder also requires a matching storage class, so that the text '007' does not
// become 7.
func decoderFor(t columnar.Type, inferred bool) sqldb.DecodeFunc {
	parse := sqldb.DecodeText(t)
	k := t.Kind
	rejectsText := inferred && k <= columnar.Decimal // the kinds up to Decimal are Bool and the numbers
	rejectsReal := inferred && k == columnar.Int64

	return func(v *columnar.Vector, cell []byte, at uint32) *sqldb.BadValue {
		class, text := cell[0], cell[1:]
		switch {
		case class == classText && len(text) == 0 && !k.Spans(): // as the shell's .import stores an empty field
			v.Null()
			return nil
		case inferred && class == classBlob && k != columnar.Binary && (k != columnar.String || !utf8.Valid(text)):
			return &sqldb.BadValue{
				Value:  string(text),
				Reason: "is a BLOB in a column inferred as " + t.String(),
				Advice: advice.DeclareAs("binary"),
			}
		case rejectsText && class == classText, rejectsReal && class == classReal:
			return sqldb.Unfit(string(text), "is "+classNames[class]+" in a column inferred as "+t.String())
		case class == classInteger && k == columnar.Bool && len(text) == 1 && text[0] <= '1':
			v.Bool = append(v.Bool, text[0] == '1')
			v.Valid = append(v.Valid, 1)
			return nil
		case class == classBlob && k == columnar.UUID && len(text) == 16:
			v.I128 = append(v.I128, columnar.Int128OfBytes([16]byte(text)))
			v.Valid = append(v.Valid, 1)
			return nil
		case class == classInteger && k == columnar.Float64:
			if n, _ := columnar.ParseInt64(text); n < -1<<53 || n > 1<<53 {
				return sqldb.Unfit(string(text), "has more digits than a float64 holds")
			}
		case class == classReal && !k.Spans():
			// Unless the value is kept as text, remove the ".0" that encode has added, so that a
			// whole number also parses as an integer.
			text = bytes.TrimSuffix(text, []byte(".0"))
		}

		return parse(v, text, at+1)
	}
}

// typesOf returns a type without parameters for each kind.
func typesOf(kinds ...columnar.Kind) (types []columnar.Type) {
	for _, k := range kinds {
		types = append(types, columnar.Type{Kind: k})
	}
	return types
}

// decimalType matches a declaration such as DECIMAL(10, 2), and captures its precision and scale.
var decimalType = regexp.MustCompile(`^(?:DECIMAL|NUMERIC)\s*\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\)$`)

// suggestedTypes returns the types that a column's declared type suggests, best first, or nil if it
// suggests none. It extends the affinity rules of https://sqlite.org/datatype3.html.
func suggestedTypes(declared string) []columnar.Type {
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(declared, w) })
	}

	if m := decimalType.FindStringSubmatch(declared); m != nil {
		if t, err := columnar.ParseType("decimal(" + m[1] + "," + cmp.Or(m[2], "0") + ")"); err == nil {
			return []columnar.Type{t}
		}
	}

	switch {
	case has("INT"):
		return typesOf(columnar.Int64)
	case has("CHAR", "CLOB", "TEXT", "JSON", "UUID"):
		return typesOf(columnar.String)
	case has("BLOB"):
		return typesOf(columnar.Binary)
	case has("REAL", "FLOA", "DOUB", "NUMERIC", "DECIMAL"):
		return typesOf(columnar.Float64)
	case has("BOOL"):
		return typesOf(columnar.Bool)
	case has("DATETIME", "TIMESTAMP"):
		return typesOf(columnar.Timestamp, columnar.TimestampTZ)
	case has("DATE"):
		return typesOf(columnar.Date)
	}
	return nil
}

// candidate is a type that has held all values of a column so far.
type candidate struct {
	columnar.Type
	decode     sqldb.DecodeFunc
	isDeclared bool
}

// holds reports whether the type holds a value. Only a declaration can show that a blob is text, or that an
// empty string is NULL.
func (c candidate) holds(scratch *columnar.Vector, cell []byte) bool {
	isStray := cell[0] == classBlob && c.Kind == columnar.String || cell[0] == classText && len(cell) == 1 && !c.Kind.Spans()
	return (c.isDeclared || !isStray) && c.decode(scratch, cell, 0) == nil
}

// candidates returns the types to try for a field, best first: those that its declaration suggests,
// and then general ones. The last is binary, which holds every value.
func (db *database) candidates(f sqldb.Field) (list []candidate) {
	types := suggestedTypes(f.Own.(string))

	// A cursor must be an integer or a time. Its declaration is ignored, because times are often
	// declared as TEXT.
	if c := db.plan.Source.Cursor; c != nil && c.Column == f.Name {
		types = typesOf(columnar.Int64, columnar.Date, columnar.Timestamp, columnar.TimestampTZ)
	}

	// A column of numbers may still have fractions.
	isNumber := len(types) > 0 && types[0].Kind <= columnar.Decimal
	for i, t := range append(types, typesOf(columnar.Int64, columnar.Float64, columnar.String, columnar.Binary)...) {
		list = append(list, candidate{t, decoderFor(t, true), i < len(types) || isNumber && !t.Kind.Spans()})
	}
	return list
}

// Sample implements sqldb.Sampler. It reads up to n rows, and returns a copy of the fields in which
// each has the first of its candidate types that holds every sampled value.
func (db *database) Sample(ctx context.Context, r sqldb.Relation, fields []sqldb.Field, n int64) ([]sqldb.Field, error) {
	rows, err := db.Read(ctx, r, fields)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	// left has the remaining candidates of each field. Until a value is seen, a field has the type
	// that its declaration suggests, if that is its first candidate.
	fields = slices.Clone(fields)
	left := make([][]candidate, len(fields))
	for i, f := range fields {
		left[i] = db.candidates(f)
		if types := suggestedTypes(f.Own.(string)); len(types) > 0 && types[0].Equal(left[i][0].Type) {
			fields[i].Type = types[0]
		}
	}

	seen := make([]bool, len(fields))
	var row []byte
	var scratch columnar.Vector
	for range n {
		row, err = rows.Append(row[:0])
		if err == io.EOF {
			// The whole relation has been read. Mark the types that no value has confirmed.
			for i, f := range fields {
				fields[i].Unseen = !seen[i] && f.Type.Kind != columnar.String
			}
			break
		}
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}

		// Drop the candidates that cannot decode this row's values.
		scratch.Reset(columnar.Type{})
		var offset uint32
		for i := range fields {
			var cell []byte
			cell, _, offset = sqldb.NextCell(row, offset)
			if cell != nil {
				left[i] = slices.DeleteFunc(left[i], func(c candidate) bool { return !c.holds(&scratch, cell) })
				fields[i].Type = left[i][0].Type // a candidate is always left, because binary holds everything
				seen[i] = true
			}
		}
	}

	return fields, nil
}
