package files

import (
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/pipeline/source"
)

// RejectRows returns the original records and lines for errors about ascending rows of the last
// batch. It needs the chunk, which the decoder retains only if it countsLines.
func (d *textDecoder) RejectRows(errs []*format.DataError) ([]source.Rejected, error) {
	d.rejected = d.rejected[:0]
	offset, next := 0, 0 // of the first record not yet passed
	for _, e := range errs {
		record := recordOf(int(e.Row)-1, d.skip)
		if record > next {
			skipped, _ := d.format.Rows(d.raw[offset:], record-next)
			offset += skipped
		}
		offset += d.noRecords(d.raw[offset:])
		size, _ := d.format.Rows(d.raw[offset:], 1)
		e.Offset = d.at + int64(offset)
		e.Start = d.at + int64(offset)
		e.Row = 0
		d.rejected = append(d.rejected, format.Rejected{Err: e, From: offset, To: offset + size})
		offset, next = offset+size, record+1
	}
	return d.toldRejected(d.passed)
}
