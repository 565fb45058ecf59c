package ndjson

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// NewSampler makes a sampler. The columns are the keys of all objects, in the order in which they come first.
func (f Format) NewSampler() format.Sampler { return &sampler{format: f} }

// sampler looks at objects. How much it keeps depends on their keys, not on how many there are.
type sampler struct {
	format  Format
	columns fields
	records int
	names   format.Names     // of columns
	nested  format.Names     // of the keys in their objects
	text    jsontext.Scanner // of the current piece
	pieces  []piece
	scratch []byte
}

// AddHead has nothing to do: a byte order mark means nothing.
func (*sampler) AddHead([]byte) error { return nil }

// punctuation says that the strings of JSON may be dates, but never numbers.
var punctuation = format.Punctuation{OnlyDates: true}

// Columns is as format.Sampler has it.
func (p *sampler) Columns() []columnar.Column {
	columns := p.columns.columns()
	readings := make([]*format.Readings, len(columns))
	for i, c := range columns {
		g := p.columns.byName[c.Name]
		columns[i].Sample = g.sample(p.records, len(columns))
		readings[i] = &g.readings
	}

	if p.format.keepStrings {
		timesToStrings(columns)
	} else {
		format.SettleReadings(columns, readings, punctuation)
	}
	return columns
}

func timesToStrings(columns []columnar.Column) {
	for i, c := range columns {
		if timesToStrings(c.Type.Fields); c.Type.Kind.Temporal() {
			columns[i].Type = columnar.Type{Kind: columnar.String}
		}
	}
}

// Sample is as format.Sampler has it. Of what the options say, it leaves keys that are twice, and what is no character, to the
// decoder.
func (p *sampler) Sample(chunk []byte, at int64) error {
	var first error
	for _, piece := range p.parse(chunk, at) {
		first = cmp.Or(first, piece.err)
		p.text = jsontext.Lines(piece.text)
		p.text.NonFinite = true
		for _, o := range piece.objects {
			if err := p.record(piece.members[o.from:o.to]); err != nil && first == nil {
				first = placed(err, int(err.Offset), o.start, piece.at)
			}
		}
	}
	return first
}

// record looks at the members of an object.
func (p *sampler) record(members []jsontext.Entry) fault {
	p.records++
	for _, e := range members {
		g := p.columns.of(e.Key, &p.names)
		if g == nil {
			err := format.TooMany(int64(e.From), string(e.Key))
			err.Advice = advice.Plain(format.AdviceKeys)
			return err
		}
		g.counts[e.Kind]++
		p.column(e, g)
	}
	return nil
}

// column looks at the value of a column.
func (p *sampler) column(e jsontext.Entry, g *guess) {
	if e.Kind == jsontext.Null {
		return
	}

	raw := p.text.B[e.From:e.To]
	if e.Kind == jsontext.String {
		p.scratch, raw = jsontext.Characters(raw, p.scratch)
	}

	switch {
	case !g.see(e.Kind):
		g.text.Census.Add(raw, e.Kind == jsontext.Number)
	case e.Kind == jsontext.Number:
		g.text.AddNumber(raw)
	case e.Kind == jsontext.String:
		g.readings.Add(raw, &g.text, punctuation)
		g.text.Add(raw)
	case e.Kind == jsontext.Array, e.Kind == jsontext.Object:
		p.text.At = e.From
		p.entries(g, 1)
	}
}

// entries passes the array or object at the spot, which is known to be JSON, and looks at what is in it.
func (p *sampler) entries(g *guess, depth int) {
	_ = p.text.Walk(func(key []byte) fault {
		p.field(p.entry(key, g), depth)
		return nil
	})
}

// field passes a value that stands in so many others. Only its type matters, and nothing if g is nil.
func (p *sampler) field(g *guess, depth int) {
	kind, from := p.text.Kind(), p.text.At
	matters := g != nil && kind != jsontext.Null && g.see(kind)
	isNested := kind == jsontext.Array || kind == jsontext.Object
	if matters && isNested && depth < maxTypeDepth {
		p.entries(g, depth+1)
		return
	}

	_ = p.text.Value(1) // it is known to be JSON
	raw := p.text.B[from:p.text.At]
	switch {
	case !matters:
	case isNested:
		g.giveUp()
	case kind == jsontext.Number:
		g.text.AddNumber(raw)
	case kind == jsontext.String && !g.isText:
		p.scratch, raw = jsontext.Characters(raw, p.scratch)
		g.text.Guess.Add(raw)
		g.isText = !g.text.Type().Kind.Temporal()
	}
}

// entry gives the guess of an entry, nil if none is kept.
func (p *sampler) entry(key []byte, g *guess) *guess {
	if g.kind == anything {
		return nil
	}
	if g.kind == jsontext.Array {
		if g.element == nil {
			g.element = &guess{}
		}
		return g.element
	}
	of := g.fields.of(key, &p.nested)
	if of == nil || len(g.fields.names) > maxFields {
		g.giveUp()
		return nil
	}
	return of
}
