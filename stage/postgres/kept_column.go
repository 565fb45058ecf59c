package postgres

import (
	"regexp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/internal/sink/features"
	"github.com/clinkctl/clinkctl/internal/table/tabledef"
)

// With keep_definitions, a source column has a Native.Definition if it, or the table's column, has a
// special type or a collation. Such a column changes its type by way of text, which holds the
// values of both types while the table is copied.

// safeModifier matches the type modifiers that may be put in a statement.
var safeModifier = regexp.MustCompile(`^\([\w, ]+\)$`)

func qualified(n tabledef.Name) string {
	return dbconn.QuotePostgres(n.Schema) + "." + dbconn.QuotePostgres(n.Name)
}

// keptType returns a type as SQL, or "" if it is zero.
func keptType(t tabledef.Type) string {
	if t == (tabledef.Type{}) {
		return ""
	}

	text := qualified(t.Name) + safeModifier.FindString(t.Modifier)
	if t.Array {
		text += "[]"
	}
	return text
}

// collateClause returns a COLLATE clause with its leading space, or "" for the zero name.
func collateClause(n tabledef.Name) string {
	if n.Name == "" {
		return ""
	}
	return " COLLATE " + qualified(n)
}

// withDefinition returns the type and collation of a new column, given its mapped type.
func withDefinition(mapped string, source columnar.Native) string {
	kept := tabledef.Decode[tabledef.Column](source.Definition)
	if own := keptType(kept.Type); own != "" {
		return own + collateClause(kept.Collation)
	}
	return mapped + collateClause(kept.Collation)
}

// fitKept is fit for a source column with a Native.Definition.
func (c column) fitKept(source columnar.Column) features.Fit {
	wanted := tabledef.Decode[tabledef.Column](source.Native.Definition)

	var fit features.Fit
	switch {
	case c.kept.Type != wanted.Type:
		own, _ := c.builtInType()
		holdsAnyText := own.isText() && own.size == unlimited && own.array == wanted.Type.Array
		fit = features.Fit{Wanted: createdType(source), Holds: holdsAnyText && !c.hasKeptType()}
	case !c.hasKeptType():
		fit = c.fitMapped(source)
	}

	// A nondeterministic collation would merge keys that the source now tells apart.
	switch {
	case c.kept.Collation == wanted.Collation && fit.Wanted == "":
		return fit
	case c.kept.Collation != wanted.Collation && c.nondeterministic:
		fit = features.Fit{}
	case fit.Wanted == "":
		fit.Holds = true
	}

	fit.Wanted = withDefinition(createdType(source), source.Native)
	return fit
}

func (c column) hasKeptType() bool { return c.kept.Type != tabledef.Type{} }

// retypeKept is retypeFor for a source column with a Native.Definition.
func (c column) retypeKept(source columnar.Column, widens bool) string {
	fit := c.fitKept(source)
	isWideEnough := widens && fit.Holds
	if fit.Wanted == "" || isWideEnough {
		return ""
	}

	wanted := tabledef.Decode[tabledef.Column](source.Native.Definition)
	wantsKeptType := wanted.Type != tabledef.Type{}
	if wantsKeptType && !widens {
		name := dbconn.QuotePostgres(c.name)
		return "ALTER COLUMN " + name + " TYPE " + fit.Wanted + " USING " + name + "::text::" + keptType(wanted.Type)
	}

	to := parseBuiltIn(createdType(source))
	if !widens {
		c.collation = collateClause(wanted.Collation)
		return c.retype(to)
	}

	own, _ := c.builtInType()
	if c.hasKeptType() || wantsKeptType {
		own = builtIn{base: "text", size: unlimited, array: c.array}
	}
	if c.nondeterministic && c.kept.Collation != wanted.Collation {
		c.collation = ""
	}
	to, _ = own.widenedFor(to)
	return c.retype(to)
}
