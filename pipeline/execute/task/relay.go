package task

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// wireSource is a source.Decoder whose blocks may hold the rows in a form that a sink can take.
type wireSource interface {
	// WireRows reports false if decoding could change or refuse a value.
	WireRows(block source.Block) (format.WireRows, bool)
}

// relay passes a block's rows to the only sink without decoding them, if nothing needs their values. It
// reports whether it has done so.
func (w *worker) relay(s *subtask, block source.Block, m *encodedPart) (relayed bool, err error) {
	d := &w.decoder
	from, isWire := d.decoder.(wireSource)
	needsValues := w.aggregator != nil || d.program != nil || d.checks || len(d.limits) > 0
	if !isWire || needsValues {
		return false, nil
	}

	rows, ok := from.WireRows(block)
	if !ok || len(rows.Starts) == 0 {
		return false, nil
	}

	if m.parts == nil {
		m.parts, err = s.newParts()
		if err != nil {
			return false, err
		}
	}
	to, ok := m.parts[0].(format.Relay)
	if !ok || len(m.parts) > 1 || !to.Relay(rows) {
		return false, nil
	}

	step := block.Step()
	s.Progress(s.number, step.Read, step.Rows)
	m.rows += step.Rows
	m.filtered += step.Filtered
	s.release(block)
	return true, nil
}
