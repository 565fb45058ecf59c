package csv

import (
	"bytes"
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// detection is one call of Detect.
type detection struct {
	textinput.Sample
	textinput.Dialect
	format  *Format
	grid    grid // the sample in the chosen dialect
	skipped int  // bytes of the sample that the option skip covers
	above   int  // lines before the grid
}

// Detect finds a file's dialect. It departs from the defaults only on evidence.
func (f *Format) Detect(s textinput.Sample) textinput.Dialect {
	d := &detection{Sample: s, format: f}
	d.Options = map[string]string{}
	d.skipped, _ = f.skipped(s.Start)
	text := s.Start[d.skipped:]
	end, _ := textinput.FooterStart(s.End, f.skipFooter)
	skippedFooter := s.End[end:]
	d.End = s.End[:end]
	if s.Whole {
		end, _ = textinput.FooterStart(text, f.skipFooter)
		text = lineEnded(text[:end])
	}
	if f.dump != "" {
		d.detectInDump(text)
		return d.Dialect
	}
	delimiters, skip := []string{",", ";", "\t", "|"}, 0
	if textinput.TabSeparated(s.Ext) {
		delimiters = []string{"\t"}
	}
	if c := controlDelimiter(text, f.hasHeader); c != 0 {
		delimiters = []string{one(c)}
	}
	if m := sepLine.FindSubmatch(text); m != nil && !f.given("skip") {
		delimiters = []string{string(m[1])}
		skip = 1
		text = text[len(m[0]):]
	}
	if f.given("delimiter") {
		delimiters = []string{string(f.delimiter)}
	}
	if !d.detectLineEnds(text, delimiters) {
		d.chooseGrid(text, delimiters)
	}
	if len(d.grid.rows) > 0 {
		d.above = f.skip + skip
		d.detectUnquoted()
		d.checkMergedHeader()
		d.checkHeader()
		skip += d.grid.titleLines()
		d.checkTitle()
		d.detectQuoting()
		d.detectDecimal()
		d.detectPadding()
		d.detectEmptyRows(skip > 0)
		d.detectTrailingDelimiter()
		d.checkBelowHeader()
		d.checkFooter()
		d.checkSkippedRows(skippedFooter)
		d.checkDuplicates()
		d.checkDump()
		d.checkShape()
		d.checkDoubledDelimiter()
	}
	if skip > 0 {
		d.Options["skip"] = strconv.Itoa(skip)
	}
	return d.Dialect
}

// Use makes the sampler read the next file in another dialect.
func (s *sampler) Use(text format.Text) {
	s.format = text.(*Format)
	s.alone()
}

// sepLine matches the line by which Excel declares a delimiter.
var sepLine = regexp.MustCompile(`^"?(?i:sep)=([^\r\n"\x00\x{fffd}])"?[,;\t]*\r?\n`)

func (d *detection) warn(text string, args ...any) {
	warning := advice.Textf(text, args...)
	d.Warnings = append(d.Warnings, warning)
}

// refuse records a problem with the layout, unless an earlier one is known. line is 0 if it is unknown.
func (d *detection) refuse(line int, text string, args ...any) {
	if d.Refusal == nil {
		d.Refusal = &textinput.Refusal{Line: line, Problem: advice.Textf(text, args...)}
	}
}

// lineOf returns the line of the file on which a row of the grid begins.
func (d *detection) lineOf(r gridRow) int {
	return d.above + bytes.Count(d.grid.text[:r.start], lineFeed) + 1
}

// chooseGrid picks the delimiter that fits best. It refuses a tie between two regular tables.
func (d *detection) chooseGrid(text []byte, delimiters []string) {
	f := d.format
	d.grid = d.readGrid(text, delimiters[0])
	for _, delimiter := range delimiters[1:] {
		where := text
		if d.grid.regular() {
			where = text[:d.grid.header().end]
		}
		if !bytes.Contains(where, []byte(delimiter)) || f.reserves(delimiter) {
			continue
		}
		other := d.readGrid(text, delimiter)
		if other.width() < 2 || !f.hasHeader && other.width() != max(len(f.names), len(d.Columns)) && len(f.names)+len(d.Columns) > 0 {
			continue
		}
		if g := d.grid; other.title > 0 && len(d.Columns) == 0 && g.width() > 1 && len(g.body()) > 0 && fitting(g.body()[:1], g.width()) == 1 && other.header().start >= g.body()[0].end {
			continue // its title is a header and a record
		}
		if other.splitsColumn(d.grid, d.Columns) {
			d.warn("the file is read as a single column; if it is a table below a title, %s", set("delimiter: %q", delimiter))
			continue
		}
		order := slices.Compare(other.score(d.Columns), d.grid.score(d.Columns))
		if order > 0 && (f.hasHeader || other.regular()) {
			d.grid, other = other, d.grid
		}
		if order == 0 && other.regular() && len(d.Columns) == 0 {
			d.refuse(0, "both %q and %q could be the delimiter; %s, or %s", d.grid.delimiter, other.delimiter,
				set("delimiter: %q", d.grid.delimiter), set("delimiter: %q", other.delimiter))
		}
	}
}

// reserves reports whether the job's options rule out a delimiter.
func (f *Format) reserves(delimiter string) bool {
	return f.trim && delimiter == "\t" || strings.Contains(one(f.quote)+one(f.escape)+one(f.comment)+string(bytes.Join(f.nulls, nil)), delimiter)
}

// readGrid parses the sample with a delimiter, and with other quoting only if the file requires it.
func (d *detection) readGrid(text []byte, delimiter string) grid {
	f, in := d.format, *d.format.dialect
	in.delimiter = []byte(delimiter)
	first, _, _ := bytes.Cut(text, lineFeed)
	if !f.given("quote") && f.hasHeader && bytes.HasPrefix(first, []byte("'")) {
		in.quote = quote(first, delimiter)[0]
	}
	g := parseGrid(in, text)
	if g.malformed() > 0 && !f.given("escape") && bytes.Contains(text, []byte{'\\', in.quote}) {
		in.escape = '\\'
		// Spark escapes quotes this way. Any other backslash, as in a Windows path, would be lost.
		rest := strings.NewReplacer(`\\`, "", `\`+one(in.quote), "").Replace(string(text))
		if escaped := parseGrid(in, text); escaped.malformed() == 0 && !strings.Contains(rest, `\`) {
			g = escaped
		}
	}
	if g.unsettled = g.mayBeUnquoted(text); g.unsettled {
		g = g.withLooseQuotes()
	}
	if f.hasHeader && !f.given("skip") && !f.longRows {
		g.findHeader(d.Columns, f.given("header"))
	}
	return g
}

// detectQuoting records how the chosen grid differs from the job's dialect.
func (d *detection) detectQuoting() {
	if !bytes.Equal(d.grid.delimiter, d.format.delimiter) {
		d.Options["delimiter"] = string(d.grid.delimiter)
	}
	if d.grid.quote != d.format.quote {
		d.Options["quote"] = cmp.Or(one(d.grid.quote), none)
	}
	if d.grid.escape != d.format.escape {
		d.Options["escape"] = one(d.grid.escape)
	}
}

var (
	commaNumber = regexp.MustCompile(`^-?\d+(,\d+)?([eE][-+]?\d+)?$`)
	pointNumber = regexp.MustCompile(`^-?[\d,]*\.\d+$`)
	thousands   = regexp.MustCompile(`^-?[1-9]\d{0,2},\d{3}$`)
)

// detectDecimal chooses a decimal comma if a numeric column has a comma that cannot be a thousands
// separator, and no value has a decimal point.
func (d *detection) detectDecimal() {
	if d.Passthrough || d.format.given("decimal") || string(d.grid.delimiter) == "," {
		return
	}
	certain := false
	for c := range d.grid.width() {
		values := d.grid.column(c, d.grid.body())
		if slices.ContainsFunc(values, pointNumber.MatchString) {
			return
		}
		if !every(values, commaNumber.MatchString) {
			continue
		}
		isFraction := func(v string) bool { return strings.Contains(v, ",") && !thousands.MatchString(v) }
		certain = certain || slices.ContainsFunc(values, isFraction)
	}
	if certain {
		d.Options["decimal"] = ","
	}
}

// detectEmptyRows decides what a line of only delimiters is. A spreadsheet saves a blank row that
// way, but a database does the same for a row of NULLs, so dropping it takes a sign of a
// spreadsheet: a title, or several such lines at the end of a table in which NULL rows are unlikely.
func (d *detection) detectEmptyRows(titled bool) {
	g := d.grid
	if d.format.given("empty_rows") || g.width() < 2 {
		return
	}
	trailing := 0
	for end := bytes.TrimRight(d.End, "\r\n"); trailing < 2; trailing++ {
		at := bytes.LastIndexByte(end, '\n') + 1
		if at == 0 || g.emptyRow(lineEnded(end[at:]), 0) == 0 {
			break
		}
		end = end[:at-1]
	}
	empty := slices.DeleteFunc(slices.Clone(g.body()), func(r gridRow) bool { return !r.empty })
	onlySpaces := len(empty) > 0 && fitting(empty, 1) == len(empty) && !d.format.shortRows // cannot be records
	switch {
	case trailing == 0 && len(empty) == 0:
	case titled || onlySpaces || trailing > 1 && g.width() > 2 && g.hasKey():
		d.Options["empty_rows"] = skipBlanks
		d.warn("lines that have only delimiters or spaces are skipped as blank rows; %s if they are rows of NULLs", set("empty_rows: keep"))
	case !d.Passthrough:
		d.warn("lines that have only delimiters are read as rows of NULLs; %s if they are blank rows, or keep to confirm", set("empty_rows: skip"))
	}
}

// checkShape warns about files that can be read, but probably not as intended.
func (d *detection) checkShape() {
	g, f := d.grid, d.format
	names := g.header().cells
	if !f.hasHeader || len(names) == 0 {
		return
	}
	if i := strings.IndexAny(names[0], ",;\t|"); len(names) == 1 && i >= 0 && string(g.delimiter) != "," {
		d.warn("the header has no %q, so the file is read as the single column %q; if the delimiter is wrong, %s", g.delimiter, names[0], set("delimiter: %q", names[0][i:i+1]))
	}
}

// detectPadding trims the fields of a file whose header has a space after every delimiter. One padded name
// among others only causes a warning, because it says nothing about the values.
func (d *detection) detectPadding() {
	g, f := d.grid, d.format
	names := g.header().cells
	if !f.hasHeader || d.Passthrough || f.given("trim") {
		return
	}

	startsWithSpace := func(name string) bool { return strings.HasPrefix(name, " ") }
	canTrim := !f.cells && !bytes.ContainsAny(g.delimiter, " \t")
	if canTrim && len(names) > 1 && every(names[1:], startsWithSpace) {
		d.Options["trim"] = "true"
		return
	}

	isPadded := func(name string) bool { return strings.Trim(name, " ") != name }
	if i := slices.IndexFunc(names, isPadded); i >= 0 {
		d.warn("the header name %q has surrounding spaces; %s to remove them from names and values", names[i], set("trim: true"))
	}
}

// checkDoubledDelimiter warns if every second field is empty, as with the delimiter ||.
func (d *detection) checkDoubledDelimiter() {
	g := d.grid
	doubled := func(r gridRow) bool {
		for i := 1; i < len(r.cells); i += 2 {
			if r.cells[i] != "" {
				return false
			}
		}
		return len(r.cells) > 2 && len(r.cells)%2 == 1
	}
	// Without a header, only || is likelier than empty columns.
	likely := d.format.hasHeader || string(g.delimiter) == "|" && every(g.body(), doubled)
	if likely && doubled(g.header()) && g.header().filled() > 1 && len(d.Columns) == 0 {
		d.warn("the delimiter seems to be %q, but only one character is supported, so every second column is empty; list the others with %s",
			bytes.Repeat(g.delimiter, 2), advice.Key("source.columns"))
	}
}

// looseName is equal for names that differ only in case or surrounding spaces.
func looseName(name string) string { return format.Folded(strings.TrimSpace(name)) }

func every[T any](all []T, is func(T) bool) bool {
	return !slices.ContainsFunc(all, func(v T) bool { return !is(v) })
}
