package sqlparse

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/manual"
)

type typeRule struct {
	Pos     Pos
	Element *typeRule    `parser:"( ('ARRAY' | 'LIST') '<' @@ '>'"`
	Entry   []*typeRule  `parser:"| 'MAP' ( '<' @@ ',' @@ '>' | '(' @@ ',' @@ ')' )"`
	Fields  []*fieldRule `parser:"| ('ROW' | 'STRUCT') ( '<' @@ (',' @@)* '>' | '(' @@ (',' @@)* ')' )"`
	Name    string       `parser:"| @Word ('PRECISION' | 'VARYING')?"`
	Args    []string     `parser:"  ( '(' @Number (',' @Number)? ')' )?"`
	Zoned   bool         `parser:"  ( (@'WITH' 'LOCAL'? | 'WITHOUT') 'TIME' 'ZONE' )? )"`
	Arrays  []string     `parser:"( @'[' ']' )*"`
}

type fieldRule struct {
	Name string    `parser:"@(Word | Quoted | Reserved) ':'?"`
	Type *typeRule `parser:"@@"`
}

// sqlNames lists the SQL names of the types whose own name is not their only one. The first is
// canonical. INT8 has eight bytes, as in PostgreSQL and DuckDB.
var sqlNames = map[string][]string{
	"bool": {"BOOLEAN"}, "int8": {"TINYINT"}, "int16": {"SMALLINT", "INT2"}, "int32": {"INTEGER", "INT", "INT4"},
	"int64": {"BIGINT", "INT8"}, "uint8": {"UTINYINT"}, "uint16": {"USMALLINT"}, "uint32": {"UINTEGER"}, "uint64": {"UBIGINT"},
	"float32": {"FLOAT", "REAL", "FLOAT4"}, "float64": {"DOUBLE", "FLOAT8"}, "decimal": {"DECIMAL", "NUMERIC"},
	"string": {"VARCHAR", "TEXT", "CHAR", "CHARACTER"}, "binary": {"BLOB", "BYTEA", "BYTES", "VARBINARY"},
	"timestamp": {"TIMESTAMP", "DATETIME"}, "timestamptz": {"TIMESTAMPTZ", "TIMESTAMP_LTZ"}, "json": {"JSON", "JSONB"},
}

// native returns the type in the syntax of columnar.ParseType.
func (r *typeRule) native() string {
	var text string
	switch {
	case r.Element != nil:
		text = "list<" + r.Element.native() + ">"
	case r.Entry != nil:
		text = "map<" + r.Entry[0].native() + "," + r.Entry[1].native() + ">"
	case r.Fields != nil:
		var fields []string
		for _, f := range r.Fields {
			fields = append(fields, QuoteName(unquote(f.Name))+":"+f.Type.native())
		}
		text = "struct<" + strings.Join(fields, ",") + ">"
	default:
		text = r.scalar()
	}
	return strings.Repeat("list<", len(r.Arrays)) + text + strings.Repeat(">", len(r.Arrays))
}

func (r *typeRule) scalar() string {
	name := strings.ToLower(r.Name)
	for native, names := range sqlNames {
		if Lookup(names, r.Name) >= 0 {
			name = native
		}
	}
	if r.Zoned {
		name += "tz"
	}
	args := strings.Join(r.Args, ",")
	digits, err := strconv.Atoi(args)
	switch {
	case args == "":
		return name
	case err != nil:
	case name == "decimal":
		args += ",0"
	case name == "string" || name == "binary" || strings.HasPrefix(name, "time") && digits <= 6:
		return name
	case strings.HasPrefix(name, "time") && digits <= 9:
		return name + "_ns"
	}
	return name + "(" + args + ")"
}

func (r *typeRule) resolve() (columnar.Type, *Error) {
	text := r.native()
	t, err := columnar.ParseType(text)
	switch {
	case err == nil:
		return t, nil
	case strings.HasPrefix(text, "decimal"):
		return columnar.Type{}, Errorf(r.Pos, "DECIMAL needs a precision from 1 to %d and a scale no larger, as in DECIMAL(18,2)", columnar.MaxPrecision)
	}
	return columnar.Type{}, Errorf(r.Pos, "unsupported type %.80s; use BOOLEAN, INTEGER, BIGINT, DOUBLE, DECIMAL(p,s), VARCHAR, DATE, TIMESTAMP or another type in "+manual.SQL, strings.ToUpper(text))
}

var parseType = grammar[typeRule]()

// ParseType parses a SQL type name.
func ParseType(text string) (columnar.Type, *Error) {
	r, err := parse(text, parseType)
	if err != nil {
		return columnar.Type{}, err
	}
	return r.resolve()
}

// TypeName returns a type's name in a form that both ParseType and DuckDB accept.
func TypeName(t columnar.Type) string {
	switch t.Kind {
	case columnar.List:
		if t.Map {
			entry := t.Fields[0].Type.Fields
			return "MAP(" + TypeName(entry[0].Type) + ", " + TypeName(entry[1].Type) + ")"
		}
		return TypeName(t.Fields[0].Type) + "[]"
	case columnar.Struct:
		var fields []string
		for _, f := range t.Fields {
			fields = append(fields, QuoteName(f.Name)+" "+TypeName(f.Type))
		}
		return "STRUCT(" + strings.Join(fields, ", ") + ")"
	}
	return cmp.Or(cmp.Or(sqlNames[t.String()]...), strings.ToUpper(t.String()))
}
