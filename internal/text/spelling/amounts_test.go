package spelling

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestAmounts(t *testing.T) {
	check(t, "decimal(9,2)", &columnar.Notation{Format: "$%n", Thousands: ","}, map[string]string{
		"$12.50": "12.50", "$ 12.50 ": "12.50", "12.50": "12.50", "$.50": "0.50", "+5": "5.00",
		"-$1,200.00": "-1200.00", "$-1,200.00": "-1200.00", "($1,200.00)": "-1200.00", "$(1,200.00)": "-1200.00",
		"€12.50": "", "A$12.50": "", "12.50$": "", "$12.50 CAD": "", "$$1": "", "$": "", "()": "", "": "",
		"-$-1": "", "(-$1)": "", "-$+1": "", "($1": "", "$1,5": "", "$1 200": "1200.00", "$1 200,000": "",
	})
	check(t, "decimal(9,2)", &columnar.Notation{Format: "%n €", Decimal: ","}, map[string]string{
		"12,50 €": "12.50", "12,50€": "12.50", "-1\u202f234,50\u00a0€": "-1234.50", "12,50 $": "", "€12,50": "", "1.234 €": "",
	})
	check(t, "int64", &columnar.Notation{Decimal: ","}, map[string]string{
		"1 234": "1234", "1\u2009234\u00a0567": "1234567", "12 34": "", "1  234": "", "0 123": "", "1.234": "",
	})
}

func TestAmountFormats(t *testing.T) {
	for format, isValid := range map[string]bool{
		"$%n": true, "%n €": true, "Fr. %n": true, "%n": true, "$": false, "%n%n": false, "-%n": false, "%n0": false, "%d.%m.%Y": false,
	} {
		if err := CheckFormat(format, columnar.Decimal); (err == nil) != isValid {
			t.Errorf("%q: %v", format, err)
		}
	}
	if CheckFormat("$%n", columnar.String) == nil {
		t.Error("a string has the format of an amount")
	}
}
