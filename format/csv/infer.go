package csv

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// NewSampler makes a sampler. The columns are the names of all headers, in the order in which they come first. In files that have
// none, and are given none, they are the fields of the first record: column1, column2 and so on.
func (f *Format) NewSampler() format.Sampler {
	return &sampler{decoder: decoder{splitter: f.splitter}, format: f, byName: map[string]int{}}
}

// Untyped is as format.Untyped has it.
func (f *Format) Untyped() {}

// sampler looks at the fields of records. How much it keeps depends on their names, not on how many there are.
type sampler struct {
	decoder // whose layout is that of the file at hand: each field is of a column
	format  *Format
	file    int // number of the file at hand
	columns []guessed
	byName  map[string]int // of columns, by key
	kept    format.Names
	inOrder bool            // the current file has no names
	footer  int             // lines of totals and notes at the end of the last chunk
	found   []columnar.Span // see sampleInBulk
	places  []int           // see UsePlaces

	hasDecimalComma bool               // in some file
	punctuation     format.Punctuation // of the current file
}

// guessed is a column.
type guessed struct {
	name  string
	file  int // number of the last file that has it
	guess format.Tally
	cells cellTally

	readings format.Readings
}

// AddHead is as format.Sampler has it. Names that are twice are refused: nobody could ask for them.
func (s *sampler) AddHead(head []byte) error {
	h, err := s.format.parseHead(head)
	if err != nil {
		return err
	}
	s.inOrder = h.inOrder
	if h.inOrder {
		return nil
	}
	if other := otherDelimiter(h.names); s.usualDelimiter && other != "" {
		if c := controlInNames(h.names); c != 0 {
			return h.refuse(h.names[0], "is the only header field", adviseControl(c))
		}
		return h.refuse(h.names[0], fmt.Sprintf("is the only header field, but contains %q", other),
			advice.Textf(`%s, or "," if the file has a single column`, set("delimiter: %q", other)))
	}
	if err := s.doubtful(h); err != nil {
		return err
	}

	return s.name(h)
}

// doubtful refuses a header that seems to be a record, where nobody has said that it is one. Years, and other short numbers, may be names
// behind the first one.
func (d *dialect) doubtful(h header) error {
	for i, name := range h.names {
		if d.usualHeader && isUnlikelyName(h.names, i) {
			return h.refuse(name, "is in the header, but looks like a value", advice.Textf("%s if the file has no header, or %s if it does", set("header: false"), option("header: true")))
		}
	}
	return nil
}

// value is a number, a date or a time, in whatever form.
var value = regexp.MustCompile(`^ *[-+.]?[0-9][-+0-9.,:/ eETZ]*$`)

// isValue tells whether a name is nothing but a value.
func isValue(name string) bool {
	_, err := columnar.ParseUUID([]byte(name))
	return err == nil || value.MatchString(name)
}

// otherDelimiter gives what seems to be between the fields of a header that is one name; "" if it is one.
func otherDelimiter(names []string) string {
	if len(names) == 1 {
		if i := strings.IndexAny(names[0], ";\t|"); i >= 0 {
			return names[0][i : i+1]
		}
	}
	return ""
}

// name finds, or makes, the column of each name.
func (s *sampler) name(h header) error {
	s.file++
	s.layout = layout{names: h.names, fields: s.fields[:0]}
	for i, name := range h.names {
		if name == "" {
			name = fmt.Sprint(numbered, i+1)
		}
		if !utf8.ValidString(name) {
			e := h.refuse("", "the name is not valid UTF-8", orSet(textinput.AdviceEncoding.String(), "invalid_utf8: replace"))
			e.Field, e.Value = i+1, name
			return e
		}
		c, ok := s.column(name)
		if !ok {
			return format.TooMany(int64(h.from), name)
		}
		if s.columns[c].file == s.file {
			return h.refuse(name, "appears twice in the header", advice.Textf("rename one of them in the source, or replace the header with %s", option("skip: 1, header: [...]")))
		}
		s.columns[c].file = s.file
		s.fields = append(s.fields, c)
	}
	s.alone()
	return nil
}

// column gives the number of the column of a name; false if it is new and there is no room for it.
func (s *sampler) column(name string) (int, bool) {
	key := s.folded(name)
	c, ok := s.byName[key]
	if !ok {
		if !s.kept.Add(name) {
			return 0, false
		}
		c = len(s.columns)
		s.byName[key], s.columns = c, append(s.columns, guessed{name: name})
	}
	return c, true
}

// Sample is as format.Sampler has it. NUL bytes, and what is not UTF-8, it leaves to the decoder.
func (s *sampler) Sample(chunk []byte, at int64) error {
	s.hasDecimalComma = s.hasDecimalComma || s.comma
	s.punctuation = format.Punctuation{OnlyDates: s.cells, Comma: s.comma, Given: s.given("decimal") && !s.cells, Delimiter: s.delimiter[0]}
	var first error
	mayRepeatHeader := s.mayRepeatHeader(chunk)
	for i := s.skipBlank(chunk, 0); i < len(chunk); i = s.skipBlank(chunk, i) {
		if !mayRepeatHeader {
			if next := s.sampleInBulk(chunk, i); next > i {
				i = next
				continue
			}
		}
		end := s.endIn(chunk, i) // before quotes are taken away
		s.notice(chunk, i, end)
		if err := s.record(chunk, i); err != nil && first == nil {
			s.explain(err, chunk, at, len(s.fields))
			err.Offset += at
			err.Start += at
			first = err
		}
		i = end
	}
	return first
}

// record looks at the record that begins at b[start], if a decoder does not refuse it.
func (s *sampler) record(b []byte, start int) *format.DataError {
	if s.noBlank && isBlank(b, start) {
		return refuseBlank(start, s.nameOf(0))
	}
	if s.refusesHeaderAt(b, start) {
		return refuseRepeatedHeader(start)
	}
	n, err := s.fieldsOf(b, start)
	if err != nil {
		return err
	}
	if s.inOrder && len(s.columns) == 0 {
		if err := s.number(n, start); err != nil {
			return err
		}
	}
	if s.isRagged(n) {
		return s.ragged(b, start, n, start, recordOver)
	}
	i := start
	for k := range min(n, len(s.fields)) {
		f, next, _ := s.scan(b, i)
		hasValue := f.quoted && f.from < f.to || !f.quoted && !s.isNull(b[f.from:f.to]) // "" fits every type
		if hasValue && !s.isInvalidCell(b[f.from:f.to]) {
			c, text := &s.columns[s.fields[k]], s.text(b, f)
			punctuation := s.punctuation
			punctuation.OnlyDates = s.cells && f.mark != textinput.TextMark && parses(strconv.ParseFloat(string(text), 64))
			c.readings.Add(text, &c.guess, punctuation)
			text = s.withPoint(text)
			c.guess.Add(text)
			if s.cells {
				c.cells.add(text, f.mark, s.placesOf(k))
			}
		}
		i = next
	}
	return nil
}

// fieldsOf counts the fields of the record that begins at b[start].
func (s *sampler) fieldsOf(b []byte, start int) (int, *format.DataError) {
	i := start
	for n := 1; ; n++ {
		f, next, how := s.scan(b, i)
		if n == len(s.fields) || len(s.fields) == 0 {
			next, how = s.passTrailing(b, next, how)
		}
		var err *format.DataError
		switch {
		case how > recordOver:
			err = s.fault(b, f, how, start, next)
		case f.to-f.from > s.maxField:
			err = s.tooLong(b, f, start)
		case how == recordOver:
			return n, nil
		}
		if err != nil {
			err.Column = s.nameOf(n - 1)
			return 0, err
		}
		i = next
	}
}

// number makes columns of the n fields of the first record, which begins at start.
func (s *sampler) number(n, start int) *format.DataError {
	for k := range n {
		name := fmt.Sprint(numbered, k+1)
		c, ok := s.column(name)
		if !ok {
			return format.TooMany(int64(start), name)
		}
		s.names, s.fields = append(s.names, name), append(s.fields, c)
	}
	s.alone()
	return nil
}

// alone sees to blank lines of a file of one field.
func (s *sampler) alone() {
	s.splitter, s.noBlank, s.quick = s.format.splitter, false, quick{}
	if len(s.fields) == 1 {
		s.splitter, s.noBlank = s.lone()
	}
}

// withPoint gives a text with the point that a number has where the dialect has a comma. One that has a point is no number.
func (d *dialect) withPoint(text []byte) []byte {
	if !d.comma || !isNumeric(text) {
		return text
	}
	if bytes.IndexByte(text, '.') >= 0 {
		if _, err := columnar.ParseFloat64(text); err != nil {
			return text // not a number either way
		}
		return nil
	}
	if i := bytes.IndexByte(text, ','); i >= 0 {
		text[i] = '.'
	}
	return text
}

// isNumeric reports whether a text has only the characters of numbers.
func isNumeric(text []byte) bool {
	for _, c := range text {
		isSignOrSeparator := '+' <= c && c <= '.'
		if c-'0' > 9 && !isSignOrSeparator && c|0x20 != 'e' {
			return false
		}
	}
	return true
}

// Columns is as format.Sampler has it.
func (s *sampler) Columns() []columnar.Column {
	columns := make([]columnar.Column, len(s.columns))
	readings := make([]*format.Readings, len(s.columns))
	for i := range s.columns {
		readings[i] = &s.columns[i].readings
		s.columns[i].guess.UseNulls(s.format.nullOption)
		if s.hasDecimalComma {
			s.columns[i].guess.UseDecimalComma()
		}
		columns[i] = columnar.Column{Name: s.columns[i].name, Type: s.columns[i].guess.Type(), Sample: s.columns[i].guess.Sample(true)}
		s.columns[i].cells.retype(&columns[i])
		if a := columns[i].Sample.Alternative; a != nil && spelling.IsNumber(a.Kind) { // numbers that are all stored as text
			readings[i] = &format.Readings{}
		}
	}

	punctuation := s.punctuation
	punctuation.Comma = s.hasDecimalComma
	format.SettleReadings(columns, readings, punctuation)
	return s.withHints(columns)
}
