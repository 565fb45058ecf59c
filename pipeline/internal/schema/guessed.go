package schema

import (
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/runstate"
)

// misguessed returns the columns that the job created before they had values, and that must be widened
// for their first ones. A timestamp need not, since it takes an instant as UTC.
func (r tolerator) misguessed(t *table) (names []string) {
	d := t.drift
	for _, changed := range d.differences(without(d.unfit, slices.Concat(d.fixed, d.longer))) {
		guessed := slices.ContainsFunc(r.earlier, func(c runstate.Column) bool {
			return c.Guessed() && r.Plan.ExportedName(c.Name) == changed.Column
		})
		converts := changed.known.Type.Kind == columnar.Timestamp && changed.source.Type.Kind == columnar.TimestampTZ
		if t.created() && guessed && !converts {
			names = append(names, changed.Column)
		}
	}
	return names
}
