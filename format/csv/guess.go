package csv

import (
	"bytes"
	"maps"
	"strconv"

	"golang.org/x/text/transform"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// GuessDialect gives the options of the dialect that a file seems to be in, by its beginning: delimiter, quote, escape, header and
// decimal, as far as they are not the default. It is the one that reads all whole records there into the most fields. Options that
// are given stay as they are. It is not ok if there is no more than one field: then it may be no CSV.
func GuessDialect(start []byte, given map[string]any) (options map[string]any, ok bool) {
	if f, err := New(given); err == nil { // start from what a run would detect
		detected := map[string]any{}
		for name, value := range f.Detect(textinput.Sample{Start: start, Whole: true, End: start}).Options {
			detected[name] = value
			if n, err := strconv.Atoi(value); err == nil && name == "skip" {
				detected[name] = n
			} else if value == "true" {
				detected[name] = true
			}
		}
		maps.Copy(detected, given)
		given = detected
	}
	if f, err := New(given); err == nil {
		if convert := f.LineEnds(); convert != nil {
			start, _, _ = transform.Bytes(convert, start) // cannot fail
		}
		end, _ := textinput.FooterStart(start, f.skipFooter)
		start = start[:end]
	}
	tryWith := func(options map[string]any, name string, value any) attempt {
		options = maps.Clone(options)
		options[name] = value
		maps.Copy(options, given)
		return try(start, options)
	}
	best, fields := attempt{options: map[string]any{}}, 0
	maps.Copy(best.options, given)
	for _, dialect := range dialects(start) {
		with, without := tryWith(dialect, "header", true), tryWith(dialect, "header", false)
		n := max(len(with.columns), len(without.columns))
		if n < fields || n == fields && with.read <= best.read || n <= 1 && dialect["delimiter"] != "," {
			continue
		}
		best, fields = with, n // which tells what is wrong with a header
		if without.typed() > 0 && without.typed() >= with.typed() {
			best = without // the first record is one like the others
		}
	}
	if best.options["delimiter"] != "," {
		if t := tryWith(best.options, "decimal", ","); t.typed() > best.typed() {
			best = t
		}
	}
	for name, standard := range map[string]any{"delimiter": ",", "quote": `"`, "escape": none, "header": true} {
		if best.options[name] == standard {
			delete(best.options, name)
		}
	}
	if len(best.columns) > 0 && try(start, best.options).columns == nil { // a header that looks like a record
		best.options["header"] = true
	}
	return best.options, fields > 1
}

// dialects are those that a file may be in. Quotes are escaped by a backslash only where no other reading gives as many fields of as many records.
func dialects(start []byte) (all []map[string]any) {
	delimiters := []string{",", ";", "\t", "|"}
	first, _, _ := bytes.Cut(start, lineFeed)
	if c := controlIn(first); c != 0 {
		delimiters = append(delimiters, one(c))
	}

	for _, escape := range []string{none, `\`} {
		for _, delimiter := range delimiters {
			quote := quote(start, delimiter)
			if escape == none || bytes.Contains(start, []byte(escape+quote)) {
				all = append(all, map[string]any{"delimiter": delimiter, "quote": quote, "escape": escape})
			}
		}
	}
	return all
}

// quote is the character that fields may be quoted with: the single quote only where it stands as such and no other one does.
func quote(start []byte, delimiter string) string {
	if !bytes.Contains(start, []byte(`"`)) && bytes.Contains(start, []byte("'"+delimiter+"'")) {
		return "'"
	}
	return `"`
}

// attempt is what a file looks like in a dialect. There are no columns if something was refused.
type attempt struct {
	options map[string]any
	columns []columnar.Column
	read    int // bytes of whole records, and the header
}

// try reads whole records in a dialect.
func try(start []byte, options map[string]any) attempt {
	a := attempt{options: options}
	f, err := New(options)
	if err != nil {
		return a
	}
	head, err := f.Head(start, true)
	if err != nil {
		return a
	}
	f = f.Below(start[:head], f.mayBeUnquoted(start)).(*Format)
	sampler := f.NewSampler()
	if sampler.AddHead(start[:head]) != nil {
		return a
	}
	whole := head + f.Last(start[head:])
	if sampler.Sample(bytes.Clone(start[head:whole]), 0) == nil {
		a.columns, a.read = sampler.Columns(), whole
	}
	return a
}

// typed counts the columns that are more than text.
func (a attempt) typed() (n int) {
	for _, c := range a.columns {
		if c.Type.Kind != 0 && c.Type.Kind != columnar.String {
			n++
		}
	}
	return n
}
