package kafka

import (
	"bytes"
	"context"
	"errors"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/stage"
)

// ScreenRows returns an error for each row that is too large or lacks a compacted topic's key.
func (s *sink) ScreenRows(_ context.Context, schema *columnar.Schema, b *columnar.Batch) (bad []*format.DataError, err error) {
	l, err := newLayout(s.settings, s.data, schema.Columns)
	if err != nil {
		return nil, stage.Refuse(err)
	}
	p := newPart(l)
	lines, err := p.objects.AppendRows(nil, b)
	if err != nil {
		return nil, err
	}
	p.rewind(b)
	var row int64
	for line := range bytes.Lines(lines) {
		row++
		p.out.Reset()
		if e, ok := errors.AsType[*format.DataError](p.addRecord(b, line[:len(line)-1])); ok {
			e.Row, bad = row, append(bad, e)
		}
	}
	return bad, nil
}
