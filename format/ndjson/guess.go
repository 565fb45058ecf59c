package ndjson

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/text/inference"
)

const (
	// maxFields is how many keys the objects of a struct have together at most: with more, they are a map.
	maxFields = 200
	// maxUnsharedKeys is the most keys that pass as columns when there are too few records to compare.
	maxUnsharedKeys = 10_000
	// maxTypeDepth is how many lists and structs a value can stand in; what is deeper is json.
	maxTypeDepth = 32
	// anything is the kind of values of more than one kind, or of which more was seen than is kept. It stays so.
	anything jsontext.Kind = 255
)

// guess is what the values of a key, or the elements of arrays, say of their type. null says nothing.
type guess struct {
	kind     jsontext.Kind            // 0: none but null was seen
	text     format.Tally             // of numbers or strings
	readings format.Readings          // of the strings of a column
	element  *guess                   // of arrays, if one has an element
	fields   fields                   // of objects
	counts   [jsontext.Object + 1]int // values of each kind, including null
	isText   bool                     // the strings of a field are not all dates or times of one kind, which no later one changes

	key  string
	next *guess // of the key that last followed this one
}

// fields are the keys that objects have, in the order in which they come first.
type fields struct {
	names  []string
	byName map[string]*guess
	last   *guess // of the latest key
}

// see notes the kind of a value, and tells whether more of it matters.
func (g *guess) see(k jsontext.Kind) bool {
	if g.kind == 0 {
		g.kind = k
	}
	if g.kind != k {
		g.giveUp()
	}
	return g.kind != anything
}

func (g *guess) giveUp() {
	*g = guess{kind: anything, key: g.key, next: g.next, counts: g.counts, text: format.Tally{Census: g.text.Census}}
}

// of gives the guess of a key, nil if it is new and there is no room for it.
func (f *fields) of(key []byte, names *format.Names) *guess {
	// Keys mostly come in the same order, and comparing one is cheaper than hashing it.
	last := f.last
	if last != nil && last.next != nil && last.next.key == string(key) {
		f.last = last.next
		return f.last
	}

	f.last = f.findOrAdd(key, names)
	if last != nil {
		last.next = f.last
	}
	return f.last
}

func (f *fields) findOrAdd(key []byte, names *format.Names) *guess {
	if g := f.byName[string(key)]; g != nil {
		return g
	}
	name := string(key)
	if !names.Add(name) {
		return nil
	}
	if f.byName == nil {
		f.byName = map[string]*guess{}
	}
	g := &guess{key: name}
	f.names, f.byName[name] = append(f.names, name), g
	return g
}

// columns gives the keys with their types. None is required.
func (f *fields) columns() []columnar.Column {
	columns := make([]columnar.Column, len(f.names))
	for i, name := range f.names {
		columns[i] = columnar.Column{Name: name, Type: f.byName[name].typ()}
	}
	return columns
}

// typ gives the type that holds all values seen; JSON, if no other does. What was not seen is missing: a Kind, or the Fields of a list whose
// arrays are empty, and of a struct whose objects are.
func (g *guess) typ() columnar.Type {
	switch g.kind {
	case 0:
		return columnar.Type{}
	case jsontext.Bool:
		return columnar.Type{Kind: columnar.Bool}
	case jsontext.Number:
		if t := g.text.Type(); t.Kind != columnar.String {
			return t
		}
	case jsontext.String:
		return stringType(g.text.Type())
	case jsontext.Array:
		if g.element == nil {
			return columnar.Type{Kind: columnar.List}
		}
		return columnar.ListOf(g.element.typ())
	case jsontext.Object:
		return columnar.Type{Kind: columnar.Struct, Fields: g.fields.columns()}
	}
	return columnar.Type{Kind: columnar.JSON}
}

// stringType gives the type of JSON strings whose characters are of a type: a number or a bool in quotes is meant as a text.
func stringType(t columnar.Type) columnar.Type {
	if t.Kind.Temporal() {
		return t
	}
	return columnar.Type{Kind: columnar.String}
}

// sample returns what is known besides the type, given the number of records and keys.
func (g *guess) sample(records, keys int) *columnar.Sample {
	present := 0
	for _, n := range g.counts {
		present += n
	}
	s, numbers := g.text.Sample(false), g.counts[jsontext.Number]
	s.Values = present - g.counts[jsontext.Null]
	s.Others += g.counts[jsontext.Bool]
	switch others := present - numbers - g.counts[jsontext.Null]; {
	case 100*present < records, present == 1 && (records >= 10 || keys > maxUnsharedKeys):
		return &columnar.Sample{Rare: true, Extent: s.Extent}
	case others > 0 && format.Few(others, numbers):
		s.Warning = message.Warnf(inference.Outliers, "is read as json because it has non-numeric values (%d of %d sampled)", others, others+numbers).
			WithFix("fix the source or, to keep it as json")
		s.Declare = &columnar.Type{Kind: columnar.JSON}
		s.DeclareOptions, s.OtherOptions = "", ""
	}
	return s
}
