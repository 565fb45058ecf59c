package files

import (
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
)

// spellingDecoder decodes a chunk for the second time, with the columns of plan.Projection.Spelled.
// A nil one does nothing.
type spellingDecoder struct {
	decoder format.Decoder
	columns []columnar.Column
	batch   columnar.Batch
}

// newSpellingDecoder returns nil if the projection keeps no spellings.
func newSpellingDecoder(f format.Text, pr *projection, head []byte) (*spellingDecoder, error) {
	if pr.spelled == nil {
		return nil, nil
	}
	decoder, err := f.NewDecoder(format.Reading{Schema: pr.spelled, Head: head})
	return &spellingDecoder{decoder: decoder, columns: pr.spelled.Columns}, err
}

// save copies the next chunk, which the first decoder changes in place.
func (s *spellingDecoder) save(chunk []byte) {
	if s != nil {
		s.batch.Data = append(s.batch.Data[:0], chunk...)
	}
}

// appendTo decodes the saved chunk without its rejected records, and appends the columns to those that
// the first decoder has made of it.
func (s *spellingDecoder) appendTo(b *columnar.Batch, at int64, rejected []format.Rejected) error {
	if s == nil {
		return nil
	}

	if err := s.decoder.Decode(withoutRecords(s.batch.Data, rejected), at, &s.batch); err != nil {
		return err
	}
	if s.batch.Rows != b.Rows {
		return fmt.Errorf("keep the spelling: %d rows were read as text, but %d with their types", s.batch.Rows, b.Rows)
	}

	for i, c := range s.columns {
		v := &s.batch.Columns[i]
		if c.Type.Spells != 0 {
			if v.Nulls != b.Columns[i].Nulls {
				dropEmpty(v, &b.Columns[i])
			}
			if spelling.IsNumber(c.Type.Spells) {
				useDecimalPoints(&s.batch, v)
			}
		}
		moveSpans(v, uint32(len(b.Data)))
	}
	b.Data = append(b.Data, s.batch.Data...)
	b.Columns = append(b.Columns, s.batch.Columns...)
	return nil
}

// withoutRecords removes records, which are in ascending order, from a chunk in place.
func withoutRecords(chunk []byte, records []format.Rejected) []byte {
	if len(records) == 0 {
		return chunk
	}

	kept, from := chunk[:0], 0
	for _, r := range records {
		kept = append(kept, chunk[from:r.From]...)
		from = r.To
	}
	return append(kept, chunk[from:]...)
}

// dropEmpty gives a column's text the NULLs of its values. In CSV, "" is a string, but NULL in other types.
func dropEmpty(text, values *columnar.Vector) {
	text.Str = slices.DeleteFunc(text.Str, func(s columnar.Span) bool { return s.Len == 0 })
	text.Nulls = values.Nulls
	copy(text.Valid, values.Valid)
}

func useDecimalPoints(b *columnar.Batch, numbers *columnar.Vector) {
	for _, span := range numbers.Str {
		number := b.Bytes(span)
		comma := slices.Index(number, ',') // a number is too short for bytes.IndexByte to be faster
		if comma >= 0 {
			number[comma] = '.'
		}
	}
}

func moveSpans(v *columnar.Vector, by uint32) {
	for i := range v.Str {
		v.Str[i].Off += by
	}
	for i := range v.Kids {
		moveSpans(&v.Kids[i], by)
	}
}
