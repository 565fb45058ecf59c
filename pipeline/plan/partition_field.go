package plan

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
)

// PartitionField is an element of partition_by: a column, or "unit(column) [AS name]".
type PartitionField struct {
	Name   string // in directory names
	Column string
	Unit   string // year, month, day or hour; "" for the column's own value
}

var derivedPartition = regexp.MustCompile(`(?i)^(year|month|day|date|hour)\s*\(\s*"?(.+?)"?\s*\)(?:\s+as\s+(\w+))?$`)

// ParsePartitionField parses an element of Sink.PartitionBy.
func ParsePartitionField(text string) PartitionField {
	m := derivedPartition.FindStringSubmatch(text)
	if m == nil {
		return PartitionField{Name: text, Column: text}
	}
	unit := strings.ToLower(m[1])
	field := PartitionField{Name: cmp.Or(m[3], m[2]+"_"+unit), Column: m[2], Unit: unit}
	if unit == "date" { // it differs from day only in its default name
		field.Unit = "day"
	}
	return field
}

// AppendValue appends the partition value of the cursor's next row. A derived value is a prefix of
// 2026-01-31-23, in UTC. NULL appends nothing.
func (f PartitionField) AppendValue(dst []byte, b *columnar.Batch, cursor *columnar.Cursor) ([]byte, error) {
	start := len(dst)
	dst, err := AppendPartitionValue(dst, b, cursor)
	if err != nil || f.Unit == "" || len(dst) == start {
		return dst, err
	}
	end := start + 1 + bytes.IndexByte(dst[start+1:], '-') // of the year
	switch f.Unit {
	case "month":
		end += len("-01")
	case "day":
		end += len("-01-31")
	case "hour":
		dst[end+len("-01-31")] = '-'
		end += len("-01-31-23")
	}
	return dst[:end], nil
}
