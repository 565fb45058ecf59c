package message

import (
	"encoding/json"
	"strings"

	"github.com/clinkctl/clinkctl/internal/message/advice"
	"github.com/clinkctl/clinkctl/internal/message/cause"
)

// The codes of the warnings that are particular to one connector.
const (
	OfSource      Code = "source"
	OfDestination Code = "destination"
)

// noticePrefix starts a notice in the JSON of a List.
const noticePrefix = "note: "

// List is warnings and notices whose JSON has only their texts.
type List []Message

// Strings returns the texts that the JSON has.
func (l List) Strings() (texts []string) {
	for _, m := range l {
		if m.Level == Notice {
			texts = append(texts, noticePrefix+m.String())
		} else {
			texts = append(texts, m.String())
		}
	}
	return texts
}

// MarshalJSON implements json.Marshaler.
func (l List) MarshalJSON() ([]byte, error) { return Marshal(l.Strings()) }

// UnmarshalJSON implements json.Unmarshaler. The messages have no code of their own.
func (l *List) UnmarshalJSON(data []byte) error {
	var texts []string
	err := json.Unmarshal(data, &texts)

	*l = nil
	for _, text := range texts {
		level := Warning
		text, isNotice := strings.CutPrefix(text, noticePrefix)
		if isNotice {
			level = Notice
		}
		*l = append(*l, Message{Code: cause.Other, Level: level, Text: advice.Plain(text)})
	}
	return err
}
