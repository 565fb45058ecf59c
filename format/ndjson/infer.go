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
	names   format.Names // of columns
	nested  format.Names // of the keys in their objects
	b       []byte       // the current piece's text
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
		p.b, first = piece.text, cmp.Or(first, piece.err)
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
		p.value(e, g, 0)
	}
	return nil
}

// value looks at a value that stands in so many others.
func (p *sampler) value(e jsontext.Entry, g *guess, depth int) {
	if e.Kind == jsontext.Null {
		return
	}
	raw := p.b[e.From:e.To]
	if !g.see(e.Kind) {
		if e.Kind == jsontext.String {
			p.scratch, raw = jsontext.Characters(raw, p.scratch)
		}
		g.text.Census.Add(raw, e.Kind == jsontext.Number)
		return
	}
	switch e.Kind {
	case jsontext.Number:
		g.text.AddNumber(raw)
	case jsontext.String:
		p.scratch, raw = jsontext.Characters(raw, p.scratch)
		if depth == 0 {
			g.readings.Add(raw, &g.text, punctuation)
		}
		g.text.Add(raw)
	case jsontext.Array, jsontext.Object:
		if depth == maxTypeDepth {
			g.giveUp()
			return
		}
		p.entries(e.From, g, depth+1)
	}
}

// entries looks at what is in an array or an object.
func (p *sampler) entries(from int, g *guess, depth int) {
	s := jsontext.Lines(p.b)
	s.At, s.NonFinite = from, true
	_ = s.Each(func(e jsontext.Entry) fault { // it is known to be JSON
		if g.kind == anything {
			return nil
		}
		if of := p.entry(e, g); of != nil {
			p.value(e, of, depth)
		}
		return nil
	})
}

// entry gives the guess of an entry, nil if none is kept.
func (p *sampler) entry(e jsontext.Entry, g *guess) *guess {
	if g.kind == jsontext.Array {
		if g.element == nil {
			g.element = &guess{}
		}
		return g.element
	}
	of := g.fields.of(e.Key, &p.nested)
	if of == nil || len(g.fields.names) > maxFields {
		g.giveUp()
		return nil
	}
	return of
}
