package plan

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
)

// parseColumn returns a column as the data path carries it. A verbatim column only goes to table
// columns of its own database type, so it is text, which holds values such as infinity. Its recorded
// type stays the same, whichever sinks the job has.
func (p Plan) parseColumn(c runstate.Column) (columnar.Column, error) {
	if slices.Contains(p.Resolved.Verbatim, c.Name) {
		c.Type = columnar.String.String()
	}
	return ParseColumn(c)
}

// PassesBinary reports whether a verbatim column's strings are its values in the source server's binary
// form. They are not if a row can be rejected, which shows its values.
func (p Plan) PassesBinary(column string) bool {
	return slices.Contains(p.Resolved.Binary, column) && slices.Contains(p.Resolved.Verbatim, column) && !p.Rejects()
}

// withNative tells the output columns of a database source where they come from.
func (p Plan) withNative(columns []columnar.Column) []columnar.Column {
	if p.Source.Format == "" {
		for i, c := range columns {
			columns[i].Native = columnar.Native{Server: p.Source.Connector, Type: p.Resolved.Native[c.Name], Binary: p.PassesBinary(c.Name)}
			columns[i].Native.Definition = p.Resolved.Definitions[c.Name]
			columns[i].Native.Number = slices.Contains(p.Resolved.NumberText, c.Name)
		}
	}
	return columns
}
