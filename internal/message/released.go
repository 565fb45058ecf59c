package message

import (
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
)

// Released contracts and JSON fields have messages as strings. This file converts at those borders.

// The codes of the warnings that connectors report as strings.
const (
	OfSource      Code = "source"
	OfDestination Code = "destination"
)

// noticePrefix starts a notice in a list of warnings.
const noticePrefix = "note: "

// Listed returns the message as an entry in a list of warnings, such as that of stage.Warner.
func (m Message) Listed() string {
	if m.Level == Notice {
		return noticePrefix + m.String()
	}
	return m.String()
}

// FromList is the inverse of Listed. The entries have no codes, so all get the given one.
func FromList(code Code, entries ...string) []Message {
	var messages []Message
	for _, entry := range entries {
		level := Warning
		text, isNotice := strings.CutPrefix(entry, noticePrefix)
		if isNotice {
			level = Notice
		}

		problem, fix, _ := strings.Cut(text, fixSeparator)
		messages = append(messages, Message{Code: code, Level: level, Text: advice.Plain(problem), Fix: advice.Plain(fix)})
	}
	return messages
}

// List marshals to JSON as a list of warnings.
type List []Message

// Strings returns the entry of each message.
func (l List) Strings() (entries []string) {
	for _, m := range l {
		entries = append(entries, m.Listed())
	}
	return entries
}

// MarshalJSON implements json.Marshaler.
func (l List) MarshalJSON() ([]byte, error) { return Marshal(l.Strings()) }

// Attach keeps a message in a released struct, and returns the string for the struct's field.
func Attach(h advice.Holder, m Message) string {
	advice.Keep(h, &m)
	return advice.Attach(h, m.Whole())
}

// Attached returns the message that Attach has kept in h, or the zero Message. The struct's fields may
// have been changed since.
func Attached(h advice.Holder) Message {
	if m, ok := advice.Kept(h).(*Message); ok {
		return *m
	}
	return Message{}
}

// Of returns the message of one of h's fields: the attached one, unless the field has been changed
// since. For any other text, it returns a warning with the given code.
func Of(h advice.Holder, field string, code Code) Message {
	if m := Attached(h); !m.IsZero() && m.String() == field {
		return m
	}
	return FromList(code, field)[0]
}
