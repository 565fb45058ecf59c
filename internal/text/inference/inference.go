// Package inference has the warnings that a format attaches to the sample of a column. Their text follows
// the column's name. If the sample suggests a declaration, their fix precedes the flag that makes it.
package inference

import (
	"strconv"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/internal/message"
)

// The codes of the warnings.
const (
	Outliers  message.Code = "mixed_values"  // a few values keep the column from having the type of the others
	DumpNulls message.Code = "dump_nulls"    // Outliers, if the first is \N
	Notation  message.Code = "text_notation" // its numbers, dates or booleans are written in a way that is read as text
	Other     message.Code = "inferred_type"
)

// NullMarkers returns the items of the CSV option null, for advice. The option replaces all markers,
// so advice to add one must repeat the others.
func NullMarkers(markers ...string) string {
	var quoted []string
	for _, marker := range markers {
		quoted = append(quoted, strconv.Quote(marker))
	}
	return strings.Join(quoted, ", ")
}

// Masked returns a sample's warning without the value that it quotes.
func Masked(s *columnar.Sample) message.Message {
	m := s.Warning
	m.Text = m.Text.WithoutExamples()
	return m
}
