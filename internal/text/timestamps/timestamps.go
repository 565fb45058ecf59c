// Package timestamps implements the option timestamp_format of the text formats.
package timestamps

import (
	"bytes"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ncruces/go-strftime"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/names/template"
)

// Format is how a text format writes timestamps: iso8601 or a strftime pattern. The empty
// format leaves them as package columnar writes them, such as 2026-11-30 13:30:00Z.
type Format string

// The named values of the option timestamp_format.
const (
	Standard = "standard" // the empty Format
	ISO8601  = "iso8601"  // separates the date and the time with a T, as in 2026-11-30T13:30:00Z
)

// ReadFormat reads the option timestamp_format.
func ReadFormat(o *format.Options) Format {
	const name = "timestamp_format"
	given := o.String(name, "how to write timestamps: standard has a space between the date and the time, and iso8601 a T; or a strftime pattern such as %d.%m.%Y %H:%M; defaults to iso8601 for JSON from a source with types, and otherwise to standard", "")
	if given == "" || given == Standard {
		return ""
	}
	if strings.EqualFold(given, ISO8601) {
		return ISO8601
	}

	hasDirective := strings.Contains(strings.ReplaceAll(given, "%%", ""), "%")
	if !hasDirective || !template.ValidFormat(given) || !utf8.ValidString(given) {
		o.Refuse(name, "must be standard, iso8601, or a pattern of strftime directives such as %Y-%m-%dT%H:%M:%S.%f%z")
		return ""
	}
	return Format(given)
}

// Changes reports whether the format changes the text of values of a kind.
func (f Format) Changes(k columnar.Kind) bool {
	return f != "" && (k.Micros() == columnar.Timestamp || k.Micros() == columnar.TimestampTZ)
}

// Append appends a timestamp in the format, which must not be empty. text is the result of
// columnar.Vector.Append for the timestamp, and must not overlap dst.
func (f Format) Append(dst, text []byte) []byte {
	if f != ISO8601 {
		return strftime.AppendFormat(dst, string(f), timeOf(text))
	}

	separator := len(dst) + len(time.DateOnly)
	dst = append(dst, text...)
	dst[separator] = 'T'
	return dst
}

// timeOf parses the result of columnar.Vector.Append for a timestamp, whose fields have fixed positions.
func timeOf(text []byte) time.Time {
	number := func(digits []byte) (n int) {
		for _, c := range digits {
			n = 10*n + int(c-'0')
		}
		return n
	}

	fraction := bytes.Trim(text[len(time.DateTime):], ".Z")
	nanos := number(fraction)
	for range 9 - len(fraction) {
		nanos *= 10
	}

	year, month, day := number(text[0:4]), number(text[5:7]), number(text[8:10])
	hour, minute, second := number(text[11:13]), number(text[14:16]), number(text[17:19])
	return time.Date(year, time.Month(month), day, hour, minute, second, nanos, time.UTC)
}
