package spelling

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

// check reads each text and compares its canonical form. An empty one means that it is rejected.
func check(t *testing.T, typeName string, n *columnar.Notation, cases map[string]string) {
	t.Helper()
	for input, want := range cases {
		typ, err := columnar.ParseType(typeName)
		if err != nil {
			t.Fatal(err)
		}
		var v columnar.Vector
		var got []byte
		text := []byte(input)
		if n != nil {
			text, err = Apply(nil, n, typ.Kind, text, ".")
		}
		if err == nil {
			err = Parse(&v, typ, text)
		}
		if err == nil {
			got, err = v.Append(nil, typ, 0)
		}
		if string(got) != want {
			t.Errorf("%s %q: got %q (%v), want %q", typ, input, got, err, want)
		}
	}
}

func TestParse(t *testing.T) {
	check(t, "bool", nil, map[string]string{"t": "true", "F": "false", "1": "true", "0": "false", "Yes": "true", "NO": "false", "2": "", "": ""})
	check(t, "int8", nil, map[string]string{"3.0": "3", "-12.00": "-12", "3.5": "", "3.000": "", "128.0": "", ".0": ""})
	check(t, "date", nil, map[string]string{
		"2026/03/04": "2026-03-04", "4 Mar 2026": "2026-03-04", "04-MAR-2026": "2026-03-04", "March 4, 2026": "2026-03-04",
		"20260304": "2026-03-04", "2026111": "", "3/4/2026": "", "30.11.2026": "", "2026/02/30": "", "2026/03/04 10:00": "",
	})
	check(t, "time", nil, map[string]string{"9:05": "09:05:00", "12:00 AM": "00:00:00", "12:30:01 pm": "12:30:01", "13:00 PM": "", "24:00": ""})
	check(t, "timestamp", nil, map[string]string{
		"2026-03-01 10:00": "2026-03-01 10:00:00", "2026-03-01 10:00:00,25": "2026-03-01 10:00:00.250000",
		"2026-03-01 10:00 UTC": "", "2026-03-01 10:00:00.1234567": "",
	})
	check(t, "timestamptz", nil, map[string]string{
		"2026-03-01 10:00:00 UTC": "2026-03-01 10:00:00Z", "Sun, 01 Mar 2026 10:00:00 GMT": "2026-03-01 10:00:00Z",
		"2026-03-01T10:00+0100": "2026-03-01 09:00:00Z", "2026-03-01 10:00:00 +0000 UTC": "2026-03-01 10:00:00Z",
		"2026-03-01 10:00:00 CET": "", "2026-03-01 10:00:00 UTC+1": "2026-03-01 09:00:00Z", "2026-03-01 10:00": "",
	})
}

func TestApply(t *testing.T) {
	check(t, "date", &columnar.Notation{Format: "%d/%m/%Y"}, map[string]string{"3/4/2026": "2026-04-03", "11/30/2026": "", "3/4/2026x": ""})
	check(t, "date", &columnar.Notation{Format: "%m/%d/%y"}, map[string]string{"3/4/68": "2068-03-04", "3/4/69": "1969-03-04", "3/4/2026": ""})
	check(t, "decimal(9,2)", &columnar.Notation{Thousands: ","}, map[string]string{
		"-1,234.50": "-1234.50", "1234": "1234.00", "12,34,567": "1234567.00", "1,5": "", "0,500": "", "1234,567": "", "1.234,5": "",
	})
	check(t, "int64", &columnar.Notation{Thousands: ".", Decimal: ","}, map[string]string{"3.000": "3000", "3,000": "3", "3,5": "", "3.0": ""})
	check(t, "float64", &columnar.Notation{Thousands: " ", Decimal: ","}, map[string]string{"1\u202f234,5": "1234.5", "1.5": ""})
}

func TestCheckFormat(t *testing.T) {
	for format, kind := range map[string]columnar.Kind{
		"DD.MM.YYYY": columnar.Date, "%d.%M.%Y": columnar.Date, "%Y%m%d%": columnar.Date, "%Y%m%d %H": columnar.Date,
		"%Y%m%d %H:%m": columnar.Timestamp, "%Y%m%d%z": columnar.Timestamp, "%I:%M": columnar.Time, "%Y%m%d": columnar.Int64,
	} {
		if CheckFormat(format, kind) == nil {
			t.Errorf("%q is accepted for %s", format, kind)
		}
	}
}

func TestAppendJSON(t *testing.T) {
	for text, want := range map[string]string{
		"7": "7", "-70": "-70", "1.50": "1.50", "1e3": "1e3", "1.5E-3": "1.5E-3",
		".5": "0.5", "-.5": "-0.5", "5.": "5", "-5.e3": "-5e3",
	} {
		if got := AppendJSON([]byte("["), columnar.Float64, []byte(text)); string(got) != "["+want {
			t.Errorf("%s: got %s, want [%s", text, got, want)
		}
	}
}
