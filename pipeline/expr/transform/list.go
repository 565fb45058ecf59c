package transform

import (
	"strconv"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/pipeline/expr/sqlparse"
)

// listElement compiles an element of an IN list for comparison with v. Integers that fit v's type
// skip the general casts, which would dominate the time to compile a long list of IDs.
func (c *compiler) listElement(e *sqlparse.Expr, v value) value {
	if e.Op == sqlparse.Number && !v.untyped {
		switch n, err := strconv.ParseInt(e.Text, 10, 64); {
		case err != nil:
		case v.Type.Kind == columnar.Int64:
			return constant(v.Type, columnar.Vector{Valid: []byte{1}, I64: []int64{n}}, nil)
		case v.Type.Kind == columnar.Int32 && n == int64(int32(n)):
			return constant(v.Type, columnar.Vector{Valid: []byte{1}, I32: []int32{int32(n)}}, nil)
		}
	}
	return c.adapt(e, c.value(e), v)
}
