package columnar

// IsNumberText reports whether a column of strings holds a database's numbers, which travel as text
// because they have no precision, or a higher one than a decimal can have. Such a column may also
// have values that are not numbers, such as NaN.
func (c Column) IsNumberText() bool {
	return c.Native.Number && c.Type.Kind == String && !c.Native.Binary
}
