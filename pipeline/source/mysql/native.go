package mysql

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// resultType returns a column's MySQL type as far as a query's result describes it, which excludes
// lengths and labels. Only dates and times have a Family, because the exported types hold all values
// of the other types.
func resultType(typeName string, precision, scale int64) columnar.Native {
	switch name := strings.ToLower(typeName); name {
	case "date":
		return columnar.Native{Type: name, Family: name}
	case "time":
		return columnar.Native{Type: fmt.Sprintf("time(%d)", min(scale, 6)), Family: name}
	case "datetime", "timestamp":
		return columnar.Native{Type: fmt.Sprintf("%s(%d)", name, min(scale, 6)), Family: "datetime"}
	case "year":
		return columnar.Native{Type: name}
	case "decimal":
		if precision > columnar.MaxPrecision && precision <= 65 { // an expression may claim more than a column's 65 digits
			return columnar.Native{Type: fmt.Sprintf("decimal(%d,%d)", precision, scale)}
		}
	}
	return columnar.Native{}
}

// NativeTypes implements sqldb.NativeTyper. It returns each field's MySQL type, so that a
// destination can create a column like it.
func (db *database) NativeTypes(_ context.Context, _ sqldb.Relation, fields []sqldb.Field) (types []columnar.Native, _ error) {
	for _, f := range fields {
		t := f.Own.(column).native

		// Except for dates and times, prefer the table's declaration to the result's type. KEY marks
		// a string in a primary or unique key, where the collation decides which values are
		// duplicates.
		if shown, exists := db.shownAs(f.Name); exists && t.Family == "" {
			t.Type = shown.Type
			t.Definition = tabledef.Encode(shown.describe())
			if shown.Collation != "" {
				t.Type += " COLLATE " + shown.Collation
				if shown.Key == "PRI" || shown.Key == "UNI" {
					t.Type += " KEY"
				}
			}
		}
		types = append(types, t)
	}
	return types, nil
}

// describe returns what a server of another kind cannot keep of the column. A binary collation does
// not count, because any server tells the same strings apart.
func (c shownColumn) describe() (source tabledef.Source) {
	if strings.HasPrefix(c.Type, "enum(") || strings.HasPrefix(c.Type, "set(") {
		source.Kind = tabledef.Enum
	}
	if !strings.HasSuffix(c.Collation, "_bin") {
		source.Collation.Name = c.Collation
	}
	return source
}
