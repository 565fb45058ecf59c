package format

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// separators is a set of ways to punctuate a number: a pair of bits for each of groupSeparators, the
// first for a decimal point and the second for a decimal comma.
type separators uint16

var groupSeparators = [...]string{",", ".", " ", "'", "’"}

const (
	commaGrouped      separators = 0b01
	pointGrouped      separators = 0b10 << 2
	spaceGrouped      separators = 0b11 << 4
	apostropheGrouped separators = 0b11 << 6
	quoteGrouped      separators = 0b11 << 8

	anySeparators = commaGrouped | pointGrouped | spaceGrouped | apostropheGrouped | quoteGrouped
	decimalPoint  = anySeparators & 0x5555
	decimalComma  = anySeparators &^ decimalPoint
)

// numeral describes an unsigned number that may have separators.
type numeral struct {
	fits         separators
	whole, scale int // the most digits before and after the decimal separator in any reading
}

// scanNumeral examines a number without a sign. The result fits no separators if it is not one.
func scanNumeral(text []byte) numeral {
	first := countDigits(text)
	if first == 0 || first > 1 && text[0] == '0' {
		return numeral{}
	}

	// grouped holds the readings in which the text so far is an integer.
	n := numeral{whole: first}
	grouped := anySeparators
	mayGroup := first <= 3 && text[0] != '0'
	last := 3

	for rest := text[first:]; len(rest) > 0; {
		asGroup, asDecimal, size := separatorAt(rest)
		digits := countDigits(rest[size:])
		if size == 0 || digits == 0 {
			return numeral{}
		}
		rest = rest[size+digits:]

		if len(rest) == 0 && last == 3 && grouped&asDecimal != 0 {
			n.fits = grouped & asDecimal
			n.scale = digits
		}

		// In India, the inner groups have two digits.
		isGroup := digits == 3 || digits == 2 && asGroup == commaGrouped && len(rest) > 0
		grouped &= asGroup
		if !mayGroup || !isGroup || grouped == 0 {
			return n
		}
		n.whole += digits
		last = digits
	}

	n.fits |= grouped
	return n
}

// separatorAt returns the readings in which the start of a text separates groups, those in which it
// separates the fraction, and its length in bytes.
func separatorAt(text []byte) (asGroup, asDecimal separators, size int) {
	switch {
	case text[0] == ',':
		return commaGrouped, decimalComma, 1
	case text[0] == '.':
		return pointGrouped, decimalPoint, 1
	case text[0] == '\'':
		return apostropheGrouped, 0, 1
	case bytes.HasPrefix(text, []byte("’")):
		return quoteGrouped, 0, len("’")
	}
	return spaceGrouped, 0, spelling.LeadingSpace(text)
}

// currencyWords are the currencies that are written with letters. It omits codes such as PHP, which
// also precede version numbers.
var currencyWords = strings.Fields("USD EUR GBP CHF JPY CNY INR CAD AUD NZD SEK NOK DKK PLN CZK HUF RON BRL MXN ZAR SGD HKD KRW TRY RUB UAH " +
	"kr kr. Fr. zł Kč Ft lei Rs Rs.")

// currencyFormat returns the format of an amount that has a currency sign, such as $%n, or "".
func currencyFormat(text []byte) string {
	const digits, padding = "0123456789", spelling.Spaces + "-()"

	start := bytes.IndexAny(text, digits)
	if start < 0 {
		return ""
	}
	before := text[:start]
	after := text[bytes.LastIndexAny(text, digits)+1:]
	prefix := string(bytes.Trim(before, padding))
	suffix := string(bytes.Trim(after, padding))

	// A word needs a space, because CAD100 is more likely a code.
	switch {
	case prefix != "" && suffix != "":
	case isCurrencySymbol(prefix):
		return prefix + spelling.Number
	case slices.Contains(currencyWords, prefix) && bytes.ContainsAny(before, spelling.Spaces):
		return prefix + " " + spelling.Number
	case isCurrencySymbol(suffix), slices.Contains(currencyWords, suffix) && bytes.ContainsAny(after, spelling.Spaces):
		return spelling.Number + " " + suffix
	}
	return ""
}

// isCurrencySymbol reports whether a text is a symbol such as €, or a dollar of some country, such as US$.
func isCurrencySymbol(text string) bool {
	if country, ok := strings.CutSuffix(text, "$"); ok {
		return len(country) <= 2 && strings.TrimFunc(country, unicode.IsUpper) == ""
	}

	symbol, size := utf8.DecodeRuneInString(text)
	return size == len(text) && unicode.Is(unicode.Sc, symbol)
}

// amounts finds the notation that a column's numbers have in common.
type amounts struct {
	numeral         // of all values
	currency string // the format, or ""
	count    int
	example  string // the first value with a currency sign, spaces or apostrophes

	// firstMark is the first point or comma in a value, or 0.
	firstMark byte

	// sizes counts the values that could be phone numbers or codes, by their digits.
	sizes [phoneDigits + 1]int
}

// Integers with spaces are taken for codes if most have the same number of digits, and at least
// codeDigits. Those with phoneDigits or more count as equally long.
const (
	codeDigits  = 6
	phoneDigits = 9
)

// add takes a value into account, unless it is not a number or contradicts the earlier ones.
func (a *amounts) add(text []byte) bool {
	currency := a.currency
	n, number, isNegative := scanAmount(currency, text)
	if n.fits == 0 && currency == "" {
		currency = currencyFormat(text)
		n, number, isNegative = scanAmount(currency, text)
	}

	if a.count > 0 {
		n.fits &= a.fits
	}
	if n.fits == 0 {
		return false
	}

	a.count++
	a.numeral = numeral{n.fits, max(a.whole, n.whole), max(a.scale, n.scale)}
	a.currency = currency

	if a.example == "" && (currency != "" || n.fits&(commaGrouped|pointGrouped) == 0) {
		a.example = string(text)
	}
	if a.firstMark == 0 {
		if i := bytes.IndexAny(number, ".,"); i >= 0 {
			a.firstMark = number[i]
		}
	}
	if !isNegative && n.scale == 0 && !bytes.HasSuffix(number, []byte("000")) {
		a.sizes[min(n.whole, phoneDigits)]++
	}
	return true
}

// scanAmount examines a number in a currency's format, which may be "".
func scanAmount(currency string, text []byte) (n numeral, number []byte, isNegative bool) {
	if currency == "" {
		number, isNegative = bytes.CutPrefix(text, minus)
	} else {
		number, isNegative = spelling.CutAmount(currency, text)
	}
	return scanNumeral(number), number, isNegative
}

// mayBeCodes reports whether the values look like phone numbers or codes such as 123 456. extent
// describes the whole column.
func (a *amounts) mayBeCodes(extent columnar.Extent) bool {
	if a.currency != "" || a.scale > 0 || a.fits&spaceGrouped == 0 {
		return false
	}

	sizes := a.sizes
	values := a.count
	for plain := extent.Numbers; plain != nil; plain = plain.Next {
		values += plain.Count
		if plain.Scale == 0 {
			sizes[min(plain.Whole, phoneDigits)] += plain.Count
		}
	}
	return 5*slices.Max(sizes[codeDigits:]) >= 4*values
}

// notation returns the declarations that read all values. usual is the decimal separator to declare if
// no value has one.
func (a *amounts) notation(usual separators) notation {
	n := notation{kind: columnar.Decimal, whole: a.whole, scale: a.scale}
	switch {
	case a.currency != "":
		n.reason = "if they are amounts"
		n.scale = max(n.scale, 2) // a declared type is never widened
	case a.fits&spaceGrouped != 0:
		n.reason = "if the spaces group digits"
	default:
		n.reason = "if the apostrophes group digits"
	}

	// The reading in which a mark groups digits comes first, because $1,200 is rarely 1.2.
	point, comma := a.fits&decimalPoint, a.fits&decimalComma
	switch {
	case point == 0 || comma == 0:
		n.options[0] = a.options(a.fits)
	case a.firstMark == 0:
		n.options[0] = a.options(a.fits & usual)
	default:
		n.reason += ", and since the decimal separator is never guessed"
		n.options = [2]string{a.options(point), a.options(comma)}
		if a.firstMark == '.' {
			slices.Reverse(n.options[:])
		}
	}
	return n
}

// options returns the column options for the first of some readings.
func (a *amounts) options(readings separators) string {
	var options []string
	if a.currency != "" {
		options = append(options, "format="+a.currency)
	}

	if readings&decimalPoint != 0 {
		options = append(options, "decimal=.")
	} else {
		options = append(options, "decimal=,")
	}

	// Spaces need no option. Without any mark in the sample, a later one could mean either.
	hasNoMarks := a.firstMark == 0 && a.fits == anySeparators
	for i, group := range groupSeparators {
		if readings>>(2*i)&0b11 == 0 {
			continue
		}
		if group != " " && !hasNoMarks {
			options = append(options, "thousands="+group)
		}
		break
	}
	return strings.Join(options, " ")
}
