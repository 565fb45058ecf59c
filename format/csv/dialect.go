package csv

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
	"github.com/clinkctl/clinkctl/setting"
)

// dialect is what the options say.
type dialect struct {
	delimiter  []byte
	quote      byte // 0: none
	escape     byte // 0: none
	comment    byte // 0: none
	hasHeader  bool
	names      []string // of a file without header
	nulls      [][]byte
	nullOption []string // as the user writes them, which a sheet's nulls are not
	trim       bool
	comma      bool // is before fractions
	skip       int
	skipEmpty  bool // lines of only delimiters are not records
	excel      bool
	given      func(option string) bool

	output

	skipAfter, skipFooter int
	skipRepeated          bool   // headers
	trailing              bool   // a delimiter may follow the last field
	mixedEnds             bool   // a lone CR ends a line
	dump                  string // "" for CSV
	cells                 bool   // see Cells

	// Set by Below, for one file.
	head        fileHead
	looseQuotes bool // a quote inside an unquoted field is text
	keepCR      bool // a CR before a line feed is text

	usualDelimiter, usualHeader bool // as nobody says which
	ignoreCase, missingNull     bool
	extra, blankLines           string // "" where the option is not given
	shortRows, longRows         bool   // are accepted
	bareQuotes, nul, replaceBad bool   // are accepted
	maxField                    int

	nonFinite format.NonFinite
	binary    format.BinaryText

	stops  [256]bool // the bytes at which a scan of an unquoted field looks closer
	simple bool      // a scan needs only stops
	parity bool      // a line feed ends a record if the number of quotes before it in the record is even
}

const (
	defaultMaxField = 64 << 20
	maxSkip         = 1 << 20
	none            = "none"

	skipBlanks = "skip"
	keepBlanks = "keep"
)

func readDialect(o *format.Options) *dialect {
	d := &dialect{
		delimiter: readDelimiter(o),
		quote:     readByte(o, "quote", `quote character (ASCII), or none to disable quoting`, `"`),
		escape:    readByte(o, "escape", "escape character (ASCII) that makes the next character literal, inside or outside quotes; or none", none),
		comment:   readByte(o, "comment", "skip records that start with this ASCII character; or none", none),
		trim:      o.Bool("trim", "remove spaces and tabs around fields"),
		comma:     o.Choice("decimal", "decimal separator for decimals and floats", ".", ",") == ",",
		skip:      int(o.Whole("skip", "number of lines to skip before the header; detected unless set", 0, 0, maxSkip)),

		skipEmpty: o.Said("empty_rows", "action for lines that have only delimiters or only spaces; keep reads them as records; detected by default", skipBlanks, keepBlanks) == skipBlanks,
		excel:     o.Bool("excel", "write for spreadsheets: a byte order mark, CRLF, and an apostrophe before strings that look like formulas"),

		skipAfter:  int(o.Whole("skip_after_header", "number of lines to skip below the header, such as an underline or units", 0, 0, maxSkip)),
		skipFooter: int(o.Whole("skip_footer", "number of lines to skip at the end of each file, including blank ones", 0, 0, maxSkip)),
		skipRepeated: o.Said("repeated_headers", "action for records that equal the header or a line that skip_after_header skips; by default they are bad rows",
			skipBlanks, keepBlanks) == skipBlanks,
		trailing:  o.Bool("trailing_delimiter", "ignore a delimiter after the last field of a line; detected unless set"),
		mixedEnds: o.Bool(textinput.MixedLineEnds, "end a line at any CR outside quotes, as well as at LF and CRLF; detected unless set"),

		given:          o.Given,
		usualDelimiter: !o.Given("delimiter"),
		usualHeader:    !o.Given("header"),

		ignoreCase:  o.Said("case", "case sensitivity when matching header names to columns; by default, a column without an exact match takes the one name that differs only in case or surrounding spaces", "exact", "ignore") == "ignore",
		missingNull: o.Choice("missing", "action for a column that is missing from the header", "fail", "null") == "null",
		extra:       o.Said("extra", "action for a field with no matching column; defaults to fail for inferred columns and ignore for declared ones", "ignore", "fail"),
		blankLines: o.Said("blank_lines", "action for blank lines; keep reads each as a record with one empty field; defaults to skip, "+
			"except in a single-column file, where a blank line could be NULL and is an error", skipBlanks, keepBlanks),
		shortRows:  o.Choice("short_rows", "action for records with fewer fields than the header", "fail", "null") == "null",
		longRows:   o.Choice("long_rows", "action for records with more fields than the header", "fail", "ignore") == "ignore",
		bareQuotes: o.Choice("bare_quotes", "action for quotes that violate RFC 4180; keep treats them as text, and ends a quoted field at a quote followed by a delimiter or line break", "fail", "keep") == "keep",
		nul:        o.Choice("nul", "action for NUL bytes", "fail", "keep") == "keep",
		replaceBad: o.Choice("invalid_utf8", "action for invalid UTF-8; replace substitutes U+FFFD for each invalid byte", "fail", "replace") == "replace",
		maxField:   int(o.Size("max_field", "maximum size of a field", defaultMaxField, 1, format.MaxRecord)),
		nonFinite:  format.ReadNonFinite(o, format.NonFiniteString),
		binary:     format.ReadBinaryText(o),
	}
	d.readHeader(o)
	if !d.hasHeader && d.skipAfter > 0 {
		o.Refuse("skip_after_header", "needs a header line; use skip instead")
	}
	if !d.hasHeader && d.skipRepeated {
		o.Refuse("repeated_headers", "needs a header line; remove one of the two options")
	}
	d.readDump(o)
	d.readNulls(o)
	d.readOutput(o)
	d.checkCharacters(o)
	d.prepare()
	return d
}

// prepare works out how the dialect is scanned.
func (d *dialect) prepare() {
	d.stops['\r'], d.stops['\n'] = true, true
	d.stops[d.delimiter[0]] = true
	for _, c := range []byte{d.quote, d.escape} {
		if c != 0 {
			d.stops[c] = true
		}
	}
	d.bareQuotes = d.bareQuotes && d.quote != 0
	d.simple = len(d.delimiter) == 1 && d.escape == 0 && !d.bareQuotes && !d.trim && !d.skipEmpty && !d.skipRepeated
	d.parity = d.escape == 0 && d.comment == 0 && !d.bareQuotes && !d.skipEmpty
}

func readDelimiter(o *format.Options) []byte {
	text := o.String("delimiter", `field delimiter, one character; use \t for a tab, and \001, \x01 or ^A for a control character; detected in a source unless set`, ",")
	if text == `\t` || text == "tab" {
		text = "\t"
	}
	text = unescapeControl(text)
	if utf8.RuneCountInString(text) != 1 || !utf8.ValidString(text) || strings.Contains("\r\n\x00", text) {
		o.Refuse("delimiter", `must be one character other than a line break or NUL; write a control character as \t, \001, \x01 or ^A`)
		text = ","
	}
	return []byte(text)
}

// readByte reads an option that is one ASCII character, or none: 0.
func readByte(o *format.Options, name, help, absent string) byte {
	text := o.String(name, help, absent)
	if text == none {
		return 0
	}
	if len(text) != 1 || text[0] >= 0x80 || text[0] <= ' ' {
		o.Refuse(name, "must be one printable ASCII character, or none")
		return 0
	}
	return text[0]
}

func (d *dialect) readHeader(o *format.Options) {
	const help = "true if the first record has the column names; false to match columns by position; or a list of names for a file without a header, such as [id, name]"
	header := setting.Key{Path: "header", Help: help, Takes: []setting.Kind{setting.Truth, setting.Texts}, Default: "true"}
	switch v := o.Take(header).(type) {
	case []any:
		d.names = o.Texts("header", help)
		seen := map[string]bool{}
		for i, name := range d.names {
			if name == "" {
				o.Refuse("header", fmt.Sprintf("has no name for field %d", i+1))
			}
			if seen[d.folded(name)] {
				o.Refuse("header", fmt.Sprintf("has %s twice", name))
			}
			seen[d.folded(name)] = true
		}
	case nil:
		d.hasHeader = true
	case bool:
		d.hasHeader = v
	default:
		d.hasHeader = v == "true"
		if v != "true" && v != "false" {
			o.Refuse("header", "must be true, false or a list of names such as [id, name]")
		}
	}
}

func (d *dialect) readNulls(o *format.Options) {
	texts := o.Texts("null", `unquoted string that means NULL, or a list of them (the first is used for writing); defaults to an empty field; a quoted empty field is an empty string`)
	if texts == nil {
		texts = d.defaultNulls()
	}
	d.nullOption = texts

	for _, text := range texts {
		special := "\r\n\x00" + string(d.delimiter)
		if d.quote != 0 {
			special += string(rune(d.quote))
		}
		if strings.ContainsAny(text, special) || strings.Contains(text, string(d.delimiter)) {
			o.Refuse("null", "must not contain a delimiter, quote, line break or NUL")
		}
		if d.comment != 0 && strings.HasPrefix(text, one(d.comment)) {
			o.Refuse("null", "must not start with the comment character")
		}
		if d.escape != 0 && (len(text)-len(strings.TrimRight(text, one(d.escape))))%2 == 1 {
			o.Refuse("null", "must not end with the escape character")
		}
		if d.trim && strings.Trim(text, " \t") != text {
			o.Refuse("null", "must not have leading or trailing spaces when trim is set")
		}
		d.nulls = append(d.nulls, []byte(text))
	}
}

// checkCharacters refuses one character for two purposes.
func (d *dialect) checkCharacters(o *format.Options) {
	seen := map[string]string{}
	for _, c := range []struct {
		name string
		text string
	}{{"delimiter", string(d.delimiter)}, {"quote", one(d.quote)}, {"escape", one(d.escape)}, {"comment", one(d.comment)}} {
		if c.text == "" {
			continue
		}
		if other, ok := seen[c.text]; ok {
			o.Refuse(c.name, "uses the same character as "+other+"; choose a different one")
		}
		seen[c.text] = c.name
	}
	if d.trim && (d.delimiter[0] == ' ' || d.delimiter[0] == '\t') {
		o.Refuse("trim", "cannot be used with a space or tab delimiter")
	}
}

func one(c byte) string {
	if c == 0 {
		return ""
	}
	return string(rune(c))
}

// folded is one text for all names that are the same.
func (d *dialect) folded(name string) string {
	if !d.ignoreCase {
		return name
	}
	return format.Folded(name)
}

// isNull tells whether the text of an unquoted field is a NULL.
func (d *dialect) isNull(text []byte) bool {
	for _, null := range d.nulls {
		if bytes.Equal(text, null) {
			return true
		}
	}
	return false
}

// fraction tells whether values of a type have a fraction that the option decimal is about.
func fraction(k columnar.Kind) bool {
	return k == columnar.Decimal || k == columnar.Float32 || k == columnar.Float64
}
