package transform

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// hasJSON reports whether toJSON writes a type as DuckDB does.
func hasJSON(t columnar.Type) bool {
	return !t.Map && t.Kind != columnar.Binary && !t.Kind.IsNanos() &&
		!slices.ContainsFunc(t.Fields, func(f columnar.Column) bool { return !hasJSON(f.Type) })
}

func toJSON(c *compiler, e *sqlparse.Expr, args []value) value {
	t := args[0].Type
	if !hasJSON(t) {
		return c.wrongType(e, e.Args[0], args[0], "a value without maps, blobs or nanoseconds")
	}

	return c.strict(e, columnar.Type{Kind: columnar.JSON}, args, func(r *row) {
		if r.n == 0 {
			return
		}
		cursor := columnar.NewCursor(r.args[0], t)
		for r.at = 0; r.at < r.n; r.at++ {
			for cursor.IsNull() {
				cursor.Skip()
			}
			w := jsonWriter{batch: r.Batch, text: r.Data}
			w.value(cursor)
			if w.invalid {
				r.fail("has a value that JSON cannot hold, such as NaN or infinity")
			} else {
				r.putText(w.text)
			}
		}
	})
}

// jsonWriter writes DuckDB's JSON, whose numbers, times and escapes differ from those of NDJSON files.
type jsonWriter struct {
	batch   *columnar.Batch
	text    []byte
	invalid bool
}

func (w *jsonWriter) value(c *columnar.Cursor) {
	at, present := c.Next()
	switch t := c.Type(); {
	case !present:
		w.text = append(w.text, "null"...)
	case t.Kind == columnar.List:
		w.sequence("[]", int(c.Vector().Len[at]), func(int) { w.value(c.Kid(0)) })
	case t.Kind == columnar.Struct:
		w.sequence("{}", len(t.Fields), func(i int) {
			w.text = append(appendJSONString(w.text, []byte(t.Fields[i].Name)), ':')
			w.value(c.Kid(i))
		})
	default:
		w.scalar(t, cell{c.Vector(), w.batch, at})
	}
}

func (w *jsonWriter) sequence(brackets string, n int, write func(i int)) {
	w.text = append(w.text, brackets[0])
	for i := range n {
		if i > 0 {
			w.text = append(w.text, ',')
		}
		write(i)
	}
	w.text = append(w.text, brackets[1])
}

// doubleDigits is the greatest precision of the decimals that DuckDB writes as floats.
const doubleDigits = 15

func (w *jsonWriter) scalar(t columnar.Type, x cell) {
	switch {
	case t.Kind == columnar.String:
		w.text = appendJSONString(w.text, x.bytes())
	case t.Kind == columnar.JSON && validJSON(x.bytes()):
		w.text = appendCompactJSON(w.text, x.bytes())
	case t.Kind == columnar.Float32:
		w.float(float64(x.F32[x.at]))
	case t.Kind == columnar.Float64:
		w.float(x.F64[x.at])
	case t.Kind == columnar.Decimal && t.Precision <= doubleDigits:
		w.float(float64(x.I64[x.at]) / math.Pow10(t.Scale))
	default:
		text, err := x.Append(nil, t, x.at)
		w.invalid = w.invalid || err != nil
		if isExact(t) || t.Kind == columnar.Bool {
			w.text = append(w.text, text...)
		} else {
			w.text = append(appendDuckDBText(append(w.text, '"'), text, t), '"')
		}
	}
}

func (w *jsonWriter) float(x float64) {
	if math.IsNaN(x) || math.IsInf(x, 0) {
		w.invalid = true
		return
	}
	w.text = appendJSONFloat(w.text, x)
}

var shortExponent = strings.NewReplacer("e+", "e", "e-0", "e-")

func appendJSONFloat(dst []byte, x float64) []byte {
	if size := math.Abs(x); x != 0 && (size < 1e-6 || size >= 1e21) {
		return append(dst, shortExponent.Replace(strconv.FormatFloat(x, 'e', -1, 64))...)
	}
	dst = strconv.AppendFloat(dst, x, 'f', -1, 64)
	if x == math.Trunc(x) {
		dst = append(dst, ".0"...)
	}
	return dst
}

func appendJSONString(dst, text []byte) []byte {
	dst = append(dst, '"')
	for _, b := range text {
		if b >= ' ' && b != '"' && b != '\\' {
			dst = append(dst, b)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", b); i >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[i])
		} else {
			dst = fmt.Appendf(dst, `\u%04X`, b)
		}
	}
	return append(dst, '"')
}

var anyNames = jsontext.AllowDuplicateNames(true)

// validJSON also rejects half a surrogate pair.
func validJSON(text []byte) bool { return jsontext.Value(text).IsValid(anyNames) }

// jsonCharacters returns the text of a valid string token.
func jsonCharacters(token []byte) []byte {
	if bytes.IndexByte(token, '\\') < 0 {
		return token[1 : len(token)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, token) // it is valid
	return text
}

// jsonReader is a decoder of text in memory.
type jsonReader struct {
	jsontext.Decoder
	text bytes.Buffer
}

var jsonReaders = sync.Pool{New: func() any { return new(jsonReader) }}

// appendCompactJSON rewrites valid JSON as DuckDB does, which reads a number with a fraction or an
// exponent as a float.
func appendCompactJSON(dst, text []byte) []byte {
	r := jsonReaders.Get().(*jsonReader)
	r.text = *bytes.NewBuffer(text)
	r.Reset(&r.text, anyNames)
	defer jsonReaders.Put(r)

	for kind := r.PeekKind(); kind != jsontext.KindInvalid; kind = r.PeekKind() {
		parent, earlier := r.StackIndex(r.StackDepth())
		switch {
		case earlier == 0, kind == ']', kind == '}':
		case parent == '{' && earlier%2 == 1:
			dst = append(dst, ':')
		default:
			dst = append(dst, ',')
		}

		if strings.ContainsRune("[]{}", rune(kind)) {
			_, _ = r.ReadToken() // the text is valid
			dst = append(dst, byte(kind))
			continue
		}
		switch value, _ := r.ReadValue(); kind {
		case '"':
			dst = appendJSONString(dst, jsonCharacters(value))
		case '0':
			dst = appendCompactNumber(dst, value)
		default:
			dst = append(dst, value...)
		}
	}
	return dst
}

func appendCompactNumber(dst, number []byte) []byte {
	if string(number) == "-0" {
		return append(dst, '0')
	}
	if bytes.ContainsAny(number, ".eE") {
		if x, err := strconv.ParseFloat(string(number), 64); err == nil {
			return append(dst, appendJSONFloat(nil, x)...)
		}
	}
	return append(dst, number...)
}
