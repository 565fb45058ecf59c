package csv

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// The values of the option dump. Both formats have one row per line, tabs between fields, backslash
// escapes and no quotes. See "Text Format" in the manual of PostgreSQL's COPY, and --batch and
// LOAD DATA in that of MySQL.
const (
	postgresDump = "postgres"
	mysqlDump    = "mysql"
)

// readDump reads the option dump, which changes the defaults of other options.
func (d *dialect) readDump(o *format.Options) {
	d.dump = o.Choice("dump", `read the text format of PostgreSQL's COPY or of mysql --batch: tabs, no quotes, escapes such as \n, and \N for NULL (also NULL for mysql)`,
		none, postgresDump, mysqlDump)
	if d.dump == none {
		d.dump = ""
		return
	}
	if o.Given("quote") && d.quote != 0 {
		o.Refuse("quote", "cannot be used with dump, which has no quotes; remove it")
	}
	if o.Given("escape") && d.escape != '\\' {
		o.Refuse("escape", "cannot be used with dump, which has its own escapes; remove it")
	}
	d.quote, d.escape = 0, '\\'
	if d.usualDelimiter {
		d.delimiter, d.usualDelimiter = []byte{'\t'}, false
	}
	if d.blankLines == "" { // an empty string in a single column
		d.blankLines = keepBlanks
	}
}

// defaultNulls returns the texts that mean NULL unless the option null is set.
func (d *dialect) defaultNulls() []string {
	switch d.dump {
	case postgresDump:
		return []string{`\N`}
	case mysqlDump:
		return []string{`\N`, "NULL"}
	}
	return []string{""}
}

// unescapeDump decodes the escapes of a dump in place.
func (d *dialect) unescapeDump(text []byte) []byte {
	letters, values := "bfnrtv", "\b\f\n\r\t\v"
	if d.dump == mysqlDump {
		letters, values = "0bnrtZ", "\x00\b\n\r\t\x1a"
	}
	w := 0
	for r := 0; r < len(text); w++ {
		c := text[r]
		r++
		if c == '\\' && r < len(text) {
			c = text[r]
			length := 1
			if i := bytes.IndexByte([]byte(letters), c); i >= 0 {
				c = values[i]
			} else if d.dump == postgresDump {
				c, length = numericEscape(text[r:])
			}
			r += length
		}
		text[w] = c
	}
	return text[:w]
}

// numericEscape decodes what follows a backslash: up to three octal digits, x and up to two
// hexadecimal digits, or a character that stands for itself.
func numericEscape(text []byte) (c byte, length int) {
	base, start := 8, 0
	if text[0] == 'x' {
		base, start = 16, 1
	}
	for length = start; length < min(3, len(text)); length++ {
		digit := bytes.IndexByte([]byte("0123456789abcdef"[:base]), lower(text[length]))
		if digit < 0 {
			break
		}
		c = c*byte(base) + byte(digit)
	}
	if length == start {
		return text[0], 1
	}
	return c, length
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}

// decodeBinary decodes a binary value in place. A dump has its database's notation by default.
func (d *dialect) decodeBinary(text []byte) ([]byte, error) {
	switch {
	case d.dump == "" || d.given("binary"):
		return d.binary.Decode(text)
	case d.dump == mysqlDump:
		return text, nil
	}
	return format.Hex.Decode(text[:copy(text, bytes.TrimPrefix(text, []byte(`\x`)))])
}

var (
	dumpEscape  = regexp.MustCompile(`\\[\\ntr0]`)
	windowsPath = regexp.MustCompile(`\b[A-Za-z]:\\[^\\]`)
)

var adviceDump = advice.Textf("%s if it is the output of COPY, or %s if it is that of mysql --batch", set("dump: postgres"), set("dump: mysql"))

// checkDump reports tab-separated text that looks like a dump but is not read as one.
func (d *detection) checkDump() {
	f, g := d.format, d.grid
	if f.given("dump") || string(g.delimiter) != "\t" && g.width() > 1 || bytes.IndexByte(g.text, '\\') < 0 {
		return
	}
	marked := slices.ContainsFunc(g.rows, func(r gridRow) bool { return slices.Contains(r.cells, `\N`) })
	rest := dumpEscape.ReplaceAll(g.text[:g.rows[len(g.rows)-1].end], nil)
	escaped := len(rest) < g.rows[len(g.rows)-1].end && bytes.Count(rest, []byte(`\`)) == bytes.Count(rest, []byte(`\N`)) && !windowsPath.Match(g.text)
	switch {
	case f.escape == '\\' && (bytes.Contains(g.text, []byte(`\n`)) || bytes.Contains(g.text, []byte(`\t`))) && escaped:
		d.warn(`the option escape reads \n as n and \t as t; %s`, adviceDump)
	case g.escape != 0:
	case marked && (escaped || !f.isNull([]byte(`\N`))) && !d.Passthrough:
		d.refuse(0, `the file has \N, which is NULL in a dump; %s; %s if it is text`, adviceDump, set("dump: none"))
	case escaped && g.width() > 1:
		d.warn(`the file has escapes such as \n, which are read as text; %s; %s to confirm`, adviceDump, set("dump: none"))
	}
}

// detectInDump examines a dump, whose dialect is fixed.
func (d *detection) detectInDump(text []byte) {
	f := d.format
	if d.grid = parseGrid(*f.dialect, text); len(d.grid.rows) == 0 {
		return
	}
	if f.dump == postgresDump && f.usualHeader && d.grid.header().matches(d.Columns) == 0 {
		d.refuse(0, "the first line may be a row, because COPY writes no header by default; %s if it is a row, or %s if it is the header", set("header: false"), set("header: true"))
	}
}
