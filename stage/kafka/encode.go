package kafka

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/format/rowtext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/spool"
)

// layout maps columns to the parts of a record.
type layout struct {
	columns    []columnar.Column // none for raw lines
	fields     []int             // the key's column, or -1, and then those of the headers
	names      []string          // of the fields, and then stage.RowKind with tombstones
	tombstones bool
	rowKind    int // its column, or -1
	nonFinite  format.NonFinite
	topic      topic
	compacted  bool
	overhead   int // bytes that count toward max.message.bytes but are not spooled
}

func newLayout(s settings, t topic, columns []columnar.Column) (*layout, error) {
	l := &layout{columns: columns, nonFinite: format.NonFinite(s.nonFinite), topic: t,
		compacted: strings.Contains(t.cleanup, "compact"), overhead: batchOverhead,
		names: append([]string{s.key}, s.headers...), tombstones: s.tombstones, rowKind: -1}
	if l.compacted && s.key == "" {
		return nil, fmt.Errorf("topic %s is compacted, so its records need a key; set the kafka option key", t.name)
	}
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	for _, name := range l.names {
		column := slices.Index(names, name)
		if name == "" {
			column = -1
		} else if column < 0 && len(columns) > 0 {
			return nil, fmt.Errorf("the key or header column %q does not exist; the columns are %s", name, strings.Join(names, ", "))
		}
		l.fields = append(l.fields, column)
	}
	for _, name := range s.headers {
		l.overhead += len(name) + headerOverhead
	}
	if s.tombstones {
		l.names, l.rowKind = append(l.names, stage.RowKind), slices.Index(names, stage.RowKind)
		if l.rowKind < 0 && len(columns) > 0 {
			return nil, fmt.Errorf("tombstones need the column %s; export it, or remove the option", stage.RowKind)
		}
		if problems := stage.CheckChangelog(columns, nil); problems != nil {
			return nil, problems[0]
		}
	}
	return l, jsontext.CheckNames(columns)
}

func (l *layout) needsKey() bool { return l.compacted || l.tombstones }

func (l *layout) nullKey() error {
	reason := fmt.Sprintf("is NULL, but the compacted topic %s requires a key", l.topic.name)
	if l.tombstones {
		reason = "is NULL, but a changelog needs a key"
	}
	return &format.DataError{Offset: format.Unplaced, Column: l.names[0], Reason: advice.Plain(reason)}
}

// part encodes rows as spool records.
type part struct {
	*layout
	out     spool.Buffer
	json    jsontext.Encoder
	objects *rowtext.Writer   // nil for raw lines
	members []string          // the text before each column's value
	cursors []columnar.Cursor // one per field
	kinds   columnar.Cursor
	change  stage.Change // of the last row, with tombstones
	found   [][]byte     // the members of a raw line, by names
	lines   []byte
	scratch []byte
}

func newPart(l *layout) *part {
	p := &part{layout: l, cursors: make([]columnar.Cursor, len(l.fields)), json: jsontext.Encoder{NonFinite: l.nonFinite, Depth: 1, Format: backendName}}
	var common []rowtext.Column
	separator := "{"
	for _, c := range l.columns {
		member := string(jsontext.AppendString([]byte(separator), c.Name)) + ":"
		p.members = append(p.members, member)
		common = append(common, p.json.Common(c.Type, member))
		separator = ","
	}
	if len(common) > 0 {
		p.objects = rowtext.New(l.columns, common, "}\n", p.appendObject)
	}
	return p
}

// appendObject writes a row that rowtext has no fast path for.
func (p *part) appendObject(dst []byte, b *columnar.Batch, cursors []columnar.Cursor) (_ []byte, err error) {
	for c, member := range p.members {
		if dst, err = p.json.Append(append(dst, member...), b, &cursors[c]); err != nil {
			return dst, jsontext.Within(err, p.columns[c].Name)
		}
	}
	return append(dst, "}\n"...), nil
}

func (p *part) Encode(b *columnar.Batch) (err error) {
	lines := b.Data
	if p.objects != nil {
		if p.lines, err = p.objects.AppendRows(p.lines[:0], b); err != nil {
			return err
		}
		lines = p.lines
	}
	p.rewind(b)
	p.out.Data = slices.Grow(p.out.Data, len(lines)+8*b.Rows)
	// In unparsed CSV or NDJSON, extra lines are blank or belong to a quoted field.
	extra := p.objects == nil && bytes.Count(lines, []byte("\n")) > b.Rows
	row := 0
	for line := range bytes.Lines(lines) {
		if extra {
			text := bytes.Trim(line, " \t\r\n")
			if len(text) == 0 {
				continue
			}
			if bytes.Count(text, []byte(`"`))%2 == 1 && !json.Valid(text) {
				return format.AtRow(notOneLine(), row)
			}
		}
		if err := p.addRecord(b, bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))); err != nil {
			return format.AtRow(err, row)
		}
		row++
	}
	if row != b.Rows {
		return notOneLine()
	}
	return nil
}

// rewind moves the cursors to the start of a batch.
func (p *part) rewind(b *columnar.Batch) {
	for i, c := range p.fields {
		if c >= 0 {
			p.cursors[i].Reset(&b.Columns[c], p.columns[c].Type)
		}
	}
	if p.rowKind >= 0 {
		p.kinds.Reset(&b.Columns[p.rowKind], p.columns[p.rowKind].Type)
	}
}

func notOneLine() error {
	return needsJSON("a record is not exactly one line, so it cannot be sent raw")
}

// needsJSON returns the error for a record that cannot be sent raw.
func needsJSON(reason string) error {
	e := &format.DataError{Offset: format.Unplaced, Reason: advice.Plain(reason)}
	e.Advice = advice.Textf("use %s", advice.Option(backendName, "value: json"))
	return e
}

// addRecord advances every cursor, even past a row that lacks a key or is too large.
func (p *part) addRecord(b *columnar.Batch, value []byte) error {
	if p.objects == nil && (len(p.names) > 1 || p.names[0] != "") {
		return p.addLine(value)
	}
	keyless := p.needsKey() && p.cursors[0].IsNull()
	start := p.out.Begin()
	for i, c := range p.fields {
		if c < 0 {
			p.out.Data = appendNull(p.out.Data)
		} else if err := p.addField(b, &p.cursors[i]); err != nil {
			return jsontext.Within(err, p.columns[c].Name)
		}
	}
	if p.tombstones {
		var bad *format.DataError
		if p.change, bad = stage.NextChange(b, &p.kinds); bad != nil {
			return bad
		}
	}
	if keyless {
		return p.nullKey()
	}
	return p.endRecord(start, value)
}

func (p *part) endRecord(start int, value []byte) error {
	value = spooledValue(p.change, value)
	if size := len(p.out.Data) - start + len(value) + p.overhead; size > p.topic.maxBytes {
		return &format.DataError{Offset: format.Unplaced, Advice: advice.Plain("shorten the row, or raise the topic's max.message.bytes"),
			Reason: advice.Textf("the Kafka record takes %d bytes, but topic %s accepts at most %d", size, p.topic.name, p.topic.maxBytes)}
	}
	p.out.Data = append(p.out.Data, value...)
	p.out.End(start)
	return nil
}

// addField adds a key or header: strings and binary values as they are, lists and structs as JSON,
// and other types as text.
func (p *part) addField(b *columnar.Batch, c *columnar.Cursor) (err error) {
	switch kind := c.Type().Kind; {
	case c.IsNull():
		c.Skip()
		p.out.Data = appendNull(p.out.Data)
		return nil
	case kind.Nested():
		uncounted := p.json
		p.scratch, err = uncounted.Append(p.scratch[:0], b, c)
	case kind.Spans():
		i, _ := c.Next()
		p.scratch = append(p.scratch[:0], b.Bytes(c.Vector().Str[i])...)
	default:
		i, _ := c.Next()
		p.scratch, err = c.Vector().Append(p.scratch[:0], c.Type(), i)
	}
	p.out.Data = appendField(p.out.Data, p.scratch)
	return err
}

func (p *part) End() error { return nil }

func (p *part) Size() int64 { return int64(len(p.out.Data)) }
