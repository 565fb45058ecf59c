package ndjson

import (
	"strings"
	"testing"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/format/formattest"
)

func TestRowsAreWrittenAsValueByValue(t *testing.T) {
	options := []map[string]any{nil, {"nonfinite": "string"}, {"nonfinite": "null"}, {"binary": "hex"}, {"array": true},
		{"timestamp_format": "iso8601"}, {"timestamp_format": `%b %-d, "%Y"%t%N`}, {"timestamp_format": strings.Repeat("%F ", 20)}}
	formattest.CheckRows(t, options, func(options map[string]any, columns []columnar.Column) (formattest.TextRows, error) {
		f, err := New(options)
		rows := f.newRows(columns)
		return formattest.TextRows{RowText: rows, Row: rows.row}, err
	})
}

func TestRowsAllocateNothing(t *testing.T) {
	formattest.CheckAllocations(t, func(columns []columnar.Column) format.RowText { return made().newRows(columns) })
}
