package xlsx

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// numberFormat is what a format code says about the meaning of a number.
type numberFormat struct {
	date, clock, elapsed bool
	utc                  bool   // the format shows the word UTC
	mask                 string // of an identifier, such as 00000 or 000-00-0000
	places               int    // decimal places that it shows, counting two for a percentage
}

func (n numberFormat) isTemporal() bool { return n.date || n.clock || n.elapsed }

// decimals tallies the formats of a column's numbers.
type decimals struct{ numbers, withPlaces, most int }

func (d *decimals) add(n numberFormat) {
	d.numbers++
	d.withPlaces += min(n.places, 1)
	d.most = max(d.most, n.places)
}

// usual returns the most decimal places, if at least half of the numbers have any.
func (d *decimals) usual() int {
	if 2*d.withPlaces < d.numbers {
		return 0
	}
	return d.most
}

// builtinFormat covers the formats of section 18.8.30, including the East Asian and Thai ones.
func builtinFormat(id int) numberFormat {
	switch id {
	case 2, 4, 7, 8, 9, 39, 40, 43, 44:
		return numberFormat{places: 2}
	case 10:
		return numberFormat{places: 4}
	case 14, 15, 16, 17, 27, 28, 29, 30, 31, 34, 35, 36, 50, 51, 52, 53, 54, 55, 56, 57, 58, 71, 72, 73, 74, 81:
		return numberFormat{date: true}
	case 18, 19, 20, 21, 32, 33, 45, 47, 75, 76, 78, 80:
		return numberFormat{clock: true}
	case 22, 77:
		return numberFormat{date: true, clock: true}
	case 46, 79:
		return numberFormat{elapsed: true}
	}
	return numberFormat{}
}

var (
	literal     = regexp.MustCompile(`"[^"]*"|[\\_*].|general`)
	bracketed   = regexp.MustCompile(`\[[^\]]*\]`) // a colour, condition, currency or locale
	elapsedUnit = regexp.MustCompile(`\[(h+|m+|s+)\]`)
	zeroMask    = regexp.MustCompile(`^0[-0 ]{0,40}0$`)
	maskNoise   = regexp.MustCompile(`["\\]|_.|;.*|\[\$-\w+\]`)
)

func parseFormat(code string) numberFormat {
	if mask := maskNoise.ReplaceAllString(code, ""); zeroMask.MatchString(mask) {
		return numberFormat{mask: mask}
	}
	utc := strings.Contains(strings.ReplaceAll(code, `\`, ""), "UTC")
	code, _, _ = strings.Cut(literal.ReplaceAllString(strings.ToLower(code), ""), ";")
	if elapsedUnit.MatchString(code) {
		return numberFormat{elapsed: true}
	}
	code = bracketed.ReplaceAllString(code, "")
	if whole, _, _ := strings.Cut(code, "s.0"); strings.ContainsAny(whole, "0#?") {
		return numberFormat{places: placesOf(code)} // any letters are a unit, as in 0.00 USD
	}
	clock := strings.ContainsAny(code, "hs")
	month := !clock && strings.Contains(code, "m")
	weekday := strings.Contains(code, "aaa")
	return numberFormat{date: strings.ContainsAny(code, "yd") || month || weekday, clock: clock, utc: utc && clock}
}

var fractionDigits = regexp.MustCompile(`\.[0#?]+`)

// placesOf returns the decimal places of a numeric format code without literals.
func placesOf(code string) int {
	if strings.Contains(code, "e+") || strings.Contains(code, "e-") {
		return 0
	}
	return max(0, len(fractionDigits.FindString(code))-1) + 2*strings.Count(code, "%")
}

// appendField appends the CSV field for a numeric cell's stored value.
func (n numberFormat) appendField(dst, stored []byte, date1904 bool) []byte {
	if !n.isTemporal() && n.mask == "" && isShortDecimal(stored) {
		return append(dst, stored...)
	}

	v, err := strconv.ParseFloat(string(stored), 64)
	switch {
	case err != nil || math.IsNaN(v) || math.IsInf(v, 0):
		return textinput.AppendCell(dst, stored)
	case n.isTemporal():
		return n.appendTemporal(dst, v, date1904)
	case !isDigits(bytes.TrimPrefix(stored, []byte("-"))): // an integer keeps all its digits
		stored = appendDecimal(make([]byte, 0, 32), v)
	}
	if n.mask == "" || !isDigits(stored) {
		return append(dst, stored...)
	}

	padded := []byte(n.mask)
	for i := len(padded) - 1; i >= 0 && len(stored) > 0; i-- {
		if padded[i] == '0' {
			padded[i], stored = stored[len(stored)-1], stored[:len(stored)-1]
		}
	}
	dst = append(dst, stored...)
	return append(dst, padded...)
}

func isDigits(text []byte) bool { return countDigits(text) == len(text) }

// countDigits returns the number of digits that a text starts with.
func countDigits(text []byte) int {
	for i, c := range text {
		if c < '0' || c > '9' {
			return i
		}
	}
	return len(text)
}

// parseInt is strconv.Atoi for bytes, which it need not copy if they are a few digits.
func parseInt(text []byte) (int, error) {
	if len(text) == 0 || len(text) > 9 {
		return strconv.Atoi(string(text))
	}

	n := 0
	for _, c := range text {
		if c < '0' || c > '9' {
			return strconv.Atoi(string(text))
		}
		n = 10*n + int(c-'0')
	}
	return n, nil
}

// shownDigits is the precision of the numbers that spreadsheets show.
const shownDigits = 15

// isShortDecimal reports whether a stored number is already its field, as most are: an integer, or a
// fraction that needs no rounding and has no zeros to spare.
func isShortDecimal(stored []byte) bool {
	number := bytes.TrimPrefix(stored, []byte("-"))
	whole := countDigits(number)
	if whole == len(number) {
		return true
	}

	isFraction := whole > 0 && number[whole] == '.' && whole+1 < len(number) && isDigits(number[whole+1:])
	hasSpareZero := whole > 1 && number[0] == '0' || number[len(number)-1] == '0'
	return isFraction && !hasSpareZero && len(number)-len(".") <= shownDigits
}

// appendDecimal rounds a number to the digits that spreadsheets show, unless it is an exact integer.
func appendDecimal(dst []byte, v float64) []byte {
	size := math.Abs(v)
	if extreme := size >= 1e38 || size < 1e-20; extreme {
		return strconv.AppendFloat(dst, v, 'g', shownDigits, 64)
	}
	if v != math.Trunc(v) || size > 1<<53 {
		v, _ = strconv.ParseFloat(string(appendShown(make([]byte, 0, 32), v)), 64)
	}
	return strconv.AppendFloat(dst, v, 'f', -1, 64)
}

// appendShown appends the digits that spreadsheets show, and an exponent.
func appendShown(dst []byte, v float64) []byte {
	return strconv.AppendFloat(dst, v, 'e', shownDigits-1, 64)
}

// withoutNoise removes the error of binary arithmetic from a formula's stored result. A subtraction
// moves that error into the 15 digits, where it shows as a short decimal, six or more zeros or nines,
// and a tail that fills the remaining digits.
func withoutNoise(stored []byte) []byte {
	v, err := strconv.ParseFloat(string(stored), 64)
	if err != nil || v == math.Trunc(v) || bytes.Contains(appendShown(make([]byte, 0, 32), v), []byte("000e")) {
		return stored
	}
	for scale := 1e2; scale <= 1e9; scale *= 10 {
		short := math.Round(v*scale) / scale
		switch {
		case math.Abs(v-short)*scale >= 1e-6:
		case short != 0:
			return appendDecimal(nil, short)
		case bytes.Equal(appendDecimal(nil, float64(float32(v))), appendDecimal(nil, v)): // unlike a small quotient, a residue has few bits
			return []byte("0")
		}
	}
	return stored
}

const (
	dayMillis = 24 * 60 * 60 * 1000
	// These count days from 1899-12-30.
	leapDay1900 = 60 // Excel has a 29 February 1900
	epoch1904   = 1462
	unixEpoch   = 25569
	year1       = -693593
	year10000   = 2958466
)

// appendTemporal formats a number of days to the millisecond, keeping any part that the format hides.
func (n numberFormat) appendTemporal(dst []byte, days float64, date1904 bool) []byte {
	if days < year1 || days >= year10000 {
		return append(dst, textinput.ErrorCell+"###"...)
	}
	millis := int64(math.Round(days * dayMillis))
	day := millis / dayMillis
	onlyTime := !date1904 && millis > 0 && day == 0
	switch {
	case n.elapsed, onlyTime, !n.date && day <= leapDay1900:
		return append(dst, duration(millis)...)
	case date1904:
		millis += epoch1904 * dayMillis
	case millis == 0:
		return append(dst, textinput.ErrorCell+"1900-01-00"...)
	case day == leapDay1900:
		return append(dst, textinput.ErrorCell+"1900-02-29"...)
	case millis > 0 && day < leapDay1900:
		millis += dayMillis
	}

	hasTime := n.clock || millis%dayMillis != 0
	dst = appendTime(dst, time.UnixMilli(millis-unixEpoch*dayMillis).UTC(), hasTime)
	if n.utc {
		dst = append(dst, 'Z')
	}
	return dst
}

// appendTime is like t.AppendFormat for 2006-01-02 or, with hasTime, for 2006-01-02 15:04:05.999.
func appendTime(dst []byte, t time.Time, hasTime bool) []byte {
	start := len(dst)
	dst = t.AppendFormat(dst, time.RFC3339Nano) // unlike those layouts, it has a fast path
	dateEnd := start + bytes.IndexByte(dst[start:], 'T')
	if !hasTime {
		return dst[:dateEnd]
	}

	dst[dateEnd] = ' '
	return dst[:len(dst)-len("Z")]
}

// duration formats a time of day, or any other number of hours.
func duration(millis int64) string {
	if millis < 0 {
		return "-" + duration(-millis)
	}
	return fmt.Sprintf("%02d:%s", millis/time.Hour.Milliseconds(), time.UnixMilli(millis).UTC().Format("04:05.999"))
}
