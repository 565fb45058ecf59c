package csv

import (
	"cmp"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
)

// sampleHints are signs of lines that are not data. Inference reads further than detection does.
type sampleHints struct {
	records  int
	repeated bool // a record equals the header
	late     bool // the first such record is beyond the reach of detection
	footer   int  // lines at the end of the last chunk
	control  byte // a control character that may be the delimiter, or 0
}

// detectionBytes is the size of the sample in which detection looks for repeated headers.
const detectionBytes = 64 << 10

// maxBlankEnd is the most bytes of blank lines after a record that counts as a chunk's last.
const maxBlankEnd = 10

// notice examines the unparsed record chunk[start:end]. The chunk is at offset at of its file.
func (s *sampler) notice(chunk []byte, start, end int, at int64) {
	h := &s.hints
	h.records++
	if !s.hasHeader && (h.records == 1 || h.control != 0 && h.records <= controlRecords) {
		h.noticeControl(chunk[start:end])
	}
	if !h.repeated && s.repeatedHeader(chunk, start) > 0 && !s.given("repeated_headers") {
		h.repeated, h.late = true, h.records >= gridRows || at+int64(end) > detectionBytes
	}
	if len(chunk)-end <= maxBlankEnd && s.skipBlank(chunk, end) == len(chunk) && !s.given("skip_footer") {
		h.footer = s.notes(chunk[start:])
	}
}

// withHints adds the options that would drop such lines to the warnings about the columns' types.
func (s *sampler) withHints(columns []columnar.Column) []columnar.Column {
	told := false
	for _, c := range columns {
		if c.Sample == nil {
			continue
		}
		warning := c.Sample.Warning
		if warning.Code != inference.Outliers && warning.Code != inference.DumpNulls {
			continue
		}
		told = true

		var hint advice.Text
		switch {
		case s.hints.repeated:
			hint = advice.Textf("a record equals the header, so %s", adviceRepeated)
		case s.hints.footer > 0:
			hint = advice.Textf("if the last line is a footer, %s", s.adviseFooter(s.hints.footer))
		case warning.Code == inference.DumpNulls && string(s.delimiter) == "\t" && !s.given("dump"):
			hint = advice.Textf("or %s", adviceDump)
		default:
			continue
		}

		// Declaring the column as text would keep those lines, so the hint replaces that advice.
		if c.Sample.Declare != nil {
			warning.Fix = hint
			c.Sample.Declare = nil
		} else {
			warning = warning.WithFix("%s; %s", warning.Fix, hint)
		}
		c.Sample.Warning = warning
	}
	if s.hints.late && !told && len(columns) > 0 {
		columns[0].Sample = cmp.Or(columns[0].Sample, &columnar.Sample{})
		if sample := columns[0].Sample; sample.Warning.IsZero() {
			sample.Warning = message.Warnf("repeated_header", "has its own name as a value, in a record that equals the header").
				WithFix("%s", adviceRepeated)
		}
		columns[0].Sample.EvenIfCopied = true
	}
	s.warnAboutControl(columns)
	return columns
}
