package kafka

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/jsontext"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/stage"
	"github.com/clinkctl/clinkctl/stage/internal/upsert"
)

// addLine adds an unparsed line whose key, headers or row kind are members of its JSON object. A
// string is sent as its characters, and any other value as it is written.
func (p *part) addLine(line []byte) (err error) {
	p.lines = append(append(p.lines[:0], line...), '\n')
	s := jsontext.Lines(p.lines)
	for s.B[s.At] == ' ' || s.B[s.At] == '\t' {
		s.At++
	}
	p.found = append(p.found[:0], make([][]byte, len(p.names))...)
	if s.B[s.At] != '{' || s.Each(p.noteMember) != nil {
		return needsJSON("the line is not a JSON object, so it has no key or headers")
	}
	p.scratch = p.scratch[:0]
	for i, text := range p.found {
		if text == nil {
			continue
		}
		start := len(p.scratch)
		if p.scratch, err = upsert.AppendUnquoted(p.scratch, text); err != nil {
			return &format.DataError{Offset: format.Unplaced, Column: p.names[i], Reason: advice.Plain("contains an unpaired surrogate")}
		}
		if p.found[i] = p.scratch[start:]; p.found[i] == nil {
			p.found[i] = []byte{}
		}
	}
	if p.found[0] == nil && p.needsKey() {
		return p.nullKey()
	}
	start := p.out.Begin()
	for _, field := range p.found[:len(p.fields)] {
		if field == nil {
			p.out.Data = appendNull(p.out.Data)
		} else {
			p.out.Data = appendField(p.out.Data, field)
		}
	}
	if p.tombstones {
		var bad *format.DataError
		if p.change, bad = stage.ParseChange(p.found[len(p.fields)]); bad != nil {
			return bad
		}
	}
	return p.endRecord(start, line)
}

func (p *part) noteMember(e jsontext.Entry) *format.DataError {
	for i, name := range p.names {
		if name != "" && name == string(e.Key) && e.Kind != jsontext.Null {
			p.found[i] = p.lines[e.From:e.To]
		}
	}
	return nil
}
