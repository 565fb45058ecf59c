package csv

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestNumbersThatTravelAsText(t *testing.T) {
	schema := formattest.ParseSchema("total:string note:string")
	schema.Columns[0].Native = columnar.Native{Server: "postgres", Number: true}
	schema.Columns[1].Native = columnar.Native{Server: "postgres", Type: "text"}

	// All dialects write the same batch, so one that changed it would spoil the others.
	b := formattest.Of(schema, []string{"-129.75", "-129.75"}, []string{"7", "NULL"}, []string{"NaN", "a"},
		[]string{"$1.00", "a"}, []string{"-Infinity", "a"}, []string{"-1.5+A1", "a"}, []string{"NULL", "a"})

	for _, c := range []struct {
		given options
		want  string
	}{
		{options{"decimal": ",", "delimiter": ";"}, "-129,75;-129.75\n7;\nNaN;a\n$1.00;a\n-Infinity;a\n-1.5+A1;a\n;a\n"},
		{options{"decimal": ","}, "\"-129,75\",-129.75\n7,\nNaN,a\n$1.00,a\n-Infinity,a\n-1.5+A1,a\n,a\n"},
		{options{"excel": true, "line_ending": "lf"}, "-129.75,'-129.75\n7,\nNaN,a\n$1.00,a\n'-Infinity,a\n'-1.5+A1,a\n,a\n"},
		{options{"excel": true, "line_ending": "lf", "decimal": ",", "delimiter": ";"}, "-129,75;'-129.75\n7;\nNaN;a\n$1.00;a\n'-Infinity;a\n'-1.5+A1;a\n;a\n"},
		{nil, "-129.75,-129.75\n7,\nNaN,a\n$1.00,a\n-Infinity,a\n-1.5+A1,a\n,a\n"},
	} {
		rows := rowsOf(mustNew(t, c.given), schema.Columns)
		if got, err := rows.AppendRows(nil, b); err != nil || string(got) != c.want {
			t.Errorf("%v: got %q, %v; want %q", c.given, got, err, c.want)
		}
		if got, err := rows.ByRow(schema.Columns, b); err != nil || string(got) != c.want {
			t.Errorf("%v, row by row: got %q, %v; want %q", c.given, got, err, c.want)
		}
	}
}
