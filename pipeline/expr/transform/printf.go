package transform

import (
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// printfPiece matches a literal text, %%, or a conversion that Go formats as DuckDB does. Anything else
// leaves a single percent sign.
var printfPiece = regexp.MustCompile(`[^%]+|%%|%-?(?:[1-9]\d{0,2})?s|%[-0]?(?:[1-9]\d{0,2})?x|%\+?[-0]?(?:[1-9]\d{0,2})?(?:d|(?:\.\d\d?)?[fe])|%`)

func printf(c *compiler, e *sqlparse.Expr, args []value) value {
	if !c.isFixed(e.Args[0], args[0]) {
		return value{}
	}

	var steps []func(dst []byte, r *row) []byte
	next := 1
	for _, piece := range printfPiece.FindAllString(args[0].text(), -1) {
		switch {
		case piece == "%":
			return c.fail(e.Args[0], "unsupported format; use %%s, %%d, %%x, %%f or %%e, as in %%-8s, %%05d and %%+.2f, and %%%% for a percent sign")
		case piece[0] != '%' || piece == "%%":
			steps = append(steps, func(dst []byte, _ *row) []byte { return append(dst, strings.TrimPrefix(piece, "%")...) })
		case next == len(args):
			return c.fail(e, "printf has no value for %s", piece)
		default:
			steps = append(steps, c.conversion(e, args, next, piece))
			next++
		}
	}

	return c.strict(e, stringType, args, rowwise(func(r *row) {
		data := r.Data
		for _, step := range steps {
			data = step(data, r)
		}
		r.putText(data)
	}))
}

// conversion converts args[i] to the type that a verb of printf takes, and returns how to append it.
func (c *compiler) conversion(e *sqlparse.Expr, args []value, i int, verb string) func([]byte, *row) []byte {
	switch verb[len(verb)-1] {
	case 's':
		args[i] = c.text(e, e.Args[i], args[i])
		return func(dst []byte, r *row) []byte { return fmt.Appendf(dst, verb, r.text(i)) }
	case 'd':
		args[i] = c.integer(e, e.Args[i], args[i])
		return func(dst []byte, r *row) []byte { return fmt.Appendf(dst, verb, r.integer(i)) }
	case 'x':
		args[i] = c.integer(e, e.Args[i], args[i])
		return func(dst []byte, r *row) []byte { return fmt.Appendf(dst, verb, uint64(r.integer(i))) }
	}

	args[i] = double("").accept(c, e, e.Args[i], args[i])
	return func(dst []byte, r *row) []byte {
		x := r.float(i)
		if math.IsNaN(x) || math.IsInf(x, 0) {
			return appendFloat(dst, x, doubleType)
		}
		return fmt.Appendf(dst, verb, x)
	}
}
