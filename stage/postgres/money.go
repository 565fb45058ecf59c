package postgres

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// moneyNotation is how the session's lc_monetary writes an amount. The zero value is that of the C locale.
type moneyNotation struct {
	local bool
	point string // "" if amounts have no decimal places
}

var moneyPoint = regexp.MustCompile(`234(\D+)5`)

// moneyNotationOf reads the server's text for 1234.5, which is "" for a column of another type.
func moneyNotationOf(sample string) moneyNotation {
	n := moneyNotation{local: sample != "" && sample != "$1,234.50"}
	if m := moneyPoint.FindStringSubmatch(sample); m != nil && n.local {
		n.point = m[1]
		if len(n.point) > 1 { // the server ignores such a separator
			n.point = "."
		}
	}
	return n
}

// Amounts, possibly quoted as an array's elements: a sign, the whole part and the decimal places.
var (
	dollars = regexp.MustCompile(`"?(-?)\$(\d[\d,]*)\.(\d\d)\b"?`) // as a PostgreSQL source writes them
	numbers = regexp.MustCompile(`"?(-?)(\d+)\.(\d+)"?`)
)

// localizer returns a function that rewrites amounts for a money column whose locale would refuse or
// misread them, or nil. Changing the session's locale instead would also affect text that is in that locale.
func localizer(to column, from columnar.Column) func(text []byte) []byte {
	if !to.money.local {
		return nil
	}
	t := from.Type
	for t.Kind == columnar.List {
		t = t.Fields[0].Type
	}
	amount := numbers
	if t.Kind.Spans() && !strings.HasPrefix(nativeType(from.Native), "numeric") {
		amount = dollars
	}
	return func(text []byte) []byte {
		return amount.ReplaceAllFunc(text, func(match []byte) []byte {
			m := amount.FindSubmatch(match)
			sign := m[1]
			whole, fraction := m[2], m[3]
			out := append(bytes.Clone(sign), bytes.ReplaceAll(whole, []byte(","), nil)...)
			if to.money.point != "" { // otherwise the decimal places are zeros, or the value is not exact
				out = append(append(out, to.money.point...), fraction...)
			}
			if to.array {
				return appendElement(nil, out)
			}
			return out
		})
	}
}
