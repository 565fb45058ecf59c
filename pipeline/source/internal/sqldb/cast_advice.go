package sqldb

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/pipeline/sources/typemap"
)

// castAdvice has the flags for a value that does not fit the type which the job gives its column.
type castAdvice struct {
	round string // allows rounding
	undo  string // exempts the column from source.type_map; "" if it is not mapped
}

// newCastAdvice returns the advice for a source column that a plan reads as the given one.
func newCastAdvice(p plan.Plan, want columnar.Column) castAdvice {
	c, _ := typemap.ColumnRead(p, want.Name) // the plan's projection reads it
	return castAdvice{round: typemap.CastFlag(p, c, want.Type, columnar.CastLossy), undo: typemap.UndoFlag(p, c.Name)}
}

// text returns the advice for a refused value. canRound means that a lossy cast would accept it.
func (a castAdvice) text(canRound bool) advice.Text {
	switch {
	case canRound && a.undo != "":
		return advice.Textf("use %s to round it, or %s to export it unchanged", advice.Verbatim(a.round), advice.Verbatim(a.undo))
	case canRound:
		return advice.Textf("use %s to round it", advice.Verbatim(a.round))
	case a.undo != "":
		return advice.Textf("use %s to export it unchanged", advice.Verbatim(a.undo))
	}
	return advice.Text{}
}

// refuseCast returns the error for a column of type from that a plan cannot read as the given one.
func refuseCast(p plan.Plan, from columnar.Type, want columnar.Column, cause error) error {
	c, _ := typemap.ColumnRead(p, want.Name) // the plan's projection reads it
	for _, cast := range []columnar.Cast{columnar.CastExact, columnar.CastLossy} {
		want.Cast = cast
		if _, err := columnar.NewCaster(columnar.Column{Type: from}, want); err == nil {
			return Refusef("column %s: %w, as in %s", want.Name, cause, advice.Verbatim(typemap.CastFlag(p, c, want.Type, cast)))
		}
	}

	if undo := typemap.UndoFlag(p, c.Name); undo != "" {
		return Refusef("column %s: %w; use %s to export it unchanged", want.Name, cause, advice.Verbatim(undo))
	}
	return Refusef("column %s: %w", want.Name, cause)
}
