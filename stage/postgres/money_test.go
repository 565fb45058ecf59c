package postgres

import (
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
)

func TestAmountsFollowTheLocale(t *testing.T) {
	for _, test := range []struct {
		sample     string // the server's text for 1234.5
		from       columnar.Kind
		array      bool
		text, want string
	}{
		{"1.234,50 €", columnar.String, false, "-$1,234.56", "-1234,56"},
		{"1.234,50 €", columnar.String, false, "1.234,56 €", "1.234,56 €"},
		{"1.234,50 €", columnar.String, true, `{"$1,234.56",NULL,-$0.01}`, `{"1234,56",NULL,"-0,01"}`},
		{"1.234,50 €", columnar.Decimal, false, "1234.5", "1234,5"},
		{"£1,234.50", columnar.String, false, "$1,234.56", "1234.56"},
		{"￥1,235", columnar.Decimal, false, "1234.00", "1234"},
	} {
		localize := localizer(column{array: test.array, money: moneyNotationOf(test.sample)}, columnar.Column{Type: columnar.Type{Kind: test.from}})
		if got := string(localize([]byte(test.text))); got != test.want {
			t.Errorf("%s in the notation %s: got %s, want %s", test.text, test.sample, got, test.want)
		}
	}
}
