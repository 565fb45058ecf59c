package upsert

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/stage"
)

// Match returns the table's column for each source column: the column with the same name, or else
// the only one whose name differs just in case. It returns stage.ErrRefused if a source column has
// no match, or if two have the same.
func Match[C any](table string, columns []C, name func(C) string, source []columnar.Column) (matched []C, err error) {
	var names []string
	for _, c := range columns {
		names = append(names, name(c))
	}

	used := map[int]bool{}
	for _, from := range source {
		i := slices.Index(names, from.Name)
		if i < 0 {
			similar := func(name string) bool { return strings.EqualFold(name, from.Name) }
			i = slices.IndexFunc(names, similar)
			if i < 0 && isRowKind(from) {
				return nil, stage.Refuse(advice.Errorf("the source is a changelog, since it has %s; use %s with %s",
					from.Name, advice.Flags("--mode upsert"), advice.Flags("--primary-key")))
			}
			if i < 0 || slices.ContainsFunc(names[i+1:], similar) {
				return nil, stage.Refuse(cause.Columns.Mark(advice.Errorf(
					"table %s has no column %q (it has %s); add it, or select and rename columns with %s",
					table, from.Name, strings.Join(names, ", "), advice.Key("source.columns"))))
			}
		}

		if used[i] {
			return nil, stage.Refuse(advice.Errorf("two source columns match column %q of %s; select one with %s",
				names[i], table, advice.Key("source.columns")))
		}
		used[i] = true
		matched = append(matched, columns[i])
	}
	return matched, nil
}

// All returns the key columns and then the others, as input for Match.
func (c Columns) All() (all []columnar.Column) {
	for _, name := range slices.Concat(c.Key, c.Values) {
		all = append(all, columnar.Column{Name: name})
	}
	return all
}

// Layout takes one field per source column, sets each field's Source, and divides the fields into
// key and values. Values without a name are left out.
func (s Source) Layout(fields []Field) (l Layout) {
	for i := range fields {
		fields[i].Source = i
		if fields[i].Name != "" && !slices.Contains(s.Key, i) {
			l.Values = append(l.Values, fields[i])
		}
	}

	for _, i := range s.Key {
		l.Key = append(l.Key, fields[i])
	}
	return l
}

// Omitted explains why a new row cannot be inserted without a column.
func Omitted(column string) string {
	return fmt.Sprintf("the new row lacks column %q, which is NOT NULL and has no default; export it, or give it a default", column)
}

// AppendText is a Field.Encode that writes a value's text. Lists and structs become JSON, and a JSON
// string loses its quotes. A text source for an existing table has only string or JSON columns.
func AppendText(dst []byte, b *columnar.Batch, c *columnar.Cursor) ([]byte, error) {
	t := c.Type()
	if t.Kind.Nested() {
		return new(jsontext.Encoder).Append(dst, b, c)
	}

	i, _ := c.Next()
	switch {
	case t.Kind == columnar.JSON:
		return AppendUnquoted(dst, b.Bytes(c.Vector().Str[i]))
	case t.Kind.Spans():
		return append(dst, b.Bytes(c.Vector().Str[i])...), nil
	default:
		return c.Vector().Append(dst, t, i)
	}
}

// AppendEscaped appends text, with a backslash sequence for each byte that has an entry in escapes.
func AppendEscaped(dst, text []byte, escapes *[256]byte) []byte {
	start := 0
	for i, c := range text {
		if escapes[c] != 0 {
			dst = append(dst, text[start:i]...)
			dst = append(dst, '\\', escapes[c])
			start = i + 1
		}
	}
	return append(dst, text[start:]...)
}

// jsonEscape matches an escape in a JSON string, taking a surrogate pair as one. Its second group
// matches only an unpaired surrogate.
var jsonEscape = regexp.MustCompile(`(?i)\\(ud[89ab]..\\ud[c-f]..|(ud[89a-f])|.)`)

// AppendUnquoted appends the content of a JSON string, or any other JSON value unchanged.
func AppendUnquoted(dst, value []byte) ([]byte, error) {
	if len(value) < 2 || value[0] != '"' || value[len(value)-1] != '"' {
		return append(dst, value...), nil
	}

	_, text := jsontext.Characters(value, nil)

	// An unpaired surrogate is decoded as U+FFFD, but the string may also really have that
	// character.
	hasEscapes := len(text) < len(value)-2
	isUnpaired := func(match [][]byte) bool { return match[2] != nil }
	if hasEscapes && bytes.Contains(text, []byte("\uFFFD")) &&
		slices.ContainsFunc(jsonEscape.FindAllSubmatch(value, -1), isUnpaired) {
		return nil, errors.New("contains an unpaired surrogate; correct it, or set the ndjson option surrogates: replace")
	}
	return append(dst, text...), nil
}

// Join formats each item and joins the results, for building statements.
func Join[T any](items []T, separator string, format func(int, T) string) string {
	texts := make([]string, len(items))
	for i, item := range items {
		texts[i] = format(i, item)
	}
	return strings.Join(texts, separator)
}

// MissingTable refuses a table that does not exist.
func MissingTable(name string) error {
	return stage.Refuse(cause.MissingTable.Mark(advice.Errorf("table %s does not exist; create it, or use %s", name, advice.Flags("--create-table"))))
}
