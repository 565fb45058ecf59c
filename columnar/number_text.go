package columnar

import "strings"

// IsNumberText reports whether a column of strings holds a database's numbers, which travel as text
// because they have no precision, or a higher one than a decimal can have. Such a column may also
// have values that are not numbers, such as NaN.
func (c Column) IsNumberText() bool {
	isDecimal := strings.HasPrefix(c.Native.Type, "numeric") || strings.HasPrefix(c.Native.Type, "decimal")
	return isDecimal && c.Type.Kind == String && !c.Native.Binary
}
