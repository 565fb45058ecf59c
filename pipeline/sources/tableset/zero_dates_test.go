package tableset

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
)

func TestZeroDatesMakeOnlyDatesNullable(t *testing.T) {
	table := Table{NotNull: []string{"n", "day", "text"}, Dates: []string{"day"}}
	p := plan.Plan{Types: []runstate.Column{{Name: "n", Type: "int64"}, {Name: "parsed", From: "text", Type: "date"}}}

	for option, want := range map[bool][]string{false: {"n", "day", "parsed"}, true: {"n"}} {
		p.Source.NullZeroDates = option
		if got := exportedAs(table, p).NotNull; !slices.Equal(got, want) {
			t.Errorf("with NullZeroDates %v, the NOT NULL columns are %v, want %v", option, got, want)
		}
	}
}
