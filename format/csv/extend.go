package csv

import (
	"bytes"
	"fmt"

	"github.com/clinkctl/clinkctl/internal/text/textinput"
)

// Extend adds constant fields to unparsed records.
func (f *Format) Extend(dst, records []byte, constants []textinput.Field) (_ []byte, err error) {
	var suffix []byte
	writer := newFields(f.dialect)
	for _, c := range constants {
		suffix = append(suffix, f.delimiter...)
		if c.Value == "" {
			suffix = append(suffix, f.nulls[0]...)
		} else if suffix, err = writer.field(suffix, []byte(c.Value), false); err != nil {
			return nil, fmt.Errorf("column %s: %q %w", c.Name, c.Value, err)
		}
	}
	for i := f.skipBlank(records, 0); i < len(records); i = f.skipBlank(records, i) {
		record := records[i:f.endIn(records, i)]
		text := bytes.TrimSuffix(bytes.TrimSuffix(record, lineFeed), []byte("\r"))
		dst = append(append(append(dst, text...), suffix...), record[len(text):]...)
		i += len(record)
	}
	return dst, nil
}
