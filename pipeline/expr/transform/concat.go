package transform

import (
	"bytes"
	"math"
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// join compiles ||.
func (c *compiler) join(e *sqlparse.Expr, args []value) value {
	return c.strict(e, stringType, c.texts(e, args), rowwise(func(r *row) { r.putText(append(append(r.Data, r.text(0)...), r.text(1)...)) }))
}

func concat(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.joinPresent(e, append([]value{literal("")}, c.texts(e, args)...))
}

func concatWith(c *compiler, e *sqlparse.Expr, args []value) value {
	return c.joinPresent(e, c.texts(e, args))
}

// joinPresent joins the texts that are not NULL. The first is the separator.
func (c *compiler) joinPresent(e *sqlparse.Expr, args []value) value {
	if anyInvalid(args...) {
		return value{}
	}

	// Only the separator is passed to strict, because a NULL part must not make the result NULL.
	// Evaluating the separator also evaluates the parts.
	parts := make([]cell, len(args)-1)
	var separator *columnar.Vector
	first := args[0]
	first.constant = nil
	first.eval = func(f *frame) *columnar.Vector {
		separator = args[0].eval(f)
		for i, arg := range args[1:] {
			parts[i] = cell{arg.eval(f), f.Batch, 0}
		}
		return separator
	}

	return c.fold(e, c.strict(e, stringType, []value{first}, func(r *row) {
		r.at = 0
		for row, wanted := range separator.Valid {
			data := r.Data
			joined := false
			for i := range parts {
				part := &parts[i]
				if wanted&part.Valid[row] != 0 {
					if joined {
						data = append(data, r.text(0)...)
					}
					data = append(data, part.bytes()...)
					joined = true
				}
				part.at += int(part.Valid[row])
			}

			if wanted != 0 {
				r.putText(data)
				r.at++
			}
		}
	}), args...)
}

// texts converts the arguments of a call to text, in place.
func (c *compiler) texts(e *sqlparse.Expr, args []value) []value {
	for i, v := range args {
		if v.Type.Kind.Nested() || v.Type.Kind == columnar.Binary {
			args[i] = c.wrongType(e, e.Args[i], v, "text, a number or a date")
		} else {
			args[i] = c.stableText(e, e.Args[i], v)
		}
	}
	return args
}

// hasPlainText reports whether a type has the same text in CSV as in DuckDB.
func hasPlainText(t columnar.Type) bool {
	return !isFloat(t) && (!t.Kind.Temporal() || t.Kind == columnar.Date) && (t.Kind != columnar.Decimal || t.Precision > t.Scale)
}

// toText converts a value to the text that DuckDB gives it.
func (c *compiler) toText(e *sqlparse.Expr, v value) value {
	t := v.Type
	switch {
	case hasPlainText(t):
		return c.convert(e, v, stringType)
	case isFloat(t):
		return c.strict(e, stringType, []value{v}, rowwise(func(r *row) { r.putText(appendFloat(r.Data, r.float(0), t)) }))
	}
	return textFunction(func(dst, text []byte) []byte { return appendDuckDBText(dst, text, t) })(c, e, []value{c.convert(e, v, stringType)})
}

// appendDuckDBText respells the CSV text of a time, a timestamp or a decimal without whole digits.
func appendDuckDBText(dst, text []byte, t columnar.Type) []byte {
	whole, fraction, _ := bytes.Cut(bytes.TrimSuffix(text, []byte("Z")), []byte("."))
	if t.Kind == columnar.Decimal {
		whole = whole[:len(whole)-len("0")]
	} else {
		fraction = bytes.TrimRight(fraction, "0")
	}

	dst = append(dst, whole...)
	if len(fraction) > 0 {
		dst = append(append(dst, '.'), fraction...)
	}
	if t.Kind.Micros() == columnar.TimestampTZ {
		dst = append(dst, "+00"...)
	}
	return dst
}

// appendFloat appends the text that DuckDB gives a float of type t.
func appendFloat(dst []byte, x float64, t columnar.Type) []byte {
	bits := 64
	size := math.Abs(x)
	small, large := 1e-4, 1e16
	if t.Kind == columnar.Float32 {
		bits = 32
		small = float64(float32(small))
		large = float64(float32(large))
	}

	switch {
	case math.IsNaN(x):
		return append(dst, "nan"...)
	case math.IsInf(x, 1):
		return append(dst, "inf"...)
	case math.IsInf(x, -1):
		return append(dst, "-inf"...)
	case x != 0 && (size < small || size >= large):
		return strconv.AppendFloat(dst, x, 'e', -1, bits)
	case x == math.Trunc(x):
		return append(strconv.AppendFloat(dst, x, 'f', -1, bits), ".0"...)
	}
	return strconv.AppendFloat(dst, x, 'f', -1, bits)
}
