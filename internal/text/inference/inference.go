// Package inference has the warnings that a format attaches to the sample of a column. Their text follows
// the column's name. If the sample suggests a declaration, their fix precedes the flag that makes it.
package inference

import (
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// The codes of the warnings.
const (
	Outliers  message.Code = "mixed_values"  // a few values keep the column from having the type of the others
	DumpNulls message.Code = "dump_nulls"    // Outliers, if the first is \N
	Notation  message.Code = "text_notation" // its numbers, dates or booleans are written in a way that is read as text
	Lossy     message.Code = "lost_spelling" // its type does not tell all of its spellings apart
	Other     message.Code = "inferred_type"
)

// KeepSpelling is format.AdviceKept, with its setting as data.
var KeepSpelling = advice.Textf("declare the columns, or increase %s", advice.Key("sample_rows"))

// NullMarkers returns the items of the CSV option null, for advice. The option replaces all markers,
// so advice to add one must repeat the others.
func NullMarkers(markers ...string) string {
	var quoted []string
	for _, marker := range markers {
		quoted = append(quoted, strconv.Quote(marker))
	}
	return strings.Join(quoted, ", ")
}

// Warning returns a sample's warning.
func Warning(s *columnar.Sample) message.Message { return message.Of(s, s.Warning, Other) }

// Masked returns a sample's warning without the value that it quotes.
func Masked(s *columnar.Sample) message.Message {
	m := Warning(s)
	m.Text = m.Text.WithoutExamples()

	// A format that clinkctl does not ship has only the string.
	if quoted := strconv.Quote(s.Example); s.Example != "" && message.Attached(s).IsZero() {
		return message.FromList(Other, strings.ReplaceAll(s.Warning, quoted, "a hidden value"))[0]
	}
	return m
}
