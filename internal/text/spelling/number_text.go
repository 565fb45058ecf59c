package spelling

import "github.com/clinkctl/clinkctl/columnar"

// IsNumberText reports whether a column holds a database's numbers as text; see columnar.Native.Number.
func IsNumberText(c *columnar.Column) bool {
	return c.Native.Number && c.Type.Kind == columnar.String && !c.Native.Binary
}
