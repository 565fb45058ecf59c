package schema

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/schema/tablechange"
)

// storedType is the type of a table's column. A number without a limit has no precision.
func storedType(declared string, t columnar.Type) columnar.Type {
	switch {
	case t.Kind != 0:
	case declared == "numeric", declared == "decimal":
		t.Kind = columnar.Decimal
	case declared == "varint":
		t.Kind = columnar.Int64
	}
	return t
}

// requireExact has the run check the text of a column that a table stores as another type. The server
// would parse any text that it can, and lose its spelling.
func (r *resolution) requireExact(c columnar.Column, stored columnar.Type) {
	wasOtherType := stored.Kind != 0 && tablechange.IsRetyped(r.written, c)
	if !spelling.IsNumber(stored.Kind) && !wasOtherType {
		return
	}

	resolved := &r.Plan.Resolved
	if resolved.Exact == nil {
		resolved.Exact = map[string]columnar.Kind{}
	}
	if resolved.ExactScale == nil {
		resolved.ExactScale = map[string]int{}
	}

	resolved.Exact[c.Name] = stored.Kind
	if features.IsDecimalText(c) {
		resolved.ExactValue = append(resolved.ExactValue, c.Name)
	}
	if stored.Precision > 0 {
		resolved.ExactScale[c.Name] = max(0, stored.Scale)
	}
}

// protectRetypedText calls requireExact for a table that has no drift, because it cannot be redefined.
func (r *resolution) protectRetypedText(t *table, columns []columnar.Column) {
	for _, c := range columns {
		at := t.find(c.Name)
		if at < 0 || c.Type.Kind != columnar.String || !tablechange.IsRetyped(r.written, c) {
			continue
		}
		if stored := storedType(t.columns[at].Declared, t.columns[at].Type); spelling.IsNumber(stored.Kind) {
			r.requireExact(c, stored)
			t.retyped = append(t.retyped, c.Name)
		}
	}
}
