// Package textinput holds what file sources and text formats share in order to read files as other
// programs save them: the detection contract, and readers that normalize text to UTF-8 lines.
package textinput

import (
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Sample is the input of dialect detection.
type Sample struct {
	Ext         string   // lower case, without dot or compression
	Start       []byte   // the start of the text
	Whole       bool     // Start is all of it
	End         []byte   // the end of the text, if known
	TotalsLine  int      // as in Converted
	Columns     []string // declared source columns
	Passthrough bool     // records will be copied without parsing

	// Keeps reports whether the job's filter accepts a row, if that is known. It is nil for a job without a filter.
	Keeps func(header, cells []string) (kept, known bool)
}

// Dialect is the result of detection.
type Dialect struct {
	Options  map[string]string // format options to add to the job's
	Warnings []advice.Text     // ambiguities, each with the option that resolves it
	// LooseQuotes means that a quote inside an unquoted field is text.
	LooseQuotes bool
	// Refusal is set if the file has two readings with different rows, so that the job must choose one.
	Refusal *Refusal
}

// Refusal is a problem with a file's layout, and the options that resolve it.
type Refusal struct {
	Line    int // from 1, or 0 if it is not known
	Problem advice.Text
}

// MixedLineEnds is the option with which the source converts line ends before a format sees them.
const MixedLineEnds = "mixed_line_ends"

// Detector is a text format whose dialect varies between files.
type Detector interface {
	// Detect never overrides an option that the job sets, and does not modify the sample.
	Detect(Sample) Dialect
}

// Field is a constant to add to unparsed records. An empty Value is NULL.
type Field struct {
	Name, Value string
	Literal     bool // a number or boolean, which JSON does not quote
}

// Extender is a text format that can add fields to records without parsing them.
type Extender interface {
	// Extend appends records to dst, each with the fields added at its end.
	Extend(dst, records []byte, fields []Field) ([]byte, error)
}
