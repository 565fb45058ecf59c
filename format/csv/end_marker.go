package csv

import "bytes"

// endMarker, alone on a line, ends the input of PostgreSQL's COPY without an error. In quotes it is
// an ordinary value.
const endMarker = `\.`

// quotesEndMarker reports whether a record that consists of endMarker can be quoted without changing
// its meaning.
func (d *dialect) quotesEndMarker() bool {
	syntax := append([]byte{d.quote}, d.delimiter...)
	return d.quote != 0 && !bytes.ContainsAny(syntax, endMarker) && !d.isNull([]byte(endMarker))
}

// quoteEndMarkers quotes those of the unparsed records that consist of endMarker. It returns
// records itself if there are none.
func (s splitter) quoteEndMarkers(records []byte) []byte {
	if !bytes.Contains(records, []byte(endMarker)) || !s.quotesEndMarker() {
		return records
	}
	var quoted []byte
	copied := 0
	for i := 0; i < len(records); {
		end := s.endIn(records, i)
		if rest, ok := bytes.CutPrefix(records[i:end], []byte(endMarker)); ok && (len(rest) == 0 || isBlank(rest, 0)) {
			quoted = append(append(quoted, records[copied:i]...), s.quote)
			quoted = append(append(quoted, endMarker...), s.quote)
			copied = i + len(endMarker)
		}
		i = end
	}
	if quoted == nil {
		return records
	}
	return append(quoted, records[copied:]...)
}

// Normalize returns a record of an earlier release as it is written now, so that the two compare equal.
func (f *Format) Normalize(record []byte) []byte { return f.quoteEndMarkers(record) }
