package postgres

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// moneyNotation is how the session's lc_monetary writes an amount. The zero value is that of the C locale.
type moneyNotation struct {
	local bool   // the notation differs from that of the C locale
	point string // the decimal separator; "" if amounts have no decimal places
}

// moneyPoint finds the decimal separator in the server's text for 1234.5.
var moneyPoint = regexp.MustCompile(`234(\D+)5`)

// moneyNotationOf derives the notation from sample, the server's text for the amount 1234.5. The
// sample is "" for a column that is not money.
func moneyNotationOf(sample string) moneyNotation {
	n := moneyNotation{local: sample != "" && sample != "$1,234.50"}
	if m := moneyPoint.FindStringSubmatch(sample); m != nil && n.local {
		n.point = m[1]
		if len(n.point) > 1 { // the server ignores a separator of several bytes
			n.point = "."
		}
	}
	return n
}

// These patterns match an amount, which may be quoted as an array's element. They capture the sign,
// the whole part and the decimal places.
var (
	dollars = regexp.MustCompile(`"?(-?)\$(\d[\d,]*)\.(\d\d)\b"?`) // as a PostgreSQL source writes them
	numbers = regexp.MustCompile(`"?(-?)(\d+)\.(\d+)"?`)
)

// localizer returns a function that rewrites amounts for a money column whose locale would refuse
// or misread them. For example, $1,234.50 becomes 1234,50 in German. It returns nil for other
// columns.
//
// Changing the session's locale instead would also affect text that is already in the local
// notation.
func localizer(to column, from columnar.Column) func(text []byte) []byte {
	if !to.money.local {
		return nil
	}

	// Numbers are always rewritten, but text only if it is an amount in dollars.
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

// looseComma matches a comma that is not followed by a group of three digits, or that follows the point.
var looseComma = regexp.MustCompile(`,(\d{0,2}([^\d,]|$)|\d{4})|\..*,`)

// hasDecimalComma reports whether an amount has a comma that the C locale would ignore, although it is no
// separator of thousands.
func hasDecimalComma(text []byte) bool {
	return bytes.IndexByte(text, ',') >= 0 && looseComma.Match(text)
}
