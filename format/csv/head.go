package csv

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// maxHead is how many bytes a header line, and what stands before it, can have.
const maxHead = 1 << 20

// Head measures a byte order mark, lines to be skipped, blank lines, comments, and the header line with its line end. A file without
// any of them has a head of 0 bytes. What is not CSV is a *format.DataError.
func (f *Format) Head(start []byte, whole bool) (int, error) {
	if !whole && len(start) < 4 {
		return 0, format.ErrShort
	}
	if err := format.RefuseNoText(start); err != nil {
		return 0, err
	}
	from, ok := f.skipped(start)
	if !ok && !whole {
		return 0, f.short(start)
	}
	if !f.hasHeader || !ok {
		return from, nil
	}
	from = f.headerStart(start, from)
	end := f.end(start, from)
	if end == 0 && whole && f.end(lineEnded(start), from) > 0 {
		end = len(start)
	}
	if i := bytes.IndexByte(start[:end], 0); i >= 0 && !f.nul {
		return 0, advise(&format.DataError{Offset: int64(i), Start: int64(from), Reason: advice.Plain("the header has a NUL byte")},
			orSet(format.AdviceNUL(start), "nul: keep"))
	}
	if whole && from == len(start) {
		return from, nil
	}
	if end > 0 {
		if end, ok = skipLines(start, end, f.skipAfter); !ok && !whole {
			return 0, f.short(start)
		}
		return end, nil
	}
	if e := f.unfinished(start[from:], whole, true); e != nil {
		e.Offset += int64(from)
		e.Start += int64(from)
		e.Reason = advice.Textf("(in the header) %s", e.Reason)
		return 0, e
	}
	if whole {
		return 0, &format.DataError{Offset: int64(from), Start: int64(from), Reason: advice.Plain("the header is incomplete")}
	}
	return 0, f.short(start[from:])
}

// lineEnded gives a text that ends with a line feed.
func lineEnded(text []byte) []byte {
	if len(text) == 0 || text[len(text)-1] == '\n' {
		return text
	}
	return append(bytes.Clone(text), '\n')
}

// short says that more bytes are needed, unless there are too many already.
func (f *Format) short(start []byte) error {
	if len(start) > maxHead {
		return &format.DataError{Reason: advice.Textf("the header is longer than %d bytes", maxHead)}
	}
	return format.ErrShort
}

// skipped gives the place after the byte order mark and the lines to be skipped; false if the text ends before.
func (f *Format) skipped(start []byte) (int, bool) {
	at := 0
	if bytes.HasPrefix(start, []byte(format.BOM)) {
		at = len(format.BOM)
	}
	return skipLines(start, at, f.skip)
}

// CopyHead gives the header line.
func (f *Format) CopyHead(head []byte) []byte {
	if !f.hasHeader {
		return nil
	}
	from, _ := f.skipped(head)
	if from = f.headerStart(head, from); f.skipAfter > 0 {
		head = head[:f.endIn(head, from)]
	}
	return f.quoteEndMarkers(format.CleanHead(head[from:]))
}

// header is the names of a file's fields. from is where the line is that has them.
type header struct {
	names   []string
	from    int
	inOrder bool // there are no names: columns are the fields in order
	nothing bool // nor is there anything else: the file is blank

	originals map[string]string // of the names that got a suffix
}

// parseHead reads a head. One without a header line has no names.
func (f *Format) parseHead(head []byte) (header, error) {
	h := header{names: f.names}
	if !f.hasHeader {
		h.inOrder = f.names == nil
		return h, nil
	}
	from, _ := f.skipped(head)
	h.from = f.headerStart(head, from)
	if h.from == len(head) {
		h.nothing = len(bytes.TrimSpace(bytes.TrimPrefix(head, []byte(format.BOM)))) == 0
		return h, nil
	}
	head = lineEnded(bytes.Clone(head)) // quotes are taken away in place
	for i := h.from; ; {
		field, next, how := f.scan(head, i)
		next, how = f.passTrailing(head, next, how)
		if how != delimited && how != recordOver {
			e := f.fault(head, field, how, h.from, next)
			e.Field, e.Reason = len(h.names)+1, advice.Textf("(in the header) %s", e.Reason)
			return h, e
		}
		if f.isInvalidCell(head[field.from:field.to]) {
			return h, h.refuse("", "the header has an error value or a formula without a saved result", advice.Plain("replace it with a name"))
		}
		name := string(f.text(head, field))
		if f.replaceBad {
			name = format.ReplaceNotUTF8(name)
		}
		h.names = append(h.names, name)
		if how == recordOver {
			h.names, h.originals = f.distinct(h.names)
			return h, nil
		}
		i = next
	}
}

// SameHead tells whether two heads have the same names in the same order.
func (f *Format) SameHead(a, b []byte) bool {
	x, errX := f.parseHead(a)
	y, errY := f.parseHead(b)
	if errX != nil || errY != nil {
		return bytes.Equal(a, b)
	}
	return slices.Equal(x.names, y.names)
}

// layout is where the columns are in a record.
type layout struct {
	fields  []int // the column of each field of a record, -1 for none
	absent  []int // columns that the file lacks
	names   []string
	inOrder bool // they are the columns' own
}

// match finds the columns among the fields of records below a header.
func (d *dialect) match(h header, schema *columnar.Schema) (layout, error) {
	if h.inOrder {
		return inOrder(h, schema)
	}
	l := layout{fields: make([]int, len(h.names)), names: h.names}
	named := make(map[string][]int, len(h.names)) // fields by their names
	for i, name := range h.names {
		l.fields[i] = -1
		named[d.folded(name)] = append(named[d.folded(name)], i)
	}
	for c, column := range schema.Columns {
		same := named[d.folded(column.Name)]
		if k, ok := numberOf(column.Name); ok && len(same) == 0 && k < len(h.names) && h.names[k] == "" {
			same = []int{k}
		}
		if len(same) == 0 {
			l.absent = append(l.absent, c)
			continue
		}
		i := same[0]
		switch {
		case len(same) > 1:
			return l, h.refuse(column.Name, "matches several unnamed fields", advice.Plain("declare them by position, as column1, column2 and so on"))
		case l.fields[i] >= 0:
			return l, h.refuse(column.Name, "matches the same field as column "+schema.Columns[l.fields[i]].Name+" because of case: ignore", advice.Plain("declare only one of them"))
		default:
			l.fields[i] = c
		}
	}
	if len(l.absent) > 0 && !d.given("case") {
		if err := l.matchLoosely(h, schema); err != nil {
			return l, err
		}
	}
	if err := d.checkAmbiguous(h, schema, l.fields); err != nil {
		return l, err
	}
	if err := d.checkAbsent(h, schema, l.absent); err != nil {
		return l, err
	}
	return l, d.checkExtra(h, schema, l.fields)
}

// matchLoosely gives each absent column the unused field whose name differs only in case or
// surrounding spaces, provided that there is one such field and one such column.
func (l *layout) matchLoosely(h header, schema *columnar.Schema) error {
	unused, wanted := map[string][]int{}, map[string]int{}
	for i, name := range h.names {
		if l.fields[i] < 0 {
			unused[looseName(name)] = append(unused[looseName(name)], i)
		}
	}
	for _, c := range l.absent {
		wanted[looseName(schema.Columns[c].Name)]++
	}
	var absent []int
	for _, c := range l.absent {
		name := schema.Columns[c].Name
		switch same := unused[looseName(name)]; {
		case len(same) > 1:
			return h.refuse(name, fmt.Sprintf("matches both %q and %q in the header", h.names[same[0]], h.names[same[1]]), advice.Plain("declare it with the exact name"))
		case len(same) == 1 && wanted[looseName(name)] == 1:
			l.fields[same[0]] = c
		default:
			absent = append(absent, c)
		}
	}
	l.absent = absent
	return nil
}

// Absent implements format.Absent. With missing: "null", absent columns are expected unless the
// header has none of them.
func (d *decoder) Absent() (names []string, ok bool) {
	if len(d.absent) == len(d.columns) {
		for _, c := range d.columns {
			names = append(names, c.Name)
		}
	}
	return names, len(d.names) > 0
}

// numbered begins the names that fields without names are inferred under: column1, column2 and so on. In a header, too, a field may
// have none, as the index that pandas writes.
const numbered = "column"

// inOrder is match for records without header: columns are the fields in order, or those of the numbers in their names.
func inOrder(h header, schema *columnar.Schema) (layout, error) {
	l, numbers := layout{inOrder: true}, false
	for c, column := range schema.Columns {
		k, byNumber := numberOf(column.Name)
		if byNumber != numbers && c > 0 {
			return l, h.refuse(column.Name, "numbered and positional columns cannot be mixed in a file without a header",
				advice.Textf("use names like column1 for all columns or for none, or name the fields with %s", option("header: [...]")))
		}
		if numbers = byNumber; !byNumber {
			k = c
		}
		for len(l.fields) <= k {
			l.fields, l.names = append(l.fields, -1), append(l.names, fmt.Sprint(numbered, len(l.names)+1))
		}
		l.fields[k], l.names[k] = c, column.Name
	}
	return l, nil
}

// maxNumber bounds the number of a field.
const maxNumber = 1 << 20

// numberOf gives the number, from 0, of the field that a name of inference stands for.
func numberOf(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, numbered)
	n, err := strconv.Atoi(digits)
	return n - 1, ok && err == nil && 0 < n && n <= maxNumber && digits == strconv.Itoa(n)
}

func (d *dialect) checkAbsent(h header, schema *columnar.Schema, absent []int) error {
	var missing []string
	for _, c := range absent {
		if !d.missingNull && !schema.Columns[c].Optional || schema.Columns[c].Required {
			missing = append(missing, schema.Columns[c].Name)
		}
	}
	switch {
	case len(missing) == 0 || h.nothing:
		return nil
	case len(h.names) == 0:
		return h.refuse("", "the file has no header line", advice.Plain("check the csv option skip"))
	}
	reason := "is not in the header"
	if len(missing) > 1 {
		reason += "; also missing: " + strings.Join(missing[1:], ", ")
	}
	return h.refuse(missing[0], reason, d.adviseOn(h, missing[0], d.adviseMissing(schema, absent)))
}

func (d *dialect) checkExtra(h header, schema *columnar.Schema, fields []int) error {
	if d.extra == "ignore" || d.extra == "" && !schema.Closed {
		return nil
	}
	if i := slices.Index(fields, -1); i >= 0 {
		return h.refuse(h.names[i], "is in the header, but is not declared", orSet("declare it", "extra: ignore"))
	}
	return nil
}

// adviseOn says what may stand in a column's place. missing is for where nothing does.
func (d *dialect) adviseOn(h header, name string, missing advice.Text) advice.Text {
	if c := controlInNames(h.names); c != 0 && d.usualDelimiter {
		return adviseControl(c)
	}
	if i := strings.IndexAny(h.names[0], ";\t|,"); i >= 0 && len(h.names) == 1 {
		return advice.Textf("the header has only one field, %q; if the delimiter is wrong, %s", h.names[0], set("delimiter: %q", h.names[0][i:i+1]))
	}
	if i := slices.IndexFunc(h.names, func(n string) bool { return n != name && strings.Trim(n, " \t") == name }); i >= 0 {
		return advice.Textf("found %q; %s to match it", h.names[i], set("trim: true"))
	}
	if i := slices.IndexFunc(h.names, func(n string) bool { return strings.EqualFold(n, name) }); i >= 0 {
		return advice.Textf("found %s; %s to match it", h.names[i], set("case: ignore"))
	}
	all := strings.Join(h.names, ", ")
	if len(all) > 200 {
		return advice.Textf("use one of the %d names in the header%s", len(h.names), missing)
	}
	return advice.Textf("use a name from the header: %s%s", all, missing)
}

// adviseMissing names the option that would accept that columns are missing.
func (d *dialect) adviseMissing(schema *columnar.Schema, absent []int) advice.Text {
	for _, c := range absent {
		if schema.Columns[c].Required {
			return advice.Plain("; required columns must be present")
		}
	}
	if len(absent) == len(schema.Columns) { // missing: "null" would export only NULLs
		return advice.Plain("; or, if the header is further down, skip the lines above it with --skip (the csv option skip)")
	}
	return advice.Textf("; or %s", set(`missing: "null"`))
}

func (h header) refuse(column, reason string, fix advice.Text) *format.DataError {
	return advise(&format.DataError{Offset: int64(h.from), Start: int64(h.from), Column: column, Reason: advice.Plain(reason)}, fix)
}
