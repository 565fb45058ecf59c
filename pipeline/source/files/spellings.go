package files

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/text/spelling"
	"github.com/clinkctl/clinkctl/pipeline/plan"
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

// maxKeptSample bounds the bytes that DecodeSample decodes, which every text conversion pays for.
const maxKeptSample = 1 << 20

// keptSample is the start of the sample from which the types were inferred.
type keptSample struct {
	files []sampledFile
	bytes int
}

type sampledFile struct {
	path   string
	format format.Text
	head   []byte
	chunks [][]byte
}

// add keeps a copy of a chunk of a file if there is room. A nil sample keeps nothing.
func (k *keptSample) add(path string, f format.Text, head, chunk []byte) {
	if k == nil || k.bytes+len(chunk) > maxKeptSample {
		return
	}

	if len(k.files) == 0 || k.files[len(k.files)-1].path != path {
		k.files = append(k.files, sampledFile{path: path, format: f, head: bytes.Clone(head)})
	}
	last := &k.files[len(k.files)-1]
	last.chunks = append(last.chunks, bytes.Clone(chunk))
	k.bytes += len(chunk)
}

// DecodeSample implements sourcefiles.SampleDecoder.
func (s *fileSource) DecodeSample(p plan.Plan, visit func(*columnar.Batch)) error {
	if s.sampled == nil {
		return nil
	}

	pr, err := newProjection(p)
	if err != nil {
		return err
	}
	for _, f := range s.sampled.files {
		if err := f.decode(pr, visit); err != nil {
			return err
		}
	}
	return nil
}

// decode passes the rows of each chunk to visit. It leaves out bad records.
func (f sampledFile) decode(pr *projection, visit func(*columnar.Batch)) error {
	var rejected []format.Rejected
	reject := func(r format.Rejected) error {
		if len(rejected) == 0 || rejected[len(rejected)-1].Record != r.Record {
			rejected = append(rejected, r)
		}
		return nil
	}

	decoder, err := f.format.NewDecoder(format.Reading{Schema: pr.Read, Head: f.head, Reject: reject})
	if err != nil {
		return err
	}
	spellings, err := newSpellingDecoder(f.format, pr, f.head)
	if err != nil {
		return err
	}

	var decoded, projected columnar.Batch
	at := int64(len(f.head))
	for _, chunk := range f.chunks {
		rejected = rejected[:0]
		spellings.save(chunk)
		if err := decoder.Decode(append(decoded.Data[:0], chunk...), at, &decoded); err != nil {
			return err
		}
		if err := spellings.appendTo(&decoded, at, rejected); err != nil {
			return err
		}
		if err := pr.Apply(&decoded, &projected, plan.Position{Path: f.path, Row: 1}); err != nil {
			return err
		}
		visit(&projected)
	}
	return nil
}
