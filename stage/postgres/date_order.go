package postgres

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/clinkctl/clinkctl/columnar"
	"github.com/clinkctl/clinkctl/format"
	"github.com/clinkctl/clinkctl/internal/message"
)

// The server reads a text such as 03/04/2026 by its setting DateStyle. Only the values show that a column
// has such texts, and any row may have the first, so the load watches for them and warns afterwards.

// watchDates makes the fields that pass text to a date or timestamp column note their first value whose
// order of day and month is up to the server. It changes the fields in place, and returns them.
func (s *sink) watchDates(fields []field) []field {
	for i, f := range fields {
		isDate := f.kind == columnar.Date || f.kind == columnar.Timestamp || f.kind == columnar.TimestampTZ
		isText := f.from.Kind == columnar.String || f.from.Kind == columnar.JSON
		if !isDate || !isText || f.array || f.exact == nil {
			continue
		}

		fields[i].exact = func(text []byte) bool {
			if startsWithDayOrMonth(text) {
				s.noteUnorderedDate(f, text)
			}
			return f.exact(text)
		}
	}
	return fields
}

// startsWithDayOrMonth reports whether a date begins with one or two digits, a separator and another number.
func startsWithDayOrMonth(text []byte) bool {
	text = bytes.TrimLeft(text, " ")
	digits := 0
	for digits < len(text) && isDigit(text[digits]) {
		digits++
	}
	isShort := digits == 1 || digits == 2
	return isShort && len(text) > digits+1 && strings.IndexByte("/.- ", text[digits]) >= 0 && isDigit(text[digits+1])
}

func (s *sink) noteUnorderedDate(f field, text []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isNoted := s.unorderedDates[f.name]; isNoted {
		return
	}

	fix := "write them as YYYY-MM-DD"
	if flags := format.DateFlags(f.source, bytes.TrimSpace(text)); flags != "" {
		fix = "use " + flags
	}
	if s.unorderedDates == nil {
		s.unorderedDates = map[string]message.Message{}
	}
	s.unorderedDates[f.name] = message.Warnf(message.OfDestination, "PostgreSQL has guessed the order of day and month in column %s of %s, by its setting DateStyle; "+
		"check the dates, and so that the order is never guessed, %s", f.name, s.name, fix)
}

// dateWarnings returns the warnings of watchDates, and forgets them.
func (s *sink) dateWarnings() []message.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	warnings := message.Distinct(slices.Collect(maps.Values(s.unorderedDates)))
	clear(s.unorderedDates)
	return warnings
}
