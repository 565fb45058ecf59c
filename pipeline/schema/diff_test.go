package schema

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

// sampled returns a CSV column named v with the given values.
func sampled(values string) []columnar.Column {
	var tally format.Tally
	for value := range strings.FieldsSeq(values) {
		tally.Add([]byte(value))
	}
	return []columnar.Column{{Name: "v", Type: tally.Type(), Sample: tally.Sample(true)}}
}

func parseType(t *testing.T, name string) columnar.Type {
	t.Helper()
	parsed, err := columnar.ParseType(name)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func TestTableIsWidenedJustEnough(t *testing.T) {
	for _, test := range []struct{ own, values, want string }{
		{"int16", "32767 -32768 3.0 7A", ""},
		{"int16", "32768", "int32"},
		{"int32", "-2147483649 oops", "int64"},
		{"uint8", "-1", "int16"},
		{"int64", "9223372036854775808", "decimal(19,0)"},
		{"int64", "7A 2.50", "decimal(20,1)"},
		{"int32", strings.Repeat("n/a x ", 200) + "0.25", "decimal(12,2)"},
		{"decimal(5,2)", "999 1.2500 NaN", ""},
		{"decimal(5,2)", "1000", "decimal(6,2)"},
		{"decimal(5,2)", "0.001", "decimal(6,3)"},
		{"float32", "0.123456789", ""},
		{"date", "5", ""},
		{"string", "äöü", ""},
		{"string", "a 1234", "4 characters"},
	} {
		own := stage.TableColumn{Name: "V", Type: parseType(t, test.own)}
		if test.own == "string" {
			own.Length = 3
		}
		d, got := evolution{text: true}.compareTable(sampled(test.values), []stage.TableColumn{own}), ""
		for _, w := range d.Widened {
			got = w.To
		}
		if got != test.want || len(d.Added)+len(d.Missing) > 0 {
			t.Errorf("%s with %.40s: got %q, want it widened to %q", test.own, test.values, d.Lines(), test.want)
		}
	}
}

func TestTypeAfterEarlierExport(t *testing.T) {
	for _, test := range []struct {
		was, values, want string
		frozen, fits      bool
	}{
		{"int64", "2.5", "decimal(38,1)", false, true},
		{"int64", "2.5 7A", "decimal(38,1)", false, false},
		{"int64", "2.5", "int64", true, false},
		{"int32", "5", "int32", true, true},
		{"decimal(18,4)", "2", "decimal(18,4)", true, true},
		{"decimal(18,4)", "1234567890123456", "decimal(38,4)", false, true},
		{"date", "5", "date", false, false},
	} {
		k := evolution{text: true, untyped: true, fixedSchema: test.frozen, frozen: test.frozen}
		next, d, err := k.compare(sampled(test.values), baseline{columns: []runstate.Column{{Name: "v", Type: test.was}}})
		if err != nil || next[0].Type != test.want || (len(d.Incompatible) == 0) != test.fits {
			t.Errorf("%+v: got %v, %q, %v", test, next, d.Lines(), err)
		}
	}
}

func TestSuggestedTypeNeverNarrows(t *testing.T) {
	for _, test := range []struct{ was, values, want string }{
		{"int64", "2.5", "decimal(38,9)"},
		{"decimal(38,0)", "2.5", "string"},
		{"decimal(18,4)", "0.0000000001", "decimal(38,10)"},
		{"int64", "NaN 1.5", "string"},
		{"int64", "1 7A", "string"},
		{"date", "5", "string"},
		{"timestamp", "2026-01-01T00:00:00.123456789", "timestamp_ns"},
	} {
		r := resolution{rules: evolution{text: true, untyped: true}}
		d := Difference{source: sampled(test.values)[0], known: columnar.Column{Type: parseType(t, test.was)}}
		if got := r.holdingBoth(d).String(); got != test.want {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
