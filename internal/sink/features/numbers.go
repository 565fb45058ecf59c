package features

import (
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// IsDecimalText reports whether a column, or each of its elements, is a number that is exported as a
// string because it has no precision, or a higher one than a decimal can have.
func IsDecimalText(c columnar.Column) bool {
	t := c.Type
	for t.Kind == columnar.List {
		t = t.Fields[0].Type
	}

	isDecimal := strings.HasPrefix(c.Native.Type, "numeric") || strings.HasPrefix(c.Native.Type, "decimal")
	return isDecimal && t.Kind == columnar.String
}
