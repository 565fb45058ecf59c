// Package columnar holds a batch of rows column by column, and the types that its columns have. It does no I/O.
package columnar

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/internal/message"
)

// Kind is the kind of a column's values.
type Kind uint8

// The kinds. Their order is fixed: it is not written anywhere, but tables are indexed by it.
const (
	Bool        Kind = iota + 1
	Int8             // signed, 8 bits
	Int16            // signed, 16 bits
	Int32            // signed, 32 bits
	Int64            // signed, 64 bits
	Uint8            // unsigned, 8 bits
	Uint16           // unsigned, 16 bits
	Uint32           // unsigned, 32 bits
	Uint64           // unsigned, 64 bits
	Float32          // IEEE 754 binary32
	Float64          // IEEE 754 binary64
	Decimal          // exact, with a fixed scale; at most MaxPrecision digits
	Date             // days since 1970-01-01, proleptic Gregorian
	Time             // microseconds since midnight, of no time zone, less than a day
	Timestamp        // microseconds since 1970-01-01T00:00:00, of no time zone
	TimestampTZ      // microseconds since 1970-01-01T00:00:00Z; it keeps no zone of its own
	String           // UTF-8 text
	Binary           // bytes
	UUID             // 16 bytes
	JSON             // the text of one JSON value, RFC 8259
	List             // any number of values of one type: Fields[0], of whatever name
	Struct           // one value of each of Fields

	TimeNS        // Time in nanoseconds
	TimestampNS   // Timestamp in nanoseconds, which covers the years 1677 to 2262
	TimestampTZNS // TimestampTZ in nanoseconds
)

// MaxPrecision is the most digits that a decimal can have.
const MaxPrecision = 38

// Narrow is the most digits of a decimal that is held in Vector.I64; a wider one is in Vector.I128.
const Narrow = 18

// Type is a column's type.
type Type struct {
	Kind      Kind
	Map       bool     // of a list: its elements are the entries of a map; see MapOf
	Spells    Kind     // of a string: it is a source's text for a value of this kind, which has Precision and Scale
	Precision int      // of a decimal: digits in all, 1 to MaxPrecision
	Scale     int      // of a decimal: digits after the point, 0 to Precision
	Fields    []Column // of a struct, in order, at least one; of a list, the one of its elements, named Element
}

// Element is the name of the field of a list's elements.
const Element = "element"

// kindNames names the kinds as people write them. A list and a struct are written with their fields.
var kindNames = [...]string{Bool: "bool", Int8: "int8", Int16: "int16", Int32: "int32", Int64: "int64", Uint8: "uint8",
	Uint16: "uint16", Uint32: "uint32", Uint64: "uint64", Float32: "float32", Float64: "float64", Decimal: "decimal", Date: "date",
	Time: "time", Timestamp: "timestamp", TimestampTZ: "timestamptz", String: "string", Binary: "binary", UUID: "uuid", JSON: "json",
	List: "list", Struct: "struct", TimeNS: "time_ns", TimestampNS: "timestamp_ns", TimestampTZNS: "timestamptz_ns"}

func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Kinds gives all kinds, in order.
func Kinds() []Kind {
	var all []Kind
	for k := Bool; k <= TimestampTZNS; k++ {
		all = append(all, k)
	}
	return all
}

// Spans tells whether values of the kind are pieces of a batch's Data.
func (k Kind) Spans() bool { return k == String || k == Binary || k == JSON }

// Nested tells whether values of the kind are made of others.
func (k Kind) Nested() bool { return k == List || k == Struct }

// Column is one column of a schema, or a field of a nested type.
type Column struct {
	Name     string
	Type     Type
	Required bool // a missing or NULL value is a data error
	Cast     Cast // how a value of a source that has types of its own becomes one of Type

	Inferred bool      // the type was inferred, even if the schema is not Closed
	Unseen   bool      // the column has no values, and the first may need another type; set only by inference
	Notation *Notation // how a text source writes the values; nil for the default
	Sample   *Sample   // set only by inference; may be nil

	Declared bool // the type was declared, even if the schema is Closed
	Optional bool // the column is NULL in a file that lacks it
	Unused   bool // nothing needs its values, so a reader may check only that it exists, and yield NULLs
	// Lenient makes a string take the text of any JSON value, a timestamp take a date, and a
	// timestamptz take either as UTC. In CSV, it makes the text null a json value instead of NULL.
	Lenient bool

	Native Native // set if the source is a database
}

// Native is a column's type in a database server, for a table on a server of the same kind.
type Native struct {
	Server string // the name of the connector
	Type   string // that defines a column like it, in SQL; "" if it is unknown or not built in
	Family string // shared by the types that read each other's text; may be "" if that does not matter
	// Binary, from a source, offers values in the server's binary form. In a sink's schema, it means
	// that the column's strings are in that form.
	Binary bool
	// Definition, from a source, describes an enum, extension type or collation that Type leaves out.
	// In a sink's schema, it names those that the column keeps. Its format is internal.
	Definition string
	// Number, in a sink's schema, means that the column's strings are a database's numbers, which have no
	// precision or a higher one than a decimal can have. Some may not be numbers, such as NaN.
	Number bool
}

// Notation describes how a text source writes a column's dates or numbers.
type Notation struct {
	Format    string // strptime format of a date, time or timestamp
	Decimal   string // decimal separator; empty for the source's default
	Thousands string // digit group separator
	Zone      string // IANA time zone of the timestamps that have no offset
}

// Sample is what inference found out about a column besides its type.
type Sample struct {
	Warning      message.Message // why the type may be unexpected, and the fix; it follows the column's name
	Example      string          // the value that Warning quotes, unless that is only a word for NULL
	EvenIfCopied bool            // the warning also applies to Parquet passthrough
	Rare         bool            // hardly any record has the column
	Integral     bool            // every value is an integer, although some are written like 3.0
	Codes        bool            // more values mix letters with digits, like A17, than have a type

	// Declare, if not nil, is the type that Warning is about to suggest. DeclareOptions follow it in
	// the declaration.
	Declare        *Type
	DeclareOptions string
	OtherOptions   string // an alternative to DeclareOptions that fits the sample as well, or ""

	// Alternative, if not nil, is another type in which all the values can be read. It is for a
	// column that already has a type other than the inferred one.
	Alternative *Type
	// Initial, if not nil, is a type with room for values that the source announces but does not have
	// yet. It is for a column that has no type so far.
	Initial *Type

	Readings *Readings // nil if no notation reads all of the values
	Encoded  Encoded
	Uneven   bool // the values differ in length

	ZeroPadded string // the first value such as 007, or ""

	Date string // the first value, if most are dates in a notation that is read as text

	Rows int64 // sampled records of a text source
	Extent
	NonFinite bool // the column is a string only because no value is a finite number
}

// Encoded says whether all sampled values are bytes in base64, or in PostgreSQL's hexadecimal form.
type Encoded uint8

// The values of Encoded.
const (
	NotEncoded   Encoded = iota
	MayBeEncoded         // they are valid base64, but may as well be words or tokens
	IsEncoded
)

// Readings has the notations in which all sampled values of a column are numbers or dates.
type Readings struct {
	Columns []Column // each with its Notation, and with the Type and Sample that result
	Example string   // a value that needs the notation

	// At most one of these is set. With neither, the column's own type is the conventional reading.
	Proven   bool // the source shows that the first is right
	Doubtful bool // it has evidence of two readings, of which the column's own type is one unless that is string
}

// Extent measures the sampled values of a column that are not NULL.
type Extent struct {
	Values   int
	Length   int     // of the longest, in characters
	Others   int     // booleans, dates and times
	Numbers  *Digits // those that a decimal can hold, by size
	Min, Max int64   // bounds of zero and of those without a fraction,
	Wide     bool    // unless one cannot be read as an int64
}

// Digits counts the numbers that have so many significant digits before and after the point. It is a
// list rather than a slice, so that Sample stays comparable.
type Digits struct {
	Whole, Scale, Count int
	Next                *Digits
}

// Numbers gives the numbers of columns by their names: of the first one, where several have the same.
func Numbers(columns []Column) map[string]int {
	numbers := make(map[string]int, len(columns))
	for i, c := range slices.Backward(columns) {
		numbers[c.Name] = i
	}
	return numbers
}

// Nullable gives the columns with NULL allowed in them, and in all that they are made of, except map keys.
func Nullable(columns []Column) []Column {
	columns = slices.Clone(columns)
	for i := range columns {
		columns[i].Required = false
		columns[i].Type.Fields = Nullable(columns[i].Type.Fields)
		if t := columns[i].Type; t.Map {
			t.Fields[0].Required, t.Fields[0].Type.Fields[0].Required = true, true
		}
	}
	return columns
}

// Cast is what may be done to a value so that it is one of another type.
//
// Between timestamp and timestamptz, and for days, the zone is UTC. A float is the decimal that equals it, or else the one that
// its shortest text is, so that 0.1 is 0.1; a decimal is the float next to it, if that is cast back to the same decimal. -0 is the
// integer 0. A text is what Parse makes of it. Values out of range, and NaN where there is none, are refused by every cast.
type Cast uint8

// The casts.
const (
	CastSafe  Cast = iota // only between types of which the second holds every value of the first
	CastExact             // between any two that have values in common; a value that the second does not hold is refused
	CastLossy             // as CastExact, but digits, bits and fractions of seconds beyond the second type's are rounded off
)

// Schema is the columns of a batch, in order. A schema of no columns belongs to records that are copied unparsed.
type Schema struct {
	Columns []Column
	// Closed says that the columns were inferred. The source has these and no others: one more is an error, unless an option says
	// otherwise. So is a value that is not written as those are that they were inferred from.
	Closed bool
	// Strict says that the inferred types stand for those of the whole source, although they come from
	// a sample. A record that might have led to other types is an error, even if it fits.
	Strict bool
}

// Equal tells whether two types hold the same values. The name of a list's element, and casts, do not matter.
func (t Type) Equal(o Type) bool {
	return t.Kind == o.Kind && t.Map == o.Map && t.Precision == o.Precision && t.Scale == o.Scale &&
		slices.EqualFunc(t.Fields, o.Fields, func(a, b Column) bool {
			return (a.Name == b.Name || t.Kind == List) && a.Required == b.Required && a.Type.Equal(b.Type)
		})
}

// ListOf gives the type of lists of a type, whose elements may be NULL.
func ListOf(t Type) Type { return Type{Kind: List, Fields: []Column{{Name: Element, Type: t}}} }

// MapOf returns the type of maps whose values may be NULL. A map is a list of required
// struct<key!,value> entries, and code that has no use for the difference can treat it as one.
func MapOf(key, value Type) Type {
	entry := Type{Kind: Struct, Fields: []Column{{Name: "key", Type: key, Required: true}, {Name: "value", Type: value}}}
	return Type{Kind: List, Map: true, Fields: []Column{{Name: Element, Type: entry, Required: true}}}
}

// Transform returns a deep copy of c in which change was applied to c and every nested field.
func (c Column) Transform(change func(*Column)) Column {
	change(&c)
	c.Type.Fields = slices.Clone(c.Type.Fields)
	for i, f := range c.Type.Fields {
		c.Type.Fields[i] = f.Transform(change)
	}
	return c
}
