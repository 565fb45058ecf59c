package csv

import (
	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/text/inference"
)

// maxBlankEnd is the most bytes of blank lines after a record that counts as a chunk's last.
const maxBlankEnd = 10

// notice examines the unparsed record chunk[start:end] for signs of a footer.
func (s *sampler) notice(chunk []byte, start, end int) {
	if len(chunk)-end <= maxBlankEnd && s.skipBlank(chunk, end) == len(chunk) && !s.given("skip_footer") {
		s.footer = s.notes(chunk[start:])
	}
}

// withHints adds the options that would drop such lines to the warnings about the columns' types.
func (s *sampler) withHints(columns []columnar.Column) []columnar.Column {
	for _, c := range columns {
		if c.Sample == nil {
			continue
		}
		warning := c.Sample.Warning
		if warning.Code != inference.Outliers && warning.Code != inference.DumpNulls {
			continue
		}

		var hint advice.Text
		switch {

		case s.footer > 0:
			hint = advice.Textf("if the last line is a footer, %s", s.adviseFooter(s.footer))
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
	return columns
}
