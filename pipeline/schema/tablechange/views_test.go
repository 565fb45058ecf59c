package tablechange

import (
	"slices"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestViewDefersOnlyExactWidenings(t *testing.T) {
	decimal := func(precision, scale int) columnar.Type {
		return columnar.Type{Kind: columnar.Decimal, Precision: precision, Scale: scale}
	}
	for name, test := range map[string]struct {
		stored, source columnar.Type
		native         string
		blocked        bool
	}{
		"a larger integer":   {int32Type, int64Type, "", true},
		"more places":        {decimal(5, 2), decimal(9, 4), "", true},
		"no precision":       {decimal(5, 2), stringType, "numeric", true},
		"longer text":        {stringType, stringType, "longer", true},
		"fewer places":       {decimal(5, 2), decimal(9, 1), "", false},
		"a smaller integer":  {int64Type, int32Type, "", false},
		"a larger float":     {columnar.Type{Kind: columnar.Float32}, columnar.Type{Kind: columnar.Float64}, "", false},
		"a number to text":   {int32Type, stringType, "", false},
		"an array of longer": {columnar.Type{}, stringType, "longer", false},
	} {
		for _, l := range loads {
			in := unchanged(Follow, l)
			in.Table.Columns[1].Type = test.stored
			in.Source[1].Type = test.source
			in.Source[1].Native.Type = test.native
			in.Views = map[string][]string{"n": {"report"}}

			v := Plan(in)
			isBlocked := len(v.Blocked) == 1 && v.Action == Keep
			if isBlocked != test.blocked || in.DependsOnViews() != test.blocked {
				t.Errorf("%s, %s: %+v", name, l.name, v)
			}
		}
	}
}

func TestViewLeavesOtherEditsAlone(t *testing.T) {
	in := unchanged(Follow, mirrored)
	in.Source[1].Type = int64Type
	in.Source[1].Required = false
	in.Source[2].Native.Type = "longer"
	in.Narrow = []Narrow{{Name: "n"}}
	in.Views = map[string][]string{"n": {"report"}}

	v := Plan(in)
	if !slices.Equal(v.Edited(), []string{"s"}) || !slices.Equal(v.Before.Relax, []string{"n"}) || len(v.Widths) > 0 {
		t.Errorf("%+v", v)
	}
}
