package postgres

import (
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/internal/table/tabledef"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// enumComment, followed by the source's name for it, marks an enum that a job has created.
const enumComment = "clinkctl: copied from "

// matchEnum is matchType for an enum. An enum only ever gains labels, so it holds the rows of all
// its tables, whichever of them have caught up with a renamed label.
func (m *typeMatcher) matchEnum(p columnPair) (_ tabledef.Name, obstacle string) {
	original, found := p.source.Type.Name, p.found
	name := tabledef.Name{Schema: found.TypeSchema, Name: original.Name}
	comment := enumComment + original.String()
	taken := "the destination has another type " + name.String()

	if !found.TypeExists {
		if !found.MayCreateType {
			return name, "the role cannot create types in schema " + name.Schema
		}
		if other, planned := m.newEnums[name]; planned && other != original {
			return name, taken
		}

		m.newEnums[name] = original
		labels := upsert.Join(p.source.Labels, ", ", func(_ int, label string) string { return stringLiteral(label) })
		m.need("CREATE TYPE "+qualified(name)+" AS ENUM ("+labels+")", "COMMENT ON TYPE "+qualified(name)+" IS "+stringLiteral(comment))
		return name, ""
	}

	additions, sameOrder := addedLabels(name, found.Labels, p.source.Labels)
	isInUse := p.own.kept.Type.Name == name
	belongsToJob := isInUse || found.TypeComment == comment
	switch {
	case !found.IsUsableEnum:
		return name, taken
	case !sameOrder:
		return name, "the destination's " + name.String() + " has another order"
	case belongsToJob && found.OwnsType:
		m.need(additions...)
	case isInUse: // a row with a missing label fails with the statement for the type's owner
	case len(additions) > 0:
		return name, taken
	}
	return name, ""
}

// addedLabels returns the statements that put the wanted labels which an enum lacks in their places.
// sameOrder is false if the labels that it has are in another order.
func addedLabels(enum tabledef.Name, present, wanted []string) (statements []string, sameOrder bool) {
	before := ""
	next := len(present)
	for _, label := range slices.Backward(wanted) {
		switch at := slices.Index(present, label); {
		case at < 0:
			statements = append(statements, "ALTER TYPE "+qualified(enum)+" ADD VALUE "+stringLiteral(label)+before)
		case at > next:
			return nil, false
		default:
			next = at
		}
		before = " BEFORE " + stringLiteral(label)
	}
	return statements, true
}

// stringLiteral quotes text for a statement that takes no parameters.
func stringLiteral(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}
