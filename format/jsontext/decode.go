package jsontext

import (
	"bytes"
	"unicode/utf8"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// Decoder reads values into the columns of a batch. It is used by one goroutine at a time.
type Decoder struct {
	Scanner // of the batch's Data

	policy  Policy
	root    members // the columns
	out     *columnar.Batch
	scratch []byte // for text that is not read in place
	seen    []bool // by column: an object has had its key
	all     bool   // that are seen
	objects bool   // there was one
	words   bool   // of eight bytes can be loaded at every spot

	original []byte // during Salvage, the text before any change, up to the end of the record

	elements int64 // the values in the current record's lists and maps
	overflow fault // the latest error about that number
}

// NewDecoder makes a decoder of values of some columns. Where there are none, objects are only checked.
func NewDecoder(columns []columnar.Column, p Policy) *Decoder {
	d := &Decoder{policy: p, seen: make([]bool, len(columns))}
	d.root = d.newMembers(columns)
	return d
}

// Lines puts the decoder at the beginning of out's Data, which are lines: each value is on one, and the last one ends with a line
// feed. Data may move while it is read, and what is read may be changed in place.
func (d *Decoder) Lines(out *columnar.Batch) {
	d.Scanner, d.out = Lines(out.Data), out
	d.words = d.canLoad()
}

// Record appends the object at the spot, which has the columns as keys, as a row, but for counting it in the batch's Rows. The
// columns have as many rows as each other, and keep them if there is a fault.
func (d *Decoder) Record() *format.DataError {
	d.elements = 0
	err := d.members(&d.root, d.out.Columns, 1)
	d.objects = d.objects || err == nil
	return err
}

// Salvage is Record for an object at offset start that Record has refused. Invalid and missing values
// become NULL, and undeclared keys are skipped. original is the text as it was before decoding.
func (d *Decoder) Salvage(original []byte, start int) (ok bool) {
	words := d.words
	d.original = original[:start+bytes.IndexByte(original[start:], '\n')]
	d.rewind(start)
	d.words = false // the fast path does not tolerate errors
	ok = d.Record() == nil
	d.original, d.words = nil, words && d.canLoad()
	return ok
}

// rewind undoes the changes to the current record from an offset on, and moves there.
func (d *Decoder) rewind(to int) {
	copy(d.B[to:], d.original[to:])
	d.At = to
}

func (d *Decoder) salvaging(m *members) bool { return d.original != nil && m == &d.root }

// Absent names the columns that no object so far has had a key of. It is not ok if there was none.
func (d *Decoder) Absent() (names []string, ok bool) {
	for i, seen := range d.seen {
		if !seen && !d.root.members[i].column.Optional {
			names = append(names, d.root.members[i].column.Name)
		}
	}
	return names, d.objects
}

// Value appends the value that is the text out.Data[from:to] to the vector of the column of that number, white space around it
// aside; the vector stays as it is if there is a fault. The text is changed in place. Data may move, or become longer: what comes after the text is copied along.
func (d *Decoder) Value(out *columnar.Batch, column, from, to int) *format.DataError {
	if to == len(out.Data) {
		out.Data = append(out.Data, 0)
	}
	before, after := out.Data, out.Data[to]
	before[to] = 0
	d.Scanner, d.out, d.words = Scanner{B: out.Data, At: from, piece: true, end: to}, out, false
	d.Space()
	err := d.value(&d.root.members[column], &out.Columns[column], 1)
	if d.Space(); err == nil && d.At < to {
		err = d.inColumn(d.Expected("the end of the input"), d.root.members[column].column, false)
		out.Columns[column].Pop(d.root.members[column].column.Type, 1)
	}
	before[to], out.Data[to] = after, after
	return err
}

// member is what it takes to read values of a column, or of a field.
type member struct {
	name
	next  *member // that followed it, when last a plain one did
	index int     // among the members; -1 of what is none
	plainForm
	column *columnar.Column
	fields members // of a struct; of a list, the one of its elements
	width  int64   // see widthOf
}

// members are the columns, or the fields of a struct.
type members struct {
	inferred bool // they are the fields of an inferred struct, so no others are expected
	members  []member
	index    map[string]int // by name
	names    names
	passed   int     // keys in names that no member has
	last     *member // that was read, the start before the first
	start    *member
}

func (d *Decoder) newMembers(columns []columnar.Column) members {
	start := &member{name: neverPlain, index: -1}
	start.next = start
	m := members{members: make([]member, len(columns)), index: make(map[string]int, len(columns)), start: start}
	last := start
	for i := range columns {
		c := &columns[i]
		m.members[i] = member{index: i, plainForm: d.newPlainForm(c), column: c, width: widthOf(c.Type)}
		if c.Type.Kind.Nested() {
			m.members[i].fields = d.newMembers(c.Type.Fields)
			m.members[i].fields.inferred = c.Inferred
		}
		m.index[c.Name] = i
		last.next = &m.members[i]
		last = last.next
	}
	last.next = start.next
	m.names = newNames(m.members, 0)
	return m
}

// members appends the object at the spot to the vectors of its members, all of which have the same rows, and keep them if there is
// a fault.
func (d *Decoder) members(m *members, into []columnar.Vector, depth int) fault {
	row := 0
	if len(into) > 0 {
		row = into[0].Rows()
	}
	err := d.each(m, into, row, depth)
	if err == nil {
		return nil
	}
	for i := range into {
		if into[i].Rows() > row {
			into[i].Pop(m.members[i].column.Type, 1)
		}
	}
	return err
}

func (d *Decoder) each(m *members, into []columnar.Vector, row, depth int) fault {
	start := d.At
	m.last = m.start

	var empty bool
	var err fault
	if d.B[start+1] == '"' && depth <= MaxDepth { // as most objects begin
		d.At++
	} else {
		empty, err = d.open(depth, '}')
	}

	read := 0
	for more := !empty; more && err == nil; {
		if d.words {
			if read, more, err = d.plain(m, into, row, depth); !more {
				break
			}
		}
		if err = d.member(m, into, row, depth); err == nil {
			more, err = d.more('}')
		}
	}
	if err != nil {
		return err
	}
	if read == len(into) && (d.all || m != &d.root) {
		return nil
	}
	return d.rest(m, into, row, start)
}

// rest makes NULLs of the members that the object lacks that begins at start.
func (d *Decoder) rest(m *members, into []columnar.Vector, row, start int) fault {
	all, unseen := true, m == &d.root && !d.all
	for i := range into {
		if into[i].Rows() > row {
			if unseen {
				d.seen[i] = true
			}
			continue
		}
		all = false
		if column := m.members[i].column; (column.Required || d.policy.Missing == MissingFail) && !d.salvaging(m) {
			return d.missing(start, column)
		}
		into[i].Null()
	}
	d.all = d.all || unseen && all
	return nil
}

func (d *Decoder) missing(start int, column *columnar.Column) fault {
	if column.Required {
		return refuse(start, column, nil, "is missing from this object, but is required", advice.Plain("fix the source, or make the column optional"))
	}
	return refuse(start, column, nil, "is missing from this object", d.policy.advise(advice.Text{}, "make it NULL", `missing: "null"`))
}

// member reads a member of an object. One that is in the object already has more than row rows.
func (d *Decoder) member(m *members, into []columnar.Vector, row, depth int) fault {
	d.Space()
	at := d.At
	key, err := d.key()
	if err != nil {
		return err
	}
	i, err := d.find(m, key)
	switch {
	case err != nil:
		return err
	case i < 0 && m != &d.root && d.policy.defersNullFields() && d.nullFollows():
		return d.skip(depth + 1) // a new field is added once it has a value
	case i < 0 && d.policy.refusesExtra() && !d.salvaging(m), i < 0 && m.inferred && d.policy.Extra != ExtraIgnore:
		return d.extra(at, key)
	case i < 0:
		if d.words && !key.escaped {
			m.pass(d.B[key.from:key.to])
		}
		return d.skip(depth + 1)
	case into[i].Rows() == row:
	case d.policy.Duplicates == DuplicatesFirst:
		return d.Scanner.Value(depth + 1)
	case d.policy.Duplicates == DuplicatesLast:
		into[i].Pop(m.members[i].column.Type, 1)
	default:
		return refuse(at, m.members[i].column, nil, "appears twice in this object", d.policy.advise(advice.Text{}, "keep the last value", "duplicates: last"))
	}
	from := d.At
	if err := d.value(&m.members[i], &into[i], depth+1); err == nil || !d.salvaging(m) {
		return err
	}
	into[i].Pop(m.members[i].column.Type, into[i].Rows()-row)
	into[i].Null()
	d.rewind(from)
	return d.Scanner.Value(depth + 1)
}

// find gives the member of a key, -1 if there is none.
func (d *Decoder) find(m *members, key text) (int, fault) {
	name := d.B[key.from:key.to]
	if i := m.last.index + 1; i < len(m.members) && string(name) == m.members[i].column.Name && !key.escaped {
		m.last = &m.members[i]
		return i, nil
	}
	name, err := d.keyText(key)
	if err != nil {
		return -1, err
	}
	i, ok := m.index[string(name)]
	if !ok {
		return -1, nil
	}
	m.last = &m.members[i]
	return i, nil
}

func (d *Decoder) extra(at int, key text) fault {
	name, err := d.keyText(key)
	if err != nil {
		return err
	}
	fix := advice.Plain("declare it")
	if d.policy.Closed {
		fix = advice.Textf("if it first appears after the sample, increase %s or use %s; otherwise declare it", advice.Key("sample_rows"), advice.Value("on_schema_change", "evolve"))
	}
	return advise(&format.DataError{Offset: int64(at), Value: string(name), Cause: cause.UndeclaredKey, Reason: advice.Plain(string(cause.UndeclaredKey))},
		d.policy.advise(fix, "skip undeclared keys", "extra: ignore"))
}

func (d *Decoder) nullFollows() bool {
	d.Space()
	return d.Kind() == Null
}

// keyText gives a key's characters. They are valid until the next key.
func (d *Decoder) keyText(t text) ([]byte, fault) {
	raw := d.B[t.from:t.to]
	if t.ascii && !t.escaped {
		return raw, nil
	}
	if err := d.checkText(t, raw); err != nil {
		return nil, err
	}
	d.scratch, raw = t.characters(d.B, d.scratch)
	return raw, nil
}

// checkText refuses what the policy does not replace.
func (d *Decoder) checkText(t text, raw []byte) fault {
	if !t.ascii && d.policy.InvalidUTF8 != TextReplace && !utf8.Valid(raw) {
		return d.notUTF8(t.from, raw)
	}
	if t.escaped && d.policy.Surrogates != TextReplace {
		if half := firstHalf(raw); half >= 0 {
			return advise(&format.DataError{Offset: int64(t.from + half), Value: string(raw[half : half+6]),
				Reason: advice.Plain("is an unpaired surrogate")}, d.policy.advise(advice.Text{}, "substitute U+FFFD", "surrogates: replace"))
		}
	}
	return nil
}

func (d *Decoder) notUTF8(at int, raw []byte) fault {
	return advise(&format.DataError{Offset: int64(at + format.NotUTF8(raw)), Value: string(raw), Reason: advice.Plain("is not valid UTF-8")},
		d.policy.advise(textinput.AdviceEncoding, "substitute U+FFFD", "invalid_utf8: replace"))
}

func refuse(at int, column *columnar.Column, value []byte, reason string, fix advice.Text) fault {
	return advise(&format.DataError{Offset: int64(at), Column: column.Name, Value: string(value), Reason: advice.Plain(reason)}, fix)
}

// advise sets an error's advice, and returns the error.
func advise(e fault, fix advice.Text) fault {
	e.Advice = fix
	return e
}
